#include "lib/agent/remote/connections.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/agent/remote/refusals.h"
#include "lib/agent/remote/sending.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::remote {
namespace {

/// A turn that has not ended by itself after so many times its length is ended.
constexpr int kTurnPatience = 2;
/// For Traffic::kProgram without HTTP/2. By default, an agent allows 200 for all programs of a host.
constexpr std::size_t kMaxProgramConnections = 64;
constexpr Duration kSurplusIdleTimeout = std::chrono::seconds(1);
constexpr Duration kLimitTestInterval = std::chrono::milliseconds(100);
/// While a spare connection waits in the backlog of a proxy, so do the connections of other programs.
constexpr Duration kMinSpareTimeout = std::chrono::milliseconds(250);
/// How long refusals may keep arriving after the extra calls have ended.
constexpr Duration kRefusalLag = std::chrono::seconds(1);

}  // namespace

Request probe(Traffic traffic, Duration timeout) {
  return {.message = {.target = "/v1/status/ready"}, .timeout = timeout, .traffic = traffic};
}

Connections::Connections(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
                         std::shared_ptr<const tls::Context> tls)
    : env_(env),
      options_(options),
      urls_(std::move(urls)),
      preferences_(urls_.size()),
      connector_(env, options, std::move(tls)),
      multiplexer_(
          env, options.limits, connector_, [this] { begin_next(program()); },
          [this](const std::string& address) {
            return !use({current_.url, address});
          }),
      waiting_{.limit = options.limits.max_waiting},
      turns_(env.make_timer()) {
  for (Lane& each : by_traffic_) each.limit = options.limits.max_connections;
  program().limit = std::min(program().limit, options.limits.max_calls);
  lane({.traffic = Traffic::kSpare}).limit = SIZE_MAX;
  lane({.traffic = Traffic::kLongPoll}).limit = options.limits.max_waiting;
}

Connections::~Connections() = default;

std::unique_ptr<Connections::Ticket> Connections::send(Request request, Done done) {
  if (request.traffic == Traffic::kProgram && !Multiplexer::can_carry(request.message))
    request.traffic = Traffic::kBulk;
  Lane& own = lane(request);
  auto sending = std::make_unique<Sending>(*this, std::move(request), std::move(done));
  if (own.queue.empty() && has_room(own)) {
    sending->begin();
  } else if (own.queue.size() < options_.limits.max_queued) {
    sending->queue();
    if (&own == &waiting_) log_crowding();
    begin_next(own);
  } else {
    sending->fail_later({Code::kResourceExhausted, "too many requests are waiting for a connection (limit " +
                                                       std::to_string(options_.limits.max_queued) + ")"});
  }
  return sending;
}

void Connections::log_crowding() {
  constexpr Duration kLogInterval = std::chrono::minutes(10);
  const Duration now = env_.clock().monotonic();
  if (crowding_logged_at_ && now - *crowding_logged_at_ < kLogInterval) return;
  crowding_logged_at_ = now;
  env_.log().write(
      Level::kWarn, "remote",
      "reached the limit of " + std::to_string(waiting_.limit) +
          " blocking queries: further watches take turns, and changes can arrive seconds late. Raise "
          "AgentOptions::max_blocking_queries, or use discoveryd 0.3 or later as the agent");
}

std::size_t Connections::program_capacity() {
  if (options_.limits.max_calls <= program().limit) return 0;
  const Duration now = env_.clock().monotonic();
  std::size_t capacity = multiplexer_.capacity(now);
  if (capacity == 0) multiplexer_.connect(url(current_), preferences_[current_.url]);
  if (multiplexer_.unsupported()) capacity = kMaxProgramConnections;
  return std::min({capacity, window_.size(now), options_.limits.max_calls});
}

bool Connections::has_room(const Lane& lane) {
  if (lane.active.size() < lane.limit) return true;
  if (&lane != &program() || lane.active.size() >= program_capacity()) return false;
  return !multiplexer_.unsupported() || !peer_keeps_alive_ || !std::ranges::all_of(idle_, &Idle::reserved);
}

void Connections::open_spare() {
  const auto place = spares_.emplace(spares_.end());
  const auto on_ending = [this, place, began = env_.clock().monotonic()](const Ending& ending) {
    spares_.erase(place);
    const auto& response = ending.response;
    spare_latency_ = env_.clock().monotonic() - began;
    if (!response.ok()) spare_latency_.reset();
    if (!response.ok() || response->status == 429 || proxy_refused(*response, true)) note_refusal();
    begin_next(program());
  };
  const Duration timeout =
      spare_latency_ ? kMinSpareTimeout + 4 * *spare_latency_ : options_.limits.connect_timeout;
  auto sending = std::make_unique<Sending>(*this, probe(Traffic::kSpare, timeout), on_ending);
  sending->begin();
  *place = std::move(sending);
}

void Connections::test_limit(Duration now) {
  if (now < next_limit_test_ || !spares_.empty()) return;
  next_limit_test_ = now + kLimitTestInterval;
  open_spare();
}

bool Connections::explains_refusal() {
  const Duration now = env_.clock().monotonic();
  if (program().active.size() + spares_.size() > program().limit) explained_until_ = now + kRefusalLag;
  return now < explained_until_;
}

void Connections::note_refusal() {
  window_.note_refusal(program().active.size(), env_.clock().monotonic());
  spares_.clear();
  trim_idle(Duration::zero());
}

void Connections::begin_next(Lane& lane) {
  if (lane.queue.empty()) return;
  while (!lane.queue.empty() && has_room(lane)) lane.queue.front()->begin();
  if (&lane == &waiting_) arm_turns();
  if (&lane != &program() || lane.queue.empty() || !multiplexer_.unsupported()) return;
  const std::size_t wanted = std::min(program_capacity(), lane.active.size() + lane.queue.size());
  while (lane.active.size() + spares_.size() < wanted && (spare_latency_ || spares_.empty())) open_spare();
}

bool Connections::use(const AgentAddress& agent) {
  const bool moves = std::exchange(has_connected_, true) ? agent != current_ : agent.url != current_.url;
  current_ = agent;
  preferences_[agent.url] = {agent.address};
  if (!moves) return false;
  disconnect();
  if (moved_) moved_();
  return true;
}

void Connections::disconnect() {
  spares_.clear();
  idle_.clear();
  multiplexer_.reset();
}

std::unique_ptr<http1::ClientConnection> Connections::take_idle(bool urgent) {
  const auto found =
      std::find_if(idle_.rbegin(), idle_.rend(), [&](const Idle& each) { return urgent || !each.reserved; });
  if (found == idle_.rend()) return nullptr;
  auto connection = std::move(found->connection);
  idle_.erase(std::next(found).base());
  connection->on_close(nullptr);
  return connection;
}

void Connections::trim_idle(Duration age) {
  const Duration past = env_.clock().monotonic() - age;
  const auto has_surplus = [this] { return idle_.size() > options_.limits.max_connections; };
  for (auto each = idle_.begin(); has_surplus() && each != idle_.end() && each->since <= past;)
    each = each->reserved ? std::next(each) : idle_.erase(each);
  if (!has_surplus() || trimmer_) return;
  trimmer_ = env_.make_timer();
  trimmer_->start(kSurplusIdleTimeout, [this] {
    const auto expired = std::move(trimmer_);
    trim_idle(kSurplusIdleTimeout);
  });
}

void Connections::keep(const AgentAddress& agent, std::unique_ptr<http1::ClientConnection> connection,
                       bool urgent) {
  if (agent != current_) return;
  if (urgent) {
    for (Idle& each : idle_) each.reserved = false;
  }
  idle_.push_back({std::move(connection), env_.clock().monotonic(), urgent});
  const auto at = std::prev(idle_.end());
  at->connection->on_close([this, at] {
    idle_.erase(at);
    if (idle_closed_) idle_closed_();
  });
  const bool may_hoard = multiplexer_.unsupported() && !window_.is_refused(at->since);
  trim_idle(may_hoard ? kSurplusIdleTimeout : Duration::zero());
}

void Connections::break_off(const Status& why) {
  disconnect();
  interrupt({&waiting_, &streams_}, why, /*only_stranded=*/false);
}

void Connections::end_stranded() {
  interrupt({&waiting_, &streams_, &lane({.traffic = Traffic::kRenewal}),
             &lane({.traffic = Traffic::kRegistration})},
            {Code::kUnavailable, "another server is now in use"}, /*only_stranded=*/true);
}

/// Requests that the callbacks start are not affected.
void Connections::interrupt(std::initializer_list<const Lane*> lanes, const Status& why, bool only_stranded) {
  std::vector<std::pair<Sending*, base::Lifetime::Token>> ending;
  for (const Lane* each : lanes) {
    for (Sending* sending : each->active) {
      if (!only_stranded || sending->is_stranded()) ending.emplace_back(sending, sending->token());
    }
  }
  for (const auto& [sending, life] : ending) {
    if (!life.expired()) sending->interrupt(why, false);
  }
}

std::unique_ptr<Connections> Connections::to(const AgentAddress& agent) const {
  std::vector urls{url(agent)};
  urls.front().address = agent.address;
  return std::make_unique<Connections>(env_, options_, std::move(urls), connector_.tls());
}

bool Connections::has_alternatives() const { return urls_.size() > 1 || urls_.front().has_name(); }

void Connections::try_next_url() {
  if (urls_.size() < 2) return;
  current_ = {.url = (current_.url + 1) % urls_.size()};
  disconnect();
}

void Connections::arm_turns() {
  if (waiting_.queue.empty() || waiting_.active.empty()) return turns_->cancel();
  const Duration until = waiting_.active.front()->began() + kTurnPatience * Limits::kTurn;
  turns_->start(std::max(until - env_.clock().monotonic(), Duration(1)), [this] { end_turns(); });
}

void Connections::end_turns() {
  const Duration past = env_.clock().monotonic() - kTurnPatience * Limits::kTurn;
  for (std::size_t turns = waiting_.queue.size(); turns > 0 && !waiting_.active.empty(); --turns) {
    Sending* longest = waiting_.active.front();
    if (longest->began() > past) break;
    longest->interrupt({Code::kCancelled, "interrupted to free a connection for other requests"}, true);
  }
  arm_turns();
}

}  // namespace discovery::remote
