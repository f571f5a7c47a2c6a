#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"
#include "lib/model/command.h"

namespace discovery::state {
namespace {

model::ServiceInstance instance(const std::string& number) {
  model::ServiceInstance service;
  service.id = "a-service-with-a-long-name-" + number;
  service.name = "a-service-with-a-long-name";
  service.tags = {"a-tag-that-many-have", "v1"};
  service.meta = {{"a-key-that-many-have", "a-value-that-many-have"}};
  return service;
}

TEST_CASE("what records have in common is kept once", "[state][text]") {
  TextPool pool;
  model::ServiceInstance first = instance("1");
  model::ServiceInstance second = instance("2");
  pool.share(first);
  pool.share(second);
  CHECK(first.name.view().data() == second.name.view().data());
  CHECK(first.tags[0].view().data() == second.tags[0].view().data());
  CHECK(first.meta.begin()->second.view().data() == second.meta.begin()->second.view().data());
  CHECK(second.same_content(instance("2")));
  CHECK(first.id.sharers() == 1);
  CHECK(pool.size() == 4);
}

TEST_CASE("records of an image share their strings with each other, and with later ones", "[state][text]") {
  Store saved;
  {
    Transaction tx = saved.begin(1);
    model::RegisterCommand command;
    command.node = "node";
    for (const char* number : {"1", "2"}) {
      command.service = instance(number);
      REQUIRE(register_entity(tx, command).ok());
    }
    tx.commit();
  }
  std::string image;
  REQUIRE(Image(saved.snapshot()).write([&](std::string_view piece) { return image += piece, true; }));

  Store restored;
  Transaction tx = restored.begin(1);
  REQUIRE(read_image(tx, image).ok());
  model::ServiceInstance later = instance("3");
  tx.share_texts(later);
  CHECK(tx.table<ServiceTable>().count() == 2);
  tx.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
    CHECK(leaf.value()->tags[0].view().data() == later.tags[0].view().data());
  });
}

TEST_CASE("strings that no record has any more are let go", "[state][text]") {
  TextPool pool;
  model::HealthCheck kept;
  kept.name = "a name that stays for good";
  pool.share(kept);
  for (int number = 0; number < 100'000; ++number) {
    model::HealthCheck check;
    check.name = "a name of its own: " + std::to_string(number);
    pool.share(check);
  }
  CHECK(pool.size() <= 2048);
  model::HealthCheck again;
  again.name = kept.name.str();
  pool.share(again);
  CHECK(again.name.view().data() == kept.name.view().data());
}

}  // namespace
}  // namespace discovery::state
