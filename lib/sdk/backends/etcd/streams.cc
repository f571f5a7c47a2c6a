#include "lib/sdk/backends/etcd/streams.h"

#include <algorithm>
#include <string>
#include <utility>

namespace discovery::backends::etcd {
namespace {

/// Above those that a server assigns.
constexpr std::uint64_t kFirstWatchId = std::uint64_t{1} << 40;
/// Bounds the memory of a watch whose audits keep failing.
constexpr std::size_t kMaxUnverifiedChanges = 1'000'000;

Status cause_of_end(const WatchResponse& response) {
  if (response.compacted != 0)
    return base::failure(Code::kUnavailable, base::Reason::kCompacted, "its revision was compacted");
  // etcd 3.4 says "permission denied" for an expired token too. The next listing tells them apart.
  return {Code::kUnavailable, "etcd has cancelled it: " + std::string(response.reason)};
}

}  // namespace

/// Shared with the connection, which may have queued events when the call is cancelled.
struct Rpc::Receiver final : http2::StreamObserver {
  void on_data(std::string_view data) override {
    if (ended) return;
    connection->consume(id, data.size());
    input += data;
    std::string_view rest = input;
    while (const std::optional<grpc::Prefix> prefix = grpc::read_prefix(rest)) {
      if (prefix->compressed || prefix->message_bytes > kMaxResponseBytes) {
        ended = true;
        return on_failure(
            {Effect::kMaybeApplied, {Code::kUnavailable, "a response is compressed, or larger than 64 MiB"}});
      }
      if (rest.size() - grpc::Prefix::kBytes < prefix->message_bytes) break;
      on_message(rest.substr(grpc::Prefix::kBytes, prefix->message_bytes));
      if (ended) return;
      rest.remove_prefix(grpc::Prefix::kBytes + prefix->message_bytes);
    }
    if (rest.size() < input.size()) input = std::string(rest);
  }
  void on_drained() override {}

  void on_response(const Result<http2::Response>& response) {
    if (std::exchange(ended, true)) return;
    const bool succeeded = response.ok() && grpc::status_of(*response).code == grpc::StatusCode::kOk;
    const auto message = succeeded ? grpc::only_message(response->body) : std::nullopt;
    message ? on_message(*message) : on_failure(classify(response));
  }

  http2::ClientConnection* connection = nullptr;
  std::int32_t id = 0;
  OnMessage on_message;
  OnFailure on_failure;
  std::string input;
  bool ended = false;
};

Rpc::Rpc(http2::ClientConnection& connection, http2::Request request, Kind kind, OnMessage on_message,
         OnFailure on_failure)
    : receiver_(std::make_shared<Receiver>()) {
  receiver_->connection = &connection;
  receiver_->on_message = std::move(on_message);
  receiver_->on_failure = std::move(on_failure);
  receiver_->id = connection.ask(
      std::move(request),
      [receiver = receiver_](const Result<http2::Response>& response) { receiver->on_response(response); },
      kind == Kind::kStreaming ? receiver_.get() : nullptr);
}

Rpc::~Rpc() {
  receiver_->ended = true;
  receiver_->connection->cancel(receiver_->id);
}

void Rpc::send(std::string_view message) {
  receiver_->connection->write(receiver_->id, grpc::frame(message), false);
}

class WatchStream::Handle final : public Follower {
 public:
  Handle(WatchStream& stream, std::uint64_t number) : stream_(stream), number_(number) {}
  ~Handle() override { stream_.remove(number_); }
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;

 private:
  WatchStream& stream_;
  const std::uint64_t number_;
};

void WatchStream::open(http2::ClientConnection& connection, http2::Request request) {
  rpc_.emplace(
      connection, std::move(request), Rpc::Kind::kStreaming,
      [this](std::string_view message) { on_message(message); },
      [this](const Failure& failure) { fail(with_code(Code::kUnavailable, failure.status)); });
  for (auto& [number, watch] : watches_) watch.id.reset();
  numbers_.clear();
  last_requested_ = 0;
  requested_.clear();
  refusals_.clear();
  takes_ids_ = false;
  create_next();
}

FollowerPtr WatchStream::add(WatchPosition from, OnWatch on_watch) {
  revision_ = std::max(revision_, from.revision);
  watches_.emplace(++last_added_, Entry{std::move(from), std::move(on_watch)});
  create_next();
  return std::make_unique<Handle>(*this, last_added_);
}

std::vector<std::uint64_t> WatchStream::running() const {
  std::vector<std::uint64_t> numbers;
  numbers.reserve(watches_.size());
  for (const auto& [number, watch] : watches_) numbers.push_back(number);
  return numbers;
}

WatchPosition* WatchStream::position(std::uint64_t number) {
  const auto watch = watches_.find(number);
  return watch == watches_.end() ? nullptr : &watch->second.position;
}

/// One at a time until the server has used an ID of ours: proxies may assign their own, and respond in any
/// order.
void WatchStream::create_next() {
  for (auto next = watches_.upper_bound(last_requested_);
       rpc_ && next != watches_.end() && (takes_ids_ || requested_.empty()); ++next) {
    last_requested_ = next->first;
    requested_.insert(next->first);
    const WatchPosition& from = next->second.position;
    rpc_->send(encode_watch(from.span, from.revision + 1, kFirstWatchId + next->first));
  }
}

void WatchStream::on_created(const WatchResponse& response) {
  std::uint64_t number = response.id - kFirstWatchId;
  takes_ids_ = takes_ids_ || requested_.contains(number);
  if (!takes_ids_ && !requested_.empty()) number = *requested_.begin();
  requested_.erase(number);
  end_refused();
  create_next();
  const auto watch = watches_.find(number);
  if (watch == watches_.end()) return rpc_->send(encode_watch_cancellation(response.id));
  watch->second.id = response.id;
  numbers_[response.id] = number;
}

/// A refusal does not name its request. The refused ones are those that remain when all others are confirmed.
void WatchStream::end_refused() {
  if (refusals_.size() < requested_.size()) return;
  const std::vector<Status> causes = std::exchange(refusals_, {});
  auto cause = causes.begin();
  for (const std::uint64_t number : std::exchange(requested_, {})) end(number, *cause++);
}

void WatchStream::on_message(std::string_view message) {
  const Result<WatchResponse> response = decode_watch(message);
  if (!response.ok()) return fail(response.status());
  on_contact_();
  if (response->created && response->cancelled && !requested_.empty()) {
    refusals_.push_back(cause_of_end(*response));
    end_refused();
    return create_next();
  }
  if (response->created && !response->cancelled && !numbers_.contains(response->id)) on_created(*response);
  const auto known = numbers_.find(response->id);
  if (known == numbers_.end()) return;
  if (response->cancelled || response->compacted != 0) return end(known->second, cause_of_end(*response));
  if (response->events.empty()) return;
  Entry& watch = watches_.at(known->second);
  if (watch.position.ledger.unverified_changes() > kMaxUnverifiedChanges)
    return end(known->second, {Code::kUnavailable, "it is restarted after too many unverified changes"});
  for (const WatchEvent& event : response->events) watch.position.ledger.record(event);
  watch.position.revision = response->events.back().entry.modified;
  revision_ = std::max(revision_, watch.position.revision);
  OnWatch(watch.on_watch)(response);
}

void WatchStream::fail(const Status& cause) {
  rpc_.reset();
  revision_ = 0;
  while (!watches_.empty()) end(watches_.begin()->first, cause);
}

void WatchStream::end(std::uint64_t number, const Status& cause) {
  const auto watch = watches_.find(number);
  if (watch == watches_.end()) return;
  const OnWatch on_watch = std::move(watch->second.on_watch);
  remove(number);
  on_watch(cause);
}

void WatchStream::remove(std::uint64_t number) {
  const auto watch = watches_.extract(number);
  if (watch.empty() || !watch.mapped().id) return;
  numbers_.erase(*watch.mapped().id);
  if (rpc_) rpc_->send(encode_watch_cancellation(*watch.mapped().id));
}

}  // namespace discovery::backends::etcd
