#include "lib/cluster/raft/snapshot_transfer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/foundation/deflate/crc32.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::raft {
namespace {

/// So long a part of a state waits for the rest.
constexpr Duration kPartKept = std::chrono::minutes(10);
constexpr Duration kCloseInterval = std::chrono::seconds(1);

const std::shared_ptr<const base::Blob>& state_in(const Message& request) {
  return std::get<SnapshotRequest>(request.body).stored;
}

Message with_bytes(Message message, std::string bytes, std::optional<SnapshotRequest::Piece> piece) {
  auto& request = std::get<SnapshotRequest>(message.body);
  request.state = std::make_shared<const std::string>(std::move(bytes));
  request.checksum = base::crc32(*request.state);
  request.piece = piece;
  request.stored.reset();
  return message;
}

}  // namespace

/// Reads pieces of a state; going backwards starts over. Threads: one at a time. Blocks.
class SnapshotTransfer::Cursor {
 public:
  explicit Cursor(std::shared_ptr<const base::Blob> state) : state_(std::move(state)) {}

  Result<std::string> read(std::uint64_t offset) {
    if (!window_ || offset < offset_) {
      window_ = state_->open();
      offset_ = 0;
    }
    Status status = window_->forward(offset - offset_, [](std::string_view) { return true; });
    offset_ = offset;
    if (status.ok()) status = window_->fill(kPieceBytes);
    if (!status.ok()) return status;
    return std::string(window_->bytes().substr(0, kPieceBytes));
  }

 private:
  const std::shared_ptr<const base::Blob> state_;
  std::optional<base::ByteWindow> window_;
  std::uint64_t offset_ = 0;
};

SnapshotTransfer::SnapshotTransfer(env::Env& env, Transport& transport, Options options)
    : env_(env),
      transport_(transport),
      options_(std::move(options)),
      forgetting_(env.make_timer()),
      closing_(env.make_timer()),
      disk_(env.make_waiting_workers(Configuration::kMaxServers)),
      closers_(env.make_background_workers(Configuration::kMaxServers)) {}

void SnapshotTransfer::receive(Message message, std::uint64_t term) {
  if (std::holds_alternative<SnapshotReply>(message.body)) return take_answer(std::move(message));
  const auto* request = std::get_if<SnapshotRequest>(&message.body);
  if (request != nullptr && request->checksum && *request->checksum != base::crc32(*request->state)) {
    options_.report_failure("receive a snapshot", {Code::kDataLoss, "it was damaged in transit"});
    return acknowledge(message, term, std::nullopt);
  }
  if (request != nullptr && request->piece) return take_piece(std::move(message), term);
  options_.deliver(std::move(message));
}

// --- sending ---------------------------------------------------------------------------------------------

void SnapshotTransfer::send(const Server& to, Message request) {
  // The answer to the one that is under way answers this one too.
  const auto running = outgoing_.find(to.id);
  if (running != outgoing_.end() && running->second.whole.ticket.last == request.ticket.last) return;
  outgoing_.erase(to.id);
  if (state_in(request)->size() <= kPieceBytes) return send_whole(to, std::move(request));
  close_when_unused(state_in(request));
  Outgoing& transfer = outgoing_[to.id];
  transfer = {.to = to, .whole = std::move(request), .timer = env_.make_timer()};
  transfer.cursor = std::make_shared<Cursor>(state_in(transfer.whole));
  send_piece(transfer, 0, {});
}

void SnapshotTransfer::send_whole(const Server& to, Message request) {
  const auto read = [state = state_in(request)] { return state->read_all(); };
  env::computed_by<std::string>(*disk_, read)
      .then([this, to, request = std::move(request)](Result<std::string> bytes) {
        if (!bytes.ok()) return give_up(request, bytes.status());
        transport_.send(to, with_bytes(request, *std::move(bytes), std::nullopt));
      });
}

void SnapshotTransfer::read_piece(Outgoing& transfer, std::uint64_t offset) {
  if (std::exchange(transfer.reading, true)) return;
  transfer.next = env_.clock().monotonic();
  if (options_.rate > 0)
    transfer.next += std::chrono::microseconds(kPieceBytes * std::micro::den / options_.rate);
  const auto done = [this, id = transfer.to.id, cursor = transfer.cursor, offset](Result<std::string> bytes) {
    const auto found = outgoing_.find(id);
    if (found == outgoing_.end() || found->second.cursor != cursor) return;
    if (!bytes.ok()) return give_up(outgoing_.extract(found).mapped().whole, bytes.status());
    found->second.reading = false;
    send_piece(found->second, offset, *std::move(bytes));
  };
  env::computed_by<std::string>(*disk_, [cursor = transfer.cursor, offset] {
    return cursor->read(offset);
  }).then(done);
}

void SnapshotTransfer::send_piece(const Outgoing& transfer, std::uint64_t offset, std::string bytes) {
  const SnapshotRequest::Piece piece{offset, state_in(transfer.whole)->size()};
  transport_.send(transfer.to, with_bytes(transfer.whole, std::move(bytes), piece));
}

void SnapshotTransfer::give_up(const Message& request, const Status& why) const {
  options_.report_failure("read a snapshot for a follower", why);
  options_.deliver(*lost_answer(request));
}

void SnapshotTransfer::take_answer(Message message) {
  const auto& reply = std::get<SnapshotReply>(message.body);
  const auto found = outgoing_.find(message.from);
  if (found == outgoing_.end() || found->second.whole.ticket.sent != message.ticket.sent) {
    if (!reply.received) options_.deliver(std::move(message));
    return;
  }
  Outgoing& transfer = found->second;
  if (reply.received && *reply.received < state_in(transfer.whole)->size()) {
    transfer.understood = true;
    return transfer.timer->start(
        std::max(transfer.next - env_.clock().monotonic(), Duration::zero()),
        [this, &transfer, offset = *reply.received] { read_piece(transfer, offset); });
  }
  Outgoing ended = std::move(transfer);
  outgoing_.erase(found);
  if (reply.received) return options_.deliver(*lost_answer(ended.whole));  // more than there is
  if (reply.outcome != AppendReply::Outcome::kLost || ended.understood)
    return options_.deliver(std::move(message));
  transport_.send(ended.to, std::move(ended.whole));
}

// --- receiving -------------------------------------------------------------------------------------------

/// Accepted is only what is on the disk, and for the core to say.
void SnapshotTransfer::acknowledge(const Message& request, std::uint64_t term,
                                   std::optional<std::uint64_t> received) {
  transport_.send({Server::kVoter, request.from, {}},
                  {request.to, request.from, term, request.ticket,
                   SnapshotReply{AppendReply::Outcome::kRefused, received}});
}

void SnapshotTransfer::take_piece(Message message, std::uint64_t term) {
  const auto& request = std::get<SnapshotRequest>(message.body);
  const SnapshotRequest::Piece piece = *request.piece;
  const bool fits = piece.total <= max_state_bytes(options_.state_in) && piece.offset <= piece.total &&
                    request.state->size() <= piece.total - piece.offset;
  if (message.term < term || !fits) return acknowledge(message, term, std::nullopt);
  if (!incoming_ || piece.restarts || incoming_->term != message.term ||
      incoming_->index != request.mark.last.index || incoming_->edition != request.edition) {
    const std::string path = options_.directory + "/incoming-" + std::to_string(++spools_) + ".tmp";
    incoming_.emplace(
        Incoming{message.term, request.mark.last.index, request.edition,
                 std::make_shared<Spool>(env_.files(), path, options_.state_in == StateIn::kMemory)});
  }
  forgetting_->start(kPartKept, [this] { incoming_.reset(); });
  if (incoming_->writing || piece.offset != incoming_->size || request.state->empty())
    return acknowledge(message, term, incoming_->size);
  store_piece(std::move(message), term);
}

void SnapshotTransfer::store_piece(Message message, std::uint64_t term) {
  incoming_->writing = true;
  const std::shared_ptr<Spool> spool = incoming_->spool;
  if (incoming_->size >= kPieceBytes) close_when_unused(spool);
  const auto write = [spool, part = std::get<SnapshotRequest>(message.body)]() -> Result<Unit> {
    Status status = spool->append(*part.state);
    if (status.ok() && part.piece->offset == 0) status = spool->expect(part.piece->total);
    if (status.ok() && spool->content().size() == part.piece->total) status = spool->finish();
    if (!status.ok()) return status;
    return Unit();
  };
  env::computed_by<Unit>(*disk_, write)
      .then([this, spool, term, message = std::move(message)](const Result<Unit>& written) mutable {
        if (!incoming_ || incoming_->spool != spool) return acknowledge(message, term, std::nullopt);
        if (!written.ok()) {
          incoming_.reset();
          options_.report_failure("store a snapshot from the leader", written.status());
          return acknowledge(message, term, std::nullopt);
        }
        auto& request = std::get<SnapshotRequest>(message.body);
        incoming_->writing = false;
        incoming_->size = spool->content().size();
        if (incoming_->size != request.piece->total) return acknowledge(message, term, incoming_->size);
        incoming_.reset();
        request.state.reset();
        request.piece.reset();
        request.stored = std::shared_ptr<const base::Blob>(spool, &spool->content());
        options_.deliver(std::move(message));
      });
}

// --- closing files ---------------------------------------------------------------------------------------

/// Closing an unlinked file frees its space, which takes too long for the loop.
void SnapshotTransfer::close_when_unused(std::shared_ptr<const void> file) {
  if (open_files_.empty()) closing_->start(kCloseInterval, [this] { close_unused(); });
  if (std::find(open_files_.begin(), open_files_.end(), file) == open_files_.end())
    open_files_.push_back(std::move(file));
}

void SnapshotTransfer::close_unused() {
  for (std::shared_ptr<const void>& file : std::exchange(open_files_, {})) {
    if (file.use_count() > 1) {
      close_when_unused(std::move(file));
    } else {
      (void)closers_->run([closed = std::move(file)] {}, nullptr);
    }
  }
}

}  // namespace discovery::raft
