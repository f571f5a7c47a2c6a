#include "lib/foundation/env/channel.h"

#include <memory>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/foundation/env/world.h"

namespace discovery::env {
namespace {

TEST_CASE("the receiver is woken after the sender's round, or earlier if the round is long") {
  RealWorld sender, receiver;
  const auto channel = std::make_shared<Channel>(sender.server(), receiver.server());
  std::vector<int> received;
  const auto send = [&](int number) { channel->send([&received, number] { received.push_back(number); }); };
  sender.server().post([&] {
    send(1);
    receiver.settle();
    CHECK(received.empty());
    std::this_thread::sleep_for(Channel::kMaxWakeDelay);
    send(2);
    receiver.settle();
    CHECK(received == std::vector{1, 2});
    send(3);
    receiver.settle();
    CHECK(received.size() == 2);
  });
  sender.settle();
  receiver.settle();
  CHECK(received == std::vector{1, 2, 3});

  send(4);  // from outside the sender's loop
  receiver.settle();
  CHECK(received == std::vector{1, 2, 3, 4});
}

}  // namespace
}  // namespace discovery::env
