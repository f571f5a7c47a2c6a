// Precompiled after pch_library.h for the tests.
#pragma once

#include <filesystem>
#include <fstream>
#include <random>

#include <catch2/catch.hpp>
