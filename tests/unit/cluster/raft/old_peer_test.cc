// A server of Consul 1.16, which closes the connection when it is asked what it does not know.

#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/cluster/raft/wire.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {
namespace {

/// Grants votes, and knows no pre-vote.
class OldPeer {
 public:
  explicit OldPeer(env::SimEnv& machine) : listener_(*machine.listen({machine.address(), 8300}, {})) {
    listener_->start([this](std::unique_ptr<env::Stream> stream) {
      streams_.push_back(std::make_unique<Conversation>(std::move(stream)));
    });
  }

 private:
  struct Conversation {
    explicit Conversation(std::unique_ptr<env::Stream> from) : stream(std::move(from)) { read(); }
    void read() {
      stream->read_some(chunk, [this](const Result<std::size_t>& size) {
        if (!size.ok() || *size == 0) return;
        input.append(chunk.data(), *size);
        if (input.size() < 2) return read();
        if (input[1] == static_cast<char>(Rpc::kRequestPreVote)) return stream.reset();
        const auto request = decode_request(Rpc::kRequestVote, std::string_view(input).substr(2));
        if (!request.ok()) return read();
        answer = encode_answer({"old", "new", request->message.term, {}, VoteReply{false, true}}, "old:8300");
        const std::array<std::string_view, 1> pieces = {answer};
        stream->write(pieces, [](const Status&) {});
      });
    }
    std::unique_ptr<env::Stream> stream;
    std::array<char, 4096> chunk{};
    std::string input, answer;
  };
  std::unique_ptr<env::Listener> listener_;
  std::vector<std::unique_ptr<Conversation>> streams_;
};

TEST_CASE("Who closes the connection at a pre-vote is asked for his vote at once", "[raft][wire]") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("new");
  env::SimEnv& other = world.add_env("old");
  const OldPeer peer(other);
  TcpTransport transport(machine, {.address = machine.address() + ":8300"});
  const Server to{Server::kVoter, "old", other.address() + ":8300"};
  std::vector<Message> answers;
  transport.start("new", [&](Message message) {
    const bool first = answers.empty();
    answers.push_back(std::move(message));
    if (first) transport.send(to, {"new", "old", 2, {}, VoteRequest{{}, false}});
  });
  transport.send(to, {"new", "old", 2, {}, VoteRequest{{}, true}});
  REQUIRE(world.run_until([&] { return answers.size() == 2; }, std::chrono::seconds(5)));
  for (const Message& answer : answers) {
    CHECK(answer.term == 2);
    CHECK(std::get<VoteReply>(answer.body).granted);
  }
}

}  // namespace
}  // namespace discovery::raft
