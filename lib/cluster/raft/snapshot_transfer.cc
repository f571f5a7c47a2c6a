#include "lib/cluster/raft/snapshot_transfer.h"

#include <chrono>
#include <utility>

namespace discovery::raft {
namespace {

/// So long a part of a state waits for the rest.
constexpr Duration kPartKept = std::chrono::minutes(10);

const std::string& state_in(const Message& request) { return *std::get<SnapshotRequest>(request.body).state; }

}  // namespace

SnapshotTransfer::SnapshotTransfer(env::Env& env, Transport& transport, std::uint64_t rate)
    : env_(env), transport_(transport), rate_(rate), forgetting_(env.make_timer()) {}

void SnapshotTransfer::send(const Server& to, Message request) {
  // The answer to the one that is under way answers this one too.
  const auto running = outgoing_.find(to.id);
  if (running != outgoing_.end() && running->second.whole.ticket.last == request.ticket.last) return;
  outgoing_.erase(to.id);
  if (state_in(request).size() <= kPieceBytes) return transport_.send(to, std::move(request));
  Outgoing& transfer = outgoing_[to.id];
  transfer = {.to = to, .whole = std::move(request), .timer = env_.make_timer()};
  send_piece(transfer, 0, 0);
}

void SnapshotTransfer::send_piece(Outgoing& transfer, std::uint64_t offset, std::size_t size) {
  const std::string& state = state_in(transfer.whole);
  Message message = transfer.whole;
  auto& request = std::get<SnapshotRequest>(message.body);
  request.state = std::make_shared<const std::string>(state, offset, size);
  request.piece = {offset, state.size()};
  transfer.next = env_.clock().monotonic();
  if (rate_ > 0) transfer.next += std::chrono::microseconds(request.state->size() * std::micro::den / rate_);
  transport_.send(transfer.to, std::move(message));
}

std::optional<Message> SnapshotTransfer::receive(Message message, std::uint64_t term) {
  if (std::holds_alternative<SnapshotReply>(message.body)) return take_answer(std::move(message));
  const auto* request = std::get_if<SnapshotRequest>(&message.body);
  if (request != nullptr && request->piece) return take_piece(std::move(message), term);
  return message;
}

std::optional<Message> SnapshotTransfer::take_answer(Message message) {
  const auto& reply = std::get<SnapshotReply>(message.body);
  const auto found = outgoing_.find(message.from);
  if (found == outgoing_.end() || found->second.whole.ticket.sent != message.ticket.sent)
    return reply.received ? std::nullopt : std::optional(std::move(message));
  Outgoing& transfer = found->second;
  if (reply.received && *reply.received < state_in(transfer.whole).size()) {
    transfer.understood = true;
    transfer.timer->start(
        std::max(transfer.next - env_.clock().monotonic(), Duration::zero()),
        [this, &transfer, offset = *reply.received] { send_piece(transfer, offset, kPieceBytes); });
    return std::nullopt;
  }
  Outgoing ended = std::move(transfer);
  outgoing_.erase(found);
  if (reply.received) return lost_answer(ended.whole);  // more than there is
  if (reply.outcome != AppendReply::Outcome::kLost || ended.understood) return message;
  transport_.send(ended.to, std::move(ended.whole));
  return std::nullopt;
}

std::optional<Message> SnapshotTransfer::take_piece(Message message, std::uint64_t term) {
  auto& request = std::get<SnapshotRequest>(message.body);
  const SnapshotRequest::Piece piece = *request.piece;
  // Accepted is only what is on the disk, and for the core to say.
  const auto answer = [&](std::optional<std::uint64_t> received) {
    transport_.send({Server::kVoter, message.from, {}},
                    {message.to, message.from, term, message.ticket,
                     SnapshotReply{AppendReply::Outcome::kRefused, received}});
    return std::nullopt;
  };
  const bool fits = piece.total <= kMostStateBytes && piece.offset <= piece.total &&
                    request.state->size() <= piece.total - piece.offset;
  if (message.term < term || !fits) return answer(std::nullopt);
  if (!incoming_ || incoming_->term != message.term || incoming_->index != request.mark.last.index)
    incoming_.emplace(Incoming{message.term, request.mark.last.index});
  forgetting_->start(kPartKept, [this] { incoming_.reset(); });
  std::string& state = incoming_->state;
  if (piece.offset == state.size()) state += *request.state;
  if (state.size() != piece.total) return answer(state.size());
  request.state = std::make_shared<const std::string>(std::move(state));
  request.piece.reset();
  incoming_.reset();
  return message;
}

}  // namespace discovery::raft
