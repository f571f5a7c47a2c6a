#include "lib/cluster/state/peerings.h"

#include <string>
#include <utility>

#include <catch2/catch.hpp>

namespace discovery::state {
namespace {

using model::Peering;
using model::PeeringChange;
using model::PeeringState;
using model::PeeringVerb;
using model::SecretStep;

/// A state that takes one change after another.
struct Peers {
  Store store;
  Index last = 10;

  Status apply(const PeeringChange& change) {
    Transaction tx = store.begin(++last);
    Status status = change_peering(tx, change);
    if (status.ok()) tx.commit();
    return status;
  }
  Status write(Peering peering) { return apply({PeeringVerb::kWrite, std::move(peering), {}}); }
  Status step(SecretStep::Kind kind, std::string establishment, std::string stream) {
    return apply(
        {PeeringVerb::kWriteSecret, {}, SecretStep{kind, "p1", std::move(establishment), std::move(stream)}});
  }
  model::PeeringPtr find(std::string_view name) { return find_peering(store.snapshot(), name); }
};

Peering named(std::string name, std::string id) {
  Peering peering;
  peering.id = std::move(id);
  peering.name = std::move(name);
  return peering;
}

TEST_CASE("a peering begins as pending, and keeps what is not said anew", "[state][peering]") {
  Peers world;
  Peering first = named("east", "p1");
  first.remote.datacenter = "dc2";
  REQUIRE(world.write(first).ok());
  CHECK(world.find("EAST")->state == PeeringState::kPending);
  CHECK(world.find("east")->index == model::RaftIndexes{11, 11});
  REQUIRE(world.write(named("east", "p1")).ok());
  CHECK(world.find("east")->remote.datacenter == "dc2");
  CHECK(world.find("east")->index == model::RaftIndexes{11, 12});
}

TEST_CASE("a peering that does not fit is refused", "[state][peering]") {
  Peers world;
  REQUIRE(world.write(named("east", "p1")).ok());
  CHECK(world.write(named("east", "p2")).message() ==
        "A peering already exists with the name \"east\" and a different ID \"p1\"");
  CHECK(world.write(named("west", "p1")).code() == Code::kFailedPrecondition);
  CHECK(world.write(named("", "p1")).message() == "Missing Peering Name");
  CHECK(world.write(named("west", "")).message() == "Missing Peering ID");
  Peering dials = named("east", "p1");
  dials.peer_server_addresses = {"10.0.0.1:8503"};
  CHECK(world.write(dials).message() == "Cannot switch peering dialing mode from false to true");
}

TEST_CASE("a peering is marked before it is deleted", "[state][peering]") {
  Peers world;
  REQUIRE(world.write(named("east", "p1")).ok());
  const PeeringChange removal{PeeringVerb::kDelete, named("east", ""), {}};
  CHECK(world.apply(removal).message() == "cannot delete a peering without first marking for deletion");
  Peering marked = named("east", "p1");
  marked.state = PeeringState::kDeleting;
  CHECK(world.write(marked).message() == "Missing deletion time for peering in deleting state");
  marked.deleted_at = "2026-12-17T16:05:09Z";
  REQUIRE(world.write(marked).ok());
  CHECK(world.write(named("east", "p1")).message() == "cannot write to peering that is marked for deletion");
  REQUIRE(world.apply(removal).ok());
  CHECK_FALSE(world.find("east"));
  CHECK(world.apply(removal).ok());
}

TEST_CASE("the secret of a token is good for one call", "[state][peering]") {
  using Kind = SecretStep::Kind;
  Peers world;
  REQUIRE(world.write(named("east", "p1")).ok());
  REQUIRE(world.step(Kind::kGenerateToken, "token", "").ok());
  CHECK_FALSE(world.step(Kind::kExchange, "other", "stream").ok());
  CHECK_FALSE(world.step(Kind::kExchange, "token", "token").ok());  // taken
  REQUIRE(world.step(Kind::kExchange, "token", "stream").ok());
  CHECK_FALSE(world.step(Kind::kExchange, "token", "again").ok());
  CHECK_FALSE(world.step(Kind::kPromotePending, "", "other").ok());
  REQUIRE(world.step(Kind::kPromotePending, "", "stream").ok());
  CHECK(world.find("east")->secrets == model::PeeringSecrets{"", "stream", ""});
  CHECK_FALSE(world.step(Kind::kEstablish, "", "x").ok());
  CHECK(world.find("east")->index.modify == 11);  // nobody sees secrets
}

}  // namespace
}  // namespace discovery::state
