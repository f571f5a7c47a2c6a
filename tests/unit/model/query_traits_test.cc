#include <catch2/catch.hpp>

#include "lib/model/queries/traits.h"

namespace discovery::model::queries {

namespace {

template <class... Rules>
struct QueryWith {};

}  // namespace

template <class... Rules>
struct Traits<QueryWith<Rules...>> : Rules... {};

TEST_CASE("A query declaration needs every rule", "[query]") {
  STATIC_REQUIRE(
      Declared<QueryWith<OrdinaryRead, NoArguments, AnyCaller, Unfiltered, NoConcealedName, Cheap>>);
  STATIC_REQUIRE_FALSE(Declared<QueryWith<OrdinaryRead, AnyCaller, Unfiltered, NoConcealedName, Cheap>>);
  STATIC_REQUIRE_FALSE(Declared<QueryWith<OrdinaryRead, NoArguments, Unfiltered, NoConcealedName, Cheap>>);
  STATIC_REQUIRE_FALSE(Declared<QueryWith<OrdinaryRead, NoArguments, AnyCaller, NoConcealedName, Cheap>>);
  STATIC_REQUIRE_FALSE(Declared<QueryWith<OrdinaryRead, NoArguments, AnyCaller, Unfiltered, Cheap>>);
  STATIC_REQUIRE_FALSE(
      Declared<QueryWith<OrdinaryRead, NoArguments, AnyCaller, Unfiltered, NoConcealedName>>);
  STATIC_REQUIRE_FALSE(Declared<QueryWith<NoArguments, AnyCaller, Unfiltered, NoConcealedName, Cheap>>);
}

TEST_CASE("Cache keys keep the encoding that names stored answers", "[query]") {
  CHECK(canonical(GetKey{"k"}, {}) == "0:1:k0:0:0:");
  CHECK(canonical(ListKeys{"a/", "/"}, {}) == "2:2:a/1:/0:0:0:");
  CHECK(canonical(ListServiceHealth{"Web", {"B", "a"}, {}, true}, {}) == "6:3:web0:2:1:a1:b0:1:0:0:0:0:0:");
  CHECK(canonical(ListCoordinates{"n", ""}, {}) == "15:1:n1:0:0:0:0:");
  CHECK(canonical(ListNodeSessions{"N"}, {}) == "20:1:n0:0:0:");
}

}  // namespace discovery::model::queries
