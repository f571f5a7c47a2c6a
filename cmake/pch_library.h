// Precompiled for the library's translation units: headers that most of them include and that are slow to
// parse. A source still includes what it uses; the build without this header (DISCOVERY_PCH=OFF, clang-tidy)
// shows if it does not.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <deque>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <numeric>
#include <optional>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/async.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/text.h"
#include "lib/foundation/env/env.h"
