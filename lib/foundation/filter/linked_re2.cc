#include "lib/foundation/filter/linked_re2.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <new>
#include <string>
#include <vector>

#include <re2/re2.h>

#include "lib/foundation/base/loaded_objects.h"

namespace discovery::filter {
namespace {

/// In the Itanium C++ ABI, a pointer to a non-virtual member function starts with the function's address.
template <class Member>
std::string object_defining(Member member) {
  const void* address = nullptr;
  std::memcpy(static_cast<void*>(&address), &member, sizeof address);
  return base::loaded_object_at(address);
}

/// Whether RE2's constructor puts the members where the inline accessors of our headers read them.
bool has_expected_re2_layout() {
  constexpr unsigned char kUntouched = 0xa5;
  alignas(re2::RE2) std::array<unsigned char, 8 * sizeof(re2::RE2)> storage{};
  storage.fill(kUntouched);
  const auto* const probe = new (storage.data()) re2::RE2("(a)(b)(c)");
  const bool expected = probe->ok() && probe->NumberOfCapturingGroups() == 3 &&
                        probe->options().max_mem() == re2::RE2::Options().max_mem() &&
                        std::all_of(storage.begin() + sizeof(re2::RE2), storage.end(),
                                    [](unsigned char byte) { return byte == kUntouched; });
  probe->~RE2();
  return expected;
}

/// Empty if there is none. RE2 runs only in the last step, when all of it is known to be of one version.
std::string find_re2_conflict() {
  const std::vector<std::string> libraries = base::loaded_objects_named("libre2.");
  if (libraries.size() > 1) return "the program has loaded both " + libraries[0] + " and " + libraries[1];

  // Every version defines the first under the same symbol, while that of the second has changed.
  const std::string common = object_defining(&re2::RE2::ProgramSize);
  const std::string specific = object_defining(&re2::RE2::Match);
  if (common != specific) return "the program takes parts of it from " + common + " and from " + specific;

  if (has_expected_re2_layout()) return {};
  return "the one in " + common + " is not the version that libdiscovery was compiled for";
}

}  // namespace

Status check_linked_re2() {
  // Never destroyed, so that threads can use it while the process exits.
  static const std::string& conflict = *new std::string(find_re2_conflict());
  if (conflict.empty()) return {};
  return {Code::kFailedPrecondition,
          "conflicting versions of RE2: " + conflict +
              ". Build libdiscovery with the program's RE2, or link discovery::client, which needs none"};
}

}  // namespace discovery::filter
