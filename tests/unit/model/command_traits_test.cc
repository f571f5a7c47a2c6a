#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/model/commands/traits.h"
#include "tests/support/config_entries.h"

namespace discovery::model::commands {
namespace {

struct Named {
  template <class C>
  static Activity activity(const C& /*command*/) {
    return {"test"};
  }
};

/// One named rule for each member of a declaration.
using AllRules =
    std::tuple<ValidatedWithState, NeedsWrite<Resource::kOperator>, KnownToConsul, WrittenLocally,
               AcquiresNoLock, AlwaysLogged, NeverStamped, RateLimited, Untimed, Named>;
constexpr std::size_t kRuleCount = std::tuple_size_v<AllRules>;

struct Omitted {};
template <std::size_t kOmitted, class Places = std::make_index_sequence<kRuleCount>>
struct CommandWithout {};

}  // namespace

template <std::size_t kOmitted, std::size_t... kPlace>
struct Traits<CommandWithout<kOmitted, std::index_sequence<kPlace...>>>
    : std::conditional_t<kPlace == kOmitted, Omitted, std::tuple_element_t<kPlace, AllRules>>... {};

namespace {

template <std::size_t... kPlace>
constexpr bool any_is_optional(std::index_sequence<kPlace...> /*places*/) {
  return (Declared<CommandWithout<kPlace>> || ...);
}

TEST_CASE("A command declaration needs every rule", "[command]") {
  STATIC_REQUIRE(Declared<CommandWithout<kRuleCount>>);
  STATIC_REQUIRE_FALSE(any_is_optional(std::make_index_sequence<kRuleCount>()));
}

KvOperation key_command(Verb verb) { return {.verb = verb, .key = "k", .value = {}}; }

TEST_CASE("Overload sheds writes of keys, but no lock release or session", "[command]") {
  CHECK(load_control_of(key_command(Verb::kSet)) == LoadControl::kShed);
  CHECK(load_control_of(key_command(Verb::kLock)) == LoadControl::kShed);
  CHECK(load_control_of(key_command(Verb::kUnlock)) == LoadControl::kRateLimited);
  CHECK(load_control_of(SessionCommand{}) == LoadControl::kRateLimited);
  CHECK(load_control_of(AutopilotCommand{}) == LoadControl::kNone);
}

TEST_CASE("A transaction has the lock effects of its operations", "[command]") {
  TxnCommand txn;
  txn.operations.emplace_back(key_command(Verb::kSet));
  CHECK_FALSE(may_acquire_lock(txn));
  txn.operations.emplace_back(key_command(Verb::kLock));
  txn.operations.emplace_back(NodeOperation{"delete", {}});
  CHECK(may_acquire_lock(txn));
}

TEST_CASE("A secondary forwards config entries, except for exported services", "[command]") {
  const auto defaults = test::config_entry(R"({"Kind": "service-defaults", "Name": "web"})");
  const auto exports = test::config_entry(R"({"Kind": "exported-services", "Name": "default"})");
  CHECK(*is_written_in_primary(ConfigEntryCommand{ConfigVerb::kSet, defaults}));
  CHECK(is_written_in_primary(ConfigEntryCommand{ConfigVerb::kSet, exports}).status().code() ==
        Code::kInvalidArgument);
  CHECK_FALSE(*is_written_in_primary(ConfigEntryCommand{ConfigVerb::kDelete, exports}));
  CHECK_FALSE(*is_written_in_primary(key_command(Verb::kSet)));
}

}  // namespace
}  // namespace discovery::model::commands
