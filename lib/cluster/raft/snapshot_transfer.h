#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/raft/node.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// Brings large states to other servers piece by piece, at a bounded rate, and puts together those that come
/// so (figure 13 of the Raft paper). The core sees one request and one answer.
///
/// A transfer begins with an empty piece, whose answer says how much is there already: one that broke off
/// goes on where it was. Who does not answer that is taken for a server of hashicorp/raft's, and gets the
/// state whole.
///
/// Threads: the loop's. Blocks: never.
class SnapshotTransfer {
 public:
  static constexpr std::size_t kPieceBytes = std::size_t{1} << 20;
  /// The largest state that is taken. There is one at a time.
  static constexpr std::uint64_t kMostStateBytes = std::uint64_t{8} << 30;

  /// `env` and `transport` outlive it. `rate` is in bytes a second for each receiver; 0: any.
  SnapshotTransfer(env::Env& env, Transport& transport, std::uint64_t rate);

  /// Sends a SnapshotRequest that has its whole state.
  void send(const Server& to, Message request);
  /// Sends nothing more: this server does not lead.
  void stop() { outgoing_.clear(); }
  /// Takes any message that has come, and returns what the core is to see of it. `term` is this server's.
  std::optional<Message> receive(Message message, std::uint64_t term);

 private:
  struct Outgoing {
    Server to{};
    Message whole{};
    bool understood = false;  ///< a piece was answered
    Time next{};              ///< no piece goes before
    std::unique_ptr<env::Timer> timer{};
  };
  struct Incoming {
    std::uint64_t term = 0;  ///< of who sends it: he has one snapshot for an index
    Index index = 0;
    std::string state{};
  };

  void send_piece(Outgoing& transfer, std::uint64_t offset, std::size_t size);
  std::optional<Message> take_piece(Message message, std::uint64_t term);
  std::optional<Message> take_answer(Message message);

  env::Env& env_;
  Transport& transport_;
  const std::uint64_t rate_;
  std::map<std::string, Outgoing> outgoing_;  ///< by who gets it
  std::optional<Incoming> incoming_;
  const std::unique_ptr<env::Timer> forgetting_;
};

}  // namespace discovery::raft
