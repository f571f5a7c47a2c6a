#include "lib/foundation/base/large_variant.h"

#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include <catch2/catch.hpp>

#include "lib/foundation/base/large_variant_impl.h"

namespace discovery::base {
namespace {

using SharedNumber = std::shared_ptr<int>;
struct Choice : LargeVariant<std::variant<int, std::string, SharedNumber>> {
  using LargeVariant::LargeVariant;
};
static_assert(std::is_nothrow_move_constructible_v<Choice>);
static_assert(!std::is_constructible_v<Choice, double>);

TEST_CASE("a large variant copies lvalues and constants, and moves rvalues") {
  SharedNumber number = std::make_shared<int>(7);
  const std::weak_ptr<int> owners = number;
  Choice copied = number;
  const Choice from_constant = static_cast<const SharedNumber&&>(number);
  CHECK(owners.use_count() == 3);
  Choice moved = std::move(number);
  CHECK(owners.use_count() == 3);
  CHECK(*std::get<SharedNumber>(moved) == 7);

  copied = std::string("text");
  moved = copied;
  CHECK(owners.use_count() == 1);
  CHECK(std::get<std::string>(copied) == "text");
  CHECK(std::get<std::string>(moved) == "text");
}

}  // namespace
}  // namespace discovery::base
