#include "lib/cluster/peering/peer.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/peering/local_cluster.h"
#include "lib/cluster/peering/outgoing_call.h"
#include "lib/cluster/state/peerings.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::peering {
namespace {

/// Leaves room in the log for this cluster's own callers.
constexpr std::size_t kWritesPerBatch = 128;
constexpr std::size_t kQuickRetries = 15;
constexpr Duration kWriteRetry = std::chrono::seconds(1);

std::string timestamp_or_empty(Duration time) {
  return time == Duration::zero() ? "" : base::format_timestamp(time);
}

}  // namespace

Peer::Peer(const Context& context, model::PeeringPtr record)
    : context_(context),
      record_(std::move(record)),
      importer_(context.store.snapshot(), record_->name),
      hold_(context.env.make_timer()) {
  wake();
}

void Peer::update(model::PeeringPtr record) {
  if (record == record_) return;
  const bool reestablished = record->dials() && record->active() && record->secrets != record_->secrets;
  if (reestablished) stream_.reset();
  if (reestablished || record->active() != record_->active()) {
    failing_ = terminated_ = held_ = false;
    failures_ = attempts_ = 0;
    stream_task_.report({});
  }
  record_ = std::move(record);
  wake();
}

void Peer::accept(const Open& open, std::shared_ptr<Channel> channel) {
  if (stream_) stream_->fail(grpc::StatusCode::kAborted, "the peer has opened another stream");
  observe_stream();
  opened_ = open;
  start_stream(std::move(channel));
  wake();
}

void Peer::describe(model::Peering& record) const {
  if (!record.active()) return;
  if (connected() || failing_)
    record.state = connected() ? model::PeeringState::kActive : model::PeeringState::kFailing;
  record.stream = {importer_.services(), connected() ? stream_->exporter().services() : last_exports_,
                   timestamp_or_empty(activity_.heartbeat), timestamp_or_empty(activity_.received),
                   timestamp_or_empty(activity_.sent)};
}

void Peer::wake() {
  if (!std::exchange(woken_, true)) context_.env.post(lifetime_.guard([this] { run(); }));
}

void Peer::run() {
  woken_ = false;
  observe_stream();
  if (stream_) {
    record_->active() ? stream_->send_changes() : stream_->terminate();
  } else if (record_->active() && record_->dials() && !record_->secrets.active.empty() && !held_ &&
             !terminated_) {
    dial();
  }
  rejection_task_.report(
      stream_ && stream_->has_rejections()
          ? Status(Code::kFailedPrecondition, "a service was not imported or exported; the log names it")
          : Status());
  if (in_flight_ > 0) return;
  if (!writes_.empty() && (proposed_ == writes_.size() || !write_error_.ok())) finish_writes();
  if (writes_.empty() && !held_) writes_ = plan_upkeep();
  if (writes_.empty() && connected() && record_->active()) {
    if (const std::optional<Resource> resource = stream_->take_resource()) store(*resource);
  }
  continue_writes();
}

void Peer::observe_stream() {
  if (!stream_) return;
  const Duration now = context_.env.clock().monotonic();
  if (connected() && !connected_at_) {
    connected_at_ = now;
    followers_met_ = 0;
    stream_task_.report({});
    log(Level::kInfo, "the stream is established");
  }
  if (!stream_->ending()) return;
  const Stream::Ending ending = *stream_->ending();
  if (stream_->connected()) last_exports_ = stream_->exporter().services();
  stream_.reset();
  if (!record_->active()) return;
  terminated_ = terminated_ || ending.terminated;
  failing_ = failing_ || connected_at_ || !ending.not_leader;
  stream_task_.report({Code::kUnavailable, ending.reason});
  log(ending.not_leader ? Level::kDebug : Level::kWarn,
      (connected_at_ ? "the stream has ended: " : "failed to establish the stream: ") + ending.reason);
  if (!record_->dials() || terminated_) return;

  // All addresses are tried in a row, since only the peer's leader accepts; then the pause doubles.
  if (connected_at_ && now - *connected_at_ > kBackoff.max) failures_ = 0;
  const std::size_t addresses =
      dial_addresses(context_.store.snapshot(), context_.place.datacenter, *record_).size();
  // A load balancer may lead to any server.
  if (ending.not_leader && ++followers_met_ <= kQuickRetries) return hold(kBackoff.first / 20);
  if (++failures_ % addresses != 0) return hold(kBackoff.first / 10);
  followers_met_ = 0;
  hold(kBackoff.jittered(failures_ / addresses - 1, context_.env.random()));
}

void Peer::dial() {
  const model::Names addresses =
      dial_addresses(context_.store.snapshot(), context_.place.datacenter, *record_);
  start_stream(std::make_shared<OutgoingCall>(context_.env, *record_,
                                              addresses[attempts_++ % addresses.size()], kStreamMethod));
}

void Peer::start_stream(std::shared_ptr<Channel> channel) {
  connected_at_.reset();
  stream_ = std::make_unique<Stream>(context_, *record_, std::move(channel), activity_, [this] { wake(); });
}

Commands Peer::plan_upkeep() {
  const state::Snapshot snapshot = context_.store.snapshot();
  if (!record_->active()) {
    // The record stays until the peer has been told.
    return stream_ ? Commands() : importer_.plan_removal(snapshot, *record_);
  }
  if (terminated_) return {peering_command(model::PeeringVerb::kTerminate, *record_)};
  if (const std::optional<Open> open = std::exchange(opened_, std::nullopt)) {
    model::Peering current = *state::find_peering(snapshot, record_->name);  // with the latest secrets
    if (current.secrets.pending == open->secret) {
      current.remote = open->remote;
      return {peering_command(
          model::PeeringVerb::kWrite, std::move(current),
          model::SecretStep{model::SecretStep::Kind::kPromotePending, record_->id, {}, open->secret})};
    }
  }
  return importer_.plan_unused_nodes(snapshot);
}

void Peer::store(const Resource& resource) {
  Result<Commands> commands = importer_.plan(context_.store.snapshot(), *record_, resource);
  if (commands.status().code() == Code::kDataLoss)
    return stream_->fail(grpc::StatusCode::kInvalidArgument, commands.status().message());
  if (!commands.ok() || commands->empty()) return stream_->acknowledge(commands.status());
  writes_ = *std::move(commands);
  importing_ = true;
}

void Peer::continue_writes() {
  const std::size_t end = std::min(writes_.size(), proposed_ + kWritesPerBatch);
  in_flight_ = end - proposed_;
  // A log in memory applies at once, and the last write of a deletion destroys this.
  for (const auto alive = lifetime_.token(); !alive.expired() && proposed_ < end;) {
    const model::Command command = std::move(writes_[proposed_++]);
    auto done = lifetime_.guard([this](const Result<model::Outcome>& outcome) {
      if (write_error_.ok()) write_error_ = outcome.status();
      if (--in_flight_ == 0) wake();
    });
    context_.propose(command).then(std::move(done));
  }
}

void Peer::finish_writes() {
  const Status error = std::exchange(write_error_, {});
  writes_ = Commands();
  proposed_ = 0;
  const bool imported = std::exchange(importing_, false);
  write_task_.report(imported && error.code() == Code::kFailedPrecondition ? Status() : error);
  if (imported && (error.ok() || error.code() == Code::kFailedPrecondition)) {
    if (stream_) stream_->acknowledge(error);
  } else if (!error.ok()) {
    log(Level::kWarn, "a write failed and will be retried: " + error.message());
    // The next stream sends everything again.
    if (imported && stream_) stream_->fail(grpc::StatusCode::kUnavailable, "a resource could not be stored");
    hold(kWriteRetry);
  }
}

void Peer::hold(Duration pause) {
  held_ = true;
  hold_->start(pause, [this] {
    held_ = false;
    wake();
  });
}

void Peer::log(Level level, const std::string& text) const {
  context_.env.log().write(level, "peering", "peer " + base::go_quote(record_->name) + ": " + text);
}

}  // namespace discovery::peering
