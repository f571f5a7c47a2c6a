#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include <catch2/catch.hpp>

#include <discovery/status.h>

namespace discovery {
namespace {

struct ThrowingMove {
  explicit ThrowingMove(const bool* flag) : armed(flag) {}
  ThrowingMove(const ThrowingMove& other) : armed(other.armed) {
    if (*armed) throw std::runtime_error("move");
  }
  ThrowingMove& operator=(const ThrowingMove&) = default;
  const bool* armed;
};

// Released programs rely on the size and the traits of std::variant<T, Status>.
template <class T, class R = Result<T>, class V = std::variant<T, Status>>
struct BehavesAsVariant : std::true_type {
  static_assert(sizeof(R) == sizeof(V));
  static_assert(std::is_copy_constructible_v<R> == std::is_copy_constructible_v<V>);
  static_assert(std::is_copy_assignable_v<R> == std::is_copy_assignable_v<V>);
  static_assert(std::is_move_assignable_v<R> == std::is_move_assignable_v<V>);
  static_assert(std::is_nothrow_move_constructible_v<R> == std::is_nothrow_move_constructible_v<V>);
  static_assert(std::is_nothrow_move_assignable_v<R> == std::is_nothrow_move_assignable_v<V>);
};
static_assert(BehavesAsVariant<Unit>::value);
static_assert(BehavesAsVariant<const int>::value);
static_assert(BehavesAsVariant<std::string>::value);
static_assert(BehavesAsVariant<std::unique_ptr<int>>::value);
static_assert(BehavesAsVariant<ThrowingMove>::value);

TEST_CASE("assigning a result releases the old value, in every combination of states") {
  const bool target_ok = GENERATE(false, true);
  const bool source_ok = GENERATE(false, true);
  using Shared = Result<std::shared_ptr<int>>;
  const auto before = std::make_shared<int>(1);
  const auto after = std::make_shared<int>(2);
  {
    Shared target = target_ok ? Shared(before) : Shared(invalid_argument("before"));
    const Shared source = source_ok ? Shared(after) : Shared(invalid_argument("after"));
    target = source;
    REQUIRE(target.status() == source.status());
    if (source_ok) CHECK(*target == after);
    CHECK(before.use_count() == 1);
    CHECK(after.use_count() == (source_ok ? 3 : 1));
  }
  CHECK(after.use_count() == 1);
}

TEST_CASE("a result keeps its failure if the assigned value throws") {
  bool armed = false;
  Result<ThrowingMove> source = ThrowingMove(&armed);
  Result<ThrowingMove> target = invalid_argument("kept");
  armed = true;
  const auto assign = [&] { target = std::move(source); };
  CHECK_THROWS_AS(assign(), std::runtime_error);
  CHECK(target.status().message() == "kept");
}

}  // namespace
}  // namespace discovery
