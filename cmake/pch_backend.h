// Precompiled after pch_library.h for code that handles queries and commands.
#pragma once

#include "lib/model/backend.h"
