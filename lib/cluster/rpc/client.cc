#include "lib/cluster/rpc/client.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>

#include "lib/cluster/rpc/blocking_call.h"
#include "lib/cluster/rpc/grpc_connection.h"
#include "lib/cluster/rpc/grpc_metadata.h"
#include "lib/cluster/rpc/health_versions.h"
#include "lib/cluster/rpc/methods.h"
#include "lib/cluster/rpc/peering_calls.h"
#include "lib/cluster/rpc/probe.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/backend.h"
#include "lib/model/call_origin.h"
#include "lib/model/command_rules.h"
#include "lib/model/errors.h"
#include "lib/model/kv/key_page.h"
#include "lib/model/staleness.h"

namespace discovery::rpc {
namespace {

/// How long a blocking query waits that does not say it, and what its answer may take beyond the wait.
constexpr Duration kDefaultWait = std::chrono::minutes(5);
constexpr Duration kGrace = std::chrono::seconds(7);
constexpr base::Backoff kCallBackoff{std::chrono::milliseconds(50), std::chrono::seconds(2), 0.5};
/// So long a server that is gone from the list may still answer a change.
constexpr Duration kLastWord = std::chrono::seconds(2);
/// So long it is believed who leads, and so long he may take before he is asked through another server.
constexpr Duration kLeaderKnown = std::chrono::minutes(1);
constexpr Duration kLeaderPatience = std::chrono::seconds(1);
/// How long a server that did not respond stays behind the others in a new list.
constexpr Duration kUnreachablePeriod = std::chrono::minutes(1);
/// A client with this many writes per kSearchInterval prefers the leader. A cluster commits too few for many
/// clients to do so at a time.
constexpr unsigned kBusyWrites = 256;
constexpr std::size_t kMaxVerifiedSnapshots = 64;
/// Half of a server's limit of streams per connection, because it sees the end of a stream later.
constexpr std::size_t kMaxCallsPerConnection = 8192;
constexpr std::size_t kMaxRecentReceivedBytes = std::size_t{16} << 20;

/// Whether a server could not even begin with a call, so that it may be made again, also elsewhere.
bool was_not_begun(const Ending& ending) {
  if (!ending.answered || ending.reply.ok()) return false;
  const base::Reason reason = base::reason_of(ending.reply.status());
  return ending.reply.status().code() == Code::kNotLeader || reason == base::Reason::kNoLeader ||
         reason == base::Reason::kNotBegun;
}

Status gone() { return {Code::kCancelled, "the agent is stopping"}; }
Ending unanswered() { return {Status(Code::kUnavailable, "EOF"), true}; }

template <class T>
Result<DecodedReply> as_decoded(Result<T> reply) {
  if (!reply.ok()) return reply.status();
  return DecodedReply(*std::move(reply));
}

/// The part of the reply to Status.RaftStats that Consul's servers lack.
struct ServerFeatures {
  unsigned level = 0;
};
template <class Archive, codec::Described<ServerFeatures> R>
void describe(Archive& archive, R& features) {
  archive.field("FeatureLevel", features.level);
}

/// The arguments of Session.Renew: older servers want the id in one place, newer ones in the other.
std::string renewal(const std::string& id, const Call& call) {
  std::string arguments;
  codec::MsgpackWriter writer(arguments);
  writer.map(4);
  writer.field("Datacenter", call.datacenter);
  writer.field("Session", id);
  writer.field("SessionID", id);
  writer.field("Token", call.token);
  return arguments;
}

}  // namespace

class Client::Impl : public std::enable_shared_from_this<Impl> {
 public:
  using Done = UniqueFunction<void(Ending)>;

  /// What is to be called, wherever that works.
  struct Request {
    std::string method{};
    std::string arguments{};
    bool writes = false;
    Duration waits{};  ///< for how long the server may wait before it answers
    /// The arguments for another attempt; null: the same.
    std::function<std::string(Duration now)> retry{};
    bool repeats = false;     ///< see RequestHead
    bool for_leader = false;  ///< see Options::asks_leader
    /// The options of a gRPC call, whose `method` is a path; null for other calls.
    std::unique_ptr<model::Read> grpc{};
    ReplyDecoder::Format format{};  ///< `read` and `list`, for a large reply
    std::shared_ptr<EditReceiver> edits{};
    std::shared_ptr<std::string> responder{};  ///< if set, receives the address of each server that responds
    bool verifies_token = false;               ///< it fails with an unknown token
    bool seeks_leader = false;                 ///< the client moves to the leader that the response names
  };

  Impl(env::Env& env, Options options) : env_(env), options_(std::move(options)) {
    if (!options_.dial) {
      options_.dial = [this](const std::string& address, ServerConnection::Opened done) {
        const auto to = env::Endpoint::parse(address, 0);
        if (!to) return done(invalid_argument("invalid server address: " + address));
        env_.connect(*to, options_.connect_timeout, std::move(done));
      };
    }
  }

  /// Ends everything; who waits is told so.
  void end() {
    over_ = true;
    watches_.reset();
    while (!calls_.empty()) {
      const auto& [number, calling] = *calls_.begin();
      finish(number, calling.request.writes && calling.ticket ? unanswered() : Ending{gone()});
    }
    search_.reset();
    connections_.clear();
    grpc_connections_.clear();
  }

  /// Built once, because every call takes a copy.
  const Status stopping = gone();

  env::Env& env() const noexcept { return env_; }
  SharedWatches& watches() noexcept { return *watches_; }
  const Options& options() const noexcept { return options_; }
  std::string server() const { return servers_.empty() ? std::string() : servers_.front(); }

  void set_servers(std::vector<std::string> addresses) {
    servers_ = std::move(addresses);
    const auto is_server = [&](const std::string& address) {
      return std::find(servers_.begin(), servers_.end(), address) != servers_.end();
    };
    if (!is_server(leader_)) leader_.clear();
    std::erase_if(unreachable_until_, [&, now = env_.clock().monotonic()](const auto& known) {
      return !is_server(known.first) || known.second <= now;
    });
    std::stable_partition(servers_.begin(), servers_.end(), [this](const std::string& address) {
      return !unreachable_until_.contains(address);
    });
    for (auto& [number, calling] : calls_) {
      if (!calling.admitted) continue;
      const bool astray = calling.ticket && !is_server(calling.server);
      if (astray && calling.request.writes) {
        timer_of(calling).start(kLastWord, [this, number = number] { finish(number, unanswered()); });
      } else if (astray || !calling.ticket) {  // who waits for somebody to ask need not wait any more
        calling.ticket.reset();
        begin(number);
      }
    }
    const auto is_obsolete = [&](const auto& known) {
      return !is_server(known.first) && known.second->calls() == 0;
    };
    std::erase_if(connections_, is_obsolete);
    std::erase_if(grpc_connections_, is_obsolete);
  }

  void call(Request request, const Call& how, Done done) {
    if (over_) return done({gone()});
    const std::uint64_t number = ++last_number_;
    Calling& calling = calls_[number];
    calling.request = std::move(request);
    if (options_.on_verdict) calling.token = how.token;
    calling.timeout = how.timeout > Duration::zero() ? how.timeout
                      : calling.request.waits > Duration::zero()
                          ? calling.request.waits + calling.request.waits / 16 + kGrace
                          : options_.timeout;
    start_clock(calling);
    // Retries would hold up the verifications behind it.
    if (model::has_origin(how, model::CallOrigin::kAdmission)) calling.hold_until = calling.asked;
    calling.done = std::make_shared<Done>(std::move(done));
    if (how.stop.stop_possible()) {
      calling.stop.emplace(how.stop, [weak = weak_from_this(), env = &env_, number] {
        env->post([weak, number] {
          if (const auto self = weak.lock(); self && self->calls_.contains(number))
            self->finish(number, {base::call_cancelled(), self->calls_.at(number).ticket != nullptr});
        });
      });
    }
    options_.admit ? await_admission(number, how) : begin(number);
  }

  /// An older server would drop unknown fields of a command silently, so it is asked for its level first.
  void apply(const model::Command& command, Call call_as, Async<model::Outcome>::Callback done) {
    if (std::optional<PeeringCall> peering = peering_call(command))
      return apply_by_grpc(*std::move(peering), call_as, std::move(done));
    const unsigned needed = model::feature_of(command).level;
    if (needed == 0) return send_command(command, std::move(call_as), std::move(done));
    constexpr const char* kEmptyMap = "\x80";
    call({.method = "Status.RaftStats", .arguments = kEmptyMap}, call_as,
         [this, command, call_as, needed, done = std::move(done)](const Ending& ending) mutable {
           if (!ending.reply.ok()) return done(failure_of(ending, false));
           ServerFeatures features;
           if (Status status = codec::from_msgpack(*ending.reply, features); !status.ok())
             return done(status);
           if (features.level < needed) return done(model::feature_level_missing(command, server()));
           send_command(command, std::move(call_as), std::move(done));
         });
  }

  void send_command(const model::Command& command, Call call_as, Async<model::Outcome>::Callback done) {
    const ChangeMethod* method = method_of(command);
    if (method == nullptr) return done(invalid_argument("this write is not supported over RPC"));
    if (call_as.datacenter.empty()) call_as.datacenter = model::datacenter_of(command);
    complete(call_as);
    Request request{.method = std::string(method->name), .writes = true};
    request.verifies_token = !std::holds_alternative<model::AclCommand>(command);
    request.seeks_leader = options_.asks_leader && call_as.datacenter == options_.datacenter && count_write();
    method->write_arguments(request.arguments, command, call_as);
    request.format.list = method->list;
    request.format.read = [method, losing = losing_of(command)](std::string_view bytes) {
      return as_decoded(method->read_reply(bytes, losing));
    };
    call(std::move(request), call_as,
         [method, losing = losing_of(command), done = std::move(done)](Ending ending) mutable {
           if (!ending.reply.ok()) return done(failure_of(ending, true));
           Result<model::Outcome> outcome =
               ending.decoded ? Result<model::Outcome>(std::get<model::Outcome>(*std::move(ending.decoded)))
                              : method->read_reply(*ending.reply, losing);
           if (!outcome.ok()) return done(Status(Code::kUnknownOutcome, outcome.status().message()));
           if (ending.index != 0) outcome->index = ending.index;  // only ours say it
           done(std::move(outcome));
         });
  }

  void apply_by_grpc(PeeringCall peering, const Call& call_as, Async<model::Outcome>::Callback done) {
    Request request{.method = std::move(peering.path),
                    .arguments = std::move(peering.message),
                    .writes = true,
                    .grpc = std::make_unique<model::Read>()};
    request.grpc->call.token = call_as.token;
    call(std::move(request), call_as, [done = std::move(done)](const Ending& ending) mutable {
      if (!ending.reply.ok()) return done(failure_of(ending, true, {}));
      done(parse_peering_outcome(*ending.reply));
    });
  }

  void query_by_grpc(PeeringCall peering, model::Query query, const model::Read& read,
                     SharedWaits::Answered done) {
    Request request{.method = std::move(peering.path),
                    .arguments = std::move(peering.message),
                    .grpc = std::make_unique<model::Read>(read)};
    if (read.min_index > 0) request.waits = read.wait > Duration::zero() ? read.wait : kDefaultWait;
    call(std::move(request), read.call,
         [this, query = std::move(query), read, done = std::move(done)](const Ending& ending) mutable {
           if (ending.reply.status().code() == Code::kFailedPrecondition && method_of(query) != nullptr) {
             // Servers of release 0.1.0 refuse the gRPC service like this, but have Peering.List.
             return query_by_method(
                 false, std::move(query), model::Read(read),
                 [refusal = ending.reply.status(), done = std::move(done)](
                     const Result<model::Answer>& answer, bool) mutable {
                   done(answer.ok() || answer.status().code() == Code::kPermissionDenied ? answer : refusal,
                        false);
                 });
           }
           if (!ending.reply.ok()) return done(failure_of(ending, false, {}), false);
           Result<model::Value> value = parse_peering_answer(query, *ending.reply);
           if (!value.ok()) return done(value.status(), false);
           model::Answer answer{ending.meta, std::make_shared<const model::SharedAnswer>(*std::move(value))};
           answer.meta.epoch = 1;
           answer.reply_bytes = ending.reply->size();
           answer.shared->supersede();
           done(std::move(answer), false);
         });
  }

  void query(bool repeats, model::Query&& query, model::Read&& read, SharedWaits::Answered done) {
    if (std::optional<PeeringCall> peering = peering_call(query))
      return query_by_grpc(*std::move(peering), std::move(query), read, std::move(done));
    query_by_method(repeats, std::move(query), std::move(read), std::move(done));
  }

  void query_by_method(bool repeats, model::Query&& query, model::Read&& read, SharedWaits::Answered done) {
    const QueryMethod* method = method_of(query);
    if (method == nullptr) return done(invalid_argument("this query is not supported over RPC"), false);
    const auto* authority = std::get_if<model::GetAuthority>(&query);
    const bool has_second_part = authority != nullptr && authority->with_configuration;
    complete(read.call);
    if (read.min_index > 0 && read.wait <= Duration::zero()) read.wait = kDefaultWait;
    Request request{.method = std::string(method->name),
                    .waits = read.min_index > 0 ? read.wait : Duration::zero()};
    request.for_leader = options_.asks_leader && read.min_index == 0 &&
                         read.consistency != Consistency::kStale &&
                         read.call.datacenter == options_.datacenter;
    request.verifies_token =
        model::has_origin(read.call, model::CallOrigin::kTokenLookup) ||
        (!model::serving_of(query).is_public && !std::holds_alternative<model::GetAclRecord>(query));
    method->write_arguments(request.arguments, query, read);
    auto asked = std::make_shared<const model::Query>(std::move(query));
    std::shared_ptr<BlockingCall> blocking;
    if (read.min_index > 0) {
      blocking = std::make_shared<BlockingCall>(read, env_.clock().monotonic());
      request.retry = [method, asked, blocking](Duration now) {
        std::string arguments;
        method->write_arguments(arguments, *asked, blocking->retry(now));
        return arguments;
      };
      request.repeats = repeats && !has_second_part && read.consistency != Consistency::kConsistent;
    }
    if (has_versions(*method))
      request.edits = std::make_shared<EditReceiver>(versions_, sharing_key(*asked, read), *asked);
    std::shared_ptr<EditReceiver> edits = request.edits;
    request.format.list = method->list;
    request.format.read = [method, asked](std::string_view bytes) {
      return as_decoded(method->read_reply(bytes, *asked));
    };
    call(std::move(request), read.call,
         [this, method, asked = std::move(asked), call_as = read.call, has_second_part,
          blocking = std::move(blocking), edits = std::move(edits),
          done = std::move(done)](Ending ending) mutable {
           if (!ending.reply.ok()) return done(nothing_or_failure(*method, *asked, ending), false);
           if (blocking && ending.again != 0) blocking->renew(ending.again, env_.clock().monotonic());
           Result<model::Answer> answer = answer_in(ending, *method, *asked, edits.get());
           if (!answer.ok()) return done(std::move(answer), ending.again != 0);
           if (model::is_outdated(answer->meta) && call_as.datacenter == options_.datacenter)
             search_current_server(model::has_frozen_health(*answer) ? kFrozenStay : Duration::zero());
           if (blocking && ending.again == 0) {
             if (auto next = blocking->follow_up(*answer, env_.clock().monotonic()))
               return query_by_method(false, model::Query(*asked), *std::move(next), std::move(done));
           }
           if (!has_second_part) return done(std::move(answer), ending.again != 0);
           add_configuration(*std::move(answer), call_as, std::move(done));
         });
  }

  /// The same, by one call for all who wait alike.
  void share(model::Query&& asked, model::Read&& read, Async<model::Answer>::Callback done) {
    // A shared answer may have left the server before this query began, which is not linearizable.
    if (read.min_index == 0 || read.call.timeout > Duration::zero() ||
        read.consistency == Consistency::kConsistent) {
      return query(
          false, std::move(asked), std::move(read),
          [done = std::move(done)](Result<model::Answer> answer, bool) mutable { done(std::move(answer)); });
    }
    if (read.wait <= Duration::zero()) read.wait = kDefaultWait;
    waits_.wait(asked, read, std::move(done));
  }

  /// It has a method of its own, which takes another right.
  void add_configuration(model::Answer authority, const Call& call_as, SharedWaits::Answered done) {
    Request request{.method = std::string(kAuthorityConfiguration)};
    model::Read read;
    read.call = call_as;
    method_of(model::GetAuthority{})->write_arguments(request.arguments, model::GetAuthority{}, read);
    call(std::move(request), call_as,
         [authority = std::move(authority), done = std::move(done)](const Ending& ending) mutable {
           if (!ending.reply.ok()) return done(ending.reply.status(), false);
           done(with_configuration(authority, *ending.reply), false);
         });
  }

  void renew_session(const std::string& id, Call call_as, Async<model::SessionPtr>::Callback done) {
    complete(call_as);
    call({.method = "Session.Renew", .arguments = renewal(id, call_as)}, call_as,
         [id, done = std::move(done)](Ending ending) mutable {
           if (!ending.reply.ok()) return done(failure_of(ending, false));
           const model::Query as_asked = model::GetSession{id};
           const Result<model::Answer> answer = method_of(as_asked)->read_reply(*ending.reply, as_asked);
           if (!answer.ok()) return done(answer.status());
           const auto& found = std::get<model::Sessions>(answer->value());
           if (found.empty()) return done(Status(Code::kNotFound, "Session id '" + id + "' not found"));
           done(found.front());
         });
  }

  void find_server(Consistency consistency, Call how, Async<std::string>::Callback done) {
    complete(how);
    const model::Query probe = probe_query();
    const QueryMethod* method = method_of(probe);
    const auto responder = std::make_shared<std::string>();
    Request request{.method = std::string(method->name), .responder = responder};
    method->write_arguments(request.arguments, probe, probe_options(how, consistency));
    call(std::move(request), how,
         [responder, consistency, done = std::move(done)](const Ending& ending) mutable {
           if (ending.reply.ok()) return done(*responder);
           const Status failure = failure_of(ending, false, {});
           // A restarted server of release 0.2 refuses stale reads, but not stale snapshots.
           const bool worth_trying = consistency == Consistency::kStale ? failure.code() != Code::kCancelled
                                                                        : probe_arrived(failure);
           if (responder->empty() || !worth_trying) return done(failure);
           done(*responder);
         });
  }

  static Result<model::Answer> answer_in(Ending& ending, const QueryMethod& method, const model::Query& query,
                                         EditReceiver* edits) {
    Result<model::Answer> answer =
        ending.decoded ? Result<model::Answer>(std::get<model::Answer>(*std::move(ending.decoded)))
                       : method.read_reply(*ending.reply, query);
    if (!answer.ok()) return answer;
    if (model::page_of(query) != nullptr) {
      model::Value rows = answer->value();
      model::cut_to_page(query, rows);
      answer->shared =
          std::make_shared<const model::SharedAnswer>(std::move(rows), nullptr, answer->shared->filtered());
    }
    answer->meta.epoch = 1;
    if (!ending.decoded) answer->reply_bytes = ending.reply->size();
    if (edits != nullptr) {
      if (Status status = edits->complete(ending.list.value_or(ListResponse()), *answer); !status.ok())
        return status;
    }
    answer->shared->supersede();  // nobody will say when it is
    return answer;
  }

  /// Some methods fail where a Backend finds nothing.
  static Result<model::Answer> nothing_or_failure(const QueryMethod& method, const model::Query& query,
                                                  const Ending& ending) {
    if (method.missing.empty() || !ending.reply.status().message().ends_with(method.missing))
      return failure_of(ending, false);
    model::Value nothing = model::PreparedQueries();
    if (std::holds_alternative<model::ExecutePreparedQuery>(query)) nothing = model::QueryExecutions();
    if (std::holds_alternative<model::ListIntentions>(query)) nothing = model::Intentions();
    if (std::holds_alternative<model::GetAclRecord>(query)) nothing = model::AclRecords();
    model::Answer answer{{.index = 1, .epoch = 1, .known_leader = true},
                         std::make_shared<const model::SharedAnswer>(std::move(nothing))};
    answer.shared->supersede();
    return answer;
  }

  static Status failure_of(const Ending& ending, bool writes,
                           std::string_view prefix = model::kRelayedFailure) {
    const Status& failure = ending.reply.status();
    if (ending.answered) {
      for (const char* unknown :
           {"rpc: can't find service KVHistory.", "rpc: can't find service Protection."}) {
        if (failure.message().starts_with(unknown))
          return invalid_argument(
              "this request needs feature level 3 (key history and protection thresholds), "
              "and reached a server without it: upgrade or remove the older servers");
      }
      return base::reworded(ending.has_code ? failure : model::parse_failure(failure.message(), writes),
                            std::string(prefix) + failure.message());
    }
    if (!writes || !ending.sent) return failure;
    return {Code::kUnknownOutcome, std::string(model::kRelayedFailure) + failure.message()};
  }

 private:
  struct Calling {
    Request request{};
    std::string token{};  ///< only for Options::on_verdict
    Duration timeout{}, until{}, hold_until{};
    Duration asked{};  ///< when it went to `server`
    std::string server{};
    bool shortcut = false;  ///< `server` is asked because he leads
    bool admitted = true;
    std::uint64_t retries = 0;
    std::shared_ptr<Done> done{};
    std::unique_ptr<env::Timer> timer{};
    std::optional<std::stop_callback<std::function<void()>>> stop{};
    std::unique_ptr<ServerConnection::Ticket> ticket{};
  };

  /// Only a call that is held or retried needs one.
  env::Timer& timer_of(Calling& calling) {
    if (!calling.timer) calling.timer = env_.make_timer();
    return *calling.timer;
  }

  void complete(Call& call_as) const {
    if (call_as.datacenter.empty()) call_as.datacenter = options_.datacenter;
  }

  void start_clock(Calling& calling) const {
    calling.asked = env_.clock().monotonic();
    calling.until = base::deadline_after(calling.asked, calling.timeout);
    calling.hold_until = calling.asked + options_.hold;
  }

  void await_admission(std::uint64_t number, const Call& how) {
    Calling& calling = calls_.at(number);
    calling.admitted = false;
    Async<Unit> admission = options_.admit(how, calling.request.arguments.size());
    if (!admission.ready()) {
      timer_of(calling).start(calling.timeout, [this, number] {
        finish(number, {Status(Code::kResourceExhausted, "RPC rate limit exceeded")});
      });
    }
    admission.then([weak = weak_from_this(), number](const Result<Unit>& result) {
      const auto self = weak.lock();
      if (!self || self->over_ || !self->calls_.contains(number)) return;
      if (!result.ok()) return self->finish(number, {result.status()});
      self->calls_.at(number).admitted = true;
      self->begin(number);
    });
  }

  void begin(std::uint64_t number) {
    Calling& calling = calls_.at(number);
    const Duration now = env_.clock().monotonic();
    if (!calling.server.empty() && calling.request.retry) {
      calling.request.arguments = calling.request.retry(now);
      calling.request.repeats = false;  // it would repeat the shorter wait
    }
    if (servers_.empty()) {  // set_servers() begins anew
      timer_of(calling).start(
          std::max(std::min(calling.hold_until, calling.until) - now, Duration::zero()),
          [this, number] { finish(number, {Status(Code::kUnavailable, options_.nobody)}); });
      return;
    }
    if (calling.timer) calling.timer->cancel();
    const RequestHead head{
        .method = calling.request.method,
        .repeats = calling.request.repeats,
        .wants_leader = calling.request.seeks_leader || (calling.request.for_leader && now >= leader_until_),
        .list = calling.request.edits ? std::optional(calling.request.edits->request()) : std::nullopt,
        .cluster = options_.cluster ? options_.cluster() : 0};
    calling.shortcut = calling.request.for_leader && !head.wants_leader && calling.server.empty() &&
                       !leader_.empty() && leader_ != servers_.front() &&
                       calling.until - now > 2 * kLeaderPatience;
    const std::string& server = calling.server = calling.shortcut ? leader_ : servers_.front();
    calling.asked = now;
    if (calling.request.grpc) return begin_grpc(number, calling);
    const Duration timeout =
        calling.shortcut ? kLeaderPatience : std::max(calling.until - now, Duration::zero());
    calling.ticket = connection_to(server).call(
        head, calling.request.arguments, timeout, [this, number] { return large_reply(calls_.at(number)); },
        [this, number](Ending ending) { on_ending(number, std::move(ending)); });
  }

  ServerConnection& connection_to(const std::string& server) {
    const auto [first, last] = connections_.equal_range(server);
    auto found = std::find_if(
        first, last, [](const auto& known) { return known.second->calls() < kMaxCallsPerConnection; });
    if (found == last)
      found = connections_.emplace(
          server, std::make_unique<ServerConnection>(env_, options_.dial, server, options_.connection,
                                                     [this, server] { on_silence(server); }));
    return *found->second;
  }

  /// Writes stay with the server, because they cannot be repeated.
  void on_silence(const std::string& server) {
    const auto self = shared_from_this();
    pass_over(server);
    std::vector<std::uint64_t> reads;
    for (const auto& [number, calling] : calls_) {
      if (calling.ticket && calling.server == server && !calling.request.writes) reads.push_back(number);
    }
    for (const std::uint64_t number : reads) {
      if (calls_.contains(number))
        on_ending(number,
                  {Status(Code::kUnavailable, "the server at " + server + " does not respond"), true});
    }
  }

  void pass_over(const std::string& server) {
    if (!servers_.empty() && servers_.front() == server)
      std::rotate(servers_.begin(), servers_.begin() + 1, servers_.end());
  }

  /// Returns true once in each interval in which the client is busy.
  bool count_write() {
    if (const Duration now = env_.clock().monotonic(); now >= writes_until_) {
      writes_until_ = now + kSearchInterval;
      writes_ = 0;
    }
    return ++writes_ == kBusyWrites;
  }

  /// Saves a follower the forwarding, which costs more than the leader's own part of a write.
  void seek_leader(const std::string& leader) {
    if (leader != server() && !search_ && std::ranges::count(servers_, leader) > 0) move_if_current(leader);
  }

  void search_current_server(Duration stay) {
    const Duration now = env_.clock().monotonic();
    if (servers_.size() < 2 || now < next_search_) return;
    next_search_ = now + kSearchInterval;
    move_if_current(servers_[1 + searches_++ % (servers_.size() - 1)], stay);
  }

  /// A server is probed before it gets the calls: it may be down, or unreachable from here.
  void move_if_current(const std::string& server, Duration stay = {}) {
    const QueryMethod* method = method_of(probe_query());
    std::string arguments;
    method->write_arguments(arguments, probe_query(),
                            probe_options({.datacenter = options_.datacenter}, Consistency::kStale));
    search_ = connection_to(server).call(
        {.method = std::string(method->name)}, arguments, kSearchInterval, [this] { return large_reply({}); },
        [this, method, server, stay](const Ending& ending) {
          search_.reset();
          if (!ending.reply.ok()) return;
          const Result<model::Answer> answer = method->read_reply(*ending.reply, probe_query());
          if (!answer.ok() || model::is_outdated(answer->meta)) return;
          next_search_ += stay;
          move_to(server);
        });
  }

  /// Prefers `server`, also for the blocking queries that wait at the server preferred so far.
  void move_to(const std::string& server) {
    const auto found = std::find(servers_.begin(), servers_.end(), server);
    if (found == servers_.end() || found == servers_.begin()) return;
    const std::string before = servers_.front();
    std::rotate(servers_.begin(), found, servers_.end());
    for (auto& [number, calling] : calls_) {
      if (calling.server != before || calling.request.waits == Duration::zero()) continue;
      calling.ticket.reset();
      begin(number);
    }
  }

  /// A server that has begun to answer gets more time than kLeaderPatience, or than the kGrace after a wait.
  ServerConnection::LargeReply large_reply(const Calling& calling) {
    ReplyDecoder::Format format = calling.request.format;
    format.max_bytes = options_.connection.max_reply_bytes;
    format.find_key = options_.find_key;
    const Duration left = std::max(calling.until - env_.clock().monotonic(), Duration::zero());
    const bool blocks = calling.request.waits > Duration::zero();
    return {large_replies_, std::move(format), blocks ? std::min(options_.timeout, calling.timeout) : left};
  }

  void begin_grpc(std::uint64_t number, Calling& calling) {
    auto& connection = grpc_connections_[calling.server];
    if (!connection)
      connection = std::make_unique<GrpcConnection>(env_, options_.dial, calling.server, options_.connection);
    Request& request = calling.request;
    const Duration left = std::max(calling.until - calling.asked, Duration::zero());
    request.grpc->wait = std::max(request.waits - (calling.timeout - left), Duration(1));
    calling.ticket =
        connection->call(request.method, request_metadata(*request.grpc), request.arguments, left,
                         [this, number](Ending ending) { on_ending(number, std::move(ending)); });
  }

  /// Empty, or who is none of the servers: nobody is asked as the leader for a while.
  void note_leader(const std::string& address) {
    leader_ = std::ranges::count(servers_, address) > 0 ? address : std::string();
    leader_until_ = env_.clock().monotonic() + kLeaderKnown;
  }

  void on_ending(std::uint64_t number, Ending ending) {
    Calling& calling = calls_.at(number);
    if (ending.again != 0 && calling.request.repeats) return go_on(calling, std::move(ending));
    if (calling.request.seeks_leader) {
      seek_leader(ending.leader);
    } else if (!ending.leader.empty()) {
      note_leader(ending.leader);
    }
    const bool probed = ending.answered && calling.request.responder;
    if (probed) *calling.request.responder = calling.server;
    const Code code = ending.reply.status().code();
    const bool lost = !ending.answered && !(calling.request.writes && ending.sent) &&
                      (code == Code::kUnavailable || code == Code::kDeadlineExceeded);
    if (ending.answered) unreachable_until_.erase(calling.server);
    if (lost) unreachable_until_[calling.server] = env_.clock().monotonic() + kUnreachablePeriod;
    const bool retry = probed ? probe_needs_retry(failure_of(ending, false)) : lost || was_not_begun(ending);
    if (ending.reply.ok() || !retry) return finish(number, std::move(ending));
    if (calling.shortcut) {
      note_leader({});
      calling.ticket.reset();
      return begin(number);
    }
    // Somebody else may do better.
    pass_over(calling.server);
    const Duration now = env_.clock().monotonic();
    // The time for which a blocking query was with a server is no time without one.
    if (calling.request.waits > Duration::zero() && !ending.answered && ending.sent &&
        (calling.retries == 0 || !calling.request.retry) && now - calling.asked > kCallBackoff.max) {
      calling.hold_until = now + options_.hold;
      calling.retries = 0;
    }
    const Duration pause = kCallBackoff.jittered(calling.retries++, env_.random());
    if (now + pause >= std::min(calling.hold_until, calling.until)) return finish(number, std::move(ending));
    calling.ticket.reset();
    timer_of(calling).start(pause, [this, number] { begin(number); });
  }

  /// From here on it is as a call that was just made.
  void go_on(Calling& calling, Ending ending) {
    start_clock(calling);
    const std::shared_ptr<Done> done = calling.done;  // it may end the call
    (*done)(std::move(ending));
  }

  void finish(std::uint64_t number, Ending ending) {
    ending.again = 0;
    if (options_.on_failure && !ending.reply.ok() && calls_.at(number).admitted &&
        ending.reply.status().code() != Code::kCancelled)
      options_.on_failure();
    const auto at = calls_.find(number);
    auto ended = calls_.extract(at);
    ended.mapped().stop.reset();
    if (const Calling& calling = ended.mapped(); !calling.token.empty()) {
      const bool ok = ending.reply.ok();
      if (ok ? calling.request.verifies_token : failure_of(ending, false).code() == Code::kUnauthenticated)
        options_.on_verdict(calling.token, ok);
    }
    (*ended.mapped().done)(std::move(ending));
  }

  env::Env& env_;
  Options options_;
  bool over_ = false;
  std::vector<std::string> servers_;  ///< the first is asked
  std::string leader_;                ///< one of them, or empty
  Duration leader_until_{};
  std::map<std::string, Duration> unreachable_until_;  ///< by address
  LargeReplies large_replies_{env_};
  RecentVersions versions_{env_, kMaxRecentReceivedBytes};
  std::multimap<std::string, std::unique_ptr<ServerConnection>> connections_;
  std::map<std::string, std::unique_ptr<GrpcConnection>> grpc_connections_;
  std::unique_ptr<ServerConnection::Ticket> search_;  ///< of move_if_current()
  Duration writes_until_{};
  unsigned writes_ = 0;
  Duration next_search_{};
  std::size_t searches_ = 0;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Calling> calls_;
  SharedWaits waits_{env_, std::bind_front(&Impl::query, this, true)};
  std::optional<SharedWatches> watches_{std::in_place, env_, std::bind_front(&Impl::share, this),
                                        options_.watch_permissions};
};

Client::Client(env::Env& env, Options options)
    : impl_(std::make_shared<Impl>(env, std::move(options))),
      verifiers_(env.make_waiting_workers(kMaxVerifiedSnapshots)) {}

Client::~Client() { impl_->end(); }

void Client::set_servers(std::vector<std::string> addresses) { impl_->set_servers(std::move(addresses)); }

std::string Client::server() const { return impl_->server(); }

const Client::Options& Client::options() const { return impl_->options(); }

template <class T, class Work>
Async<T> Client::on_loop(Work work) {
  return env::on_loop<T>(impl_->env(), std::weak_ptr<const void>(impl_), impl_->stopping,
                         [impl = impl_.get(), work = std::move(work)](
                             typename Async<T>::Callback done) mutable { work(*impl, std::move(done)); });
}

Async<model::Outcome> Client::apply(model::Command command, Call call) {
  return on_loop<model::Outcome>(
      [command = std::move(command), call = std::move(call)](Impl& impl, auto done) mutable {
        impl.apply(command, std::move(call), std::move(done));
      });
}

Async<model::Answer> Client::query(model::Query query, model::Read read) {
  return on_loop<model::Answer>(
      [query = std::move(query), read = std::move(read)](Impl& impl, auto done) mutable {
        impl.share(std::move(query), std::move(read), std::move(done));
      });
}

Async<model::SessionPtr> Client::renew_session(std::string id, Call call) {
  return on_loop<model::SessionPtr>(
      [id = std::move(id), call = std::move(call)](Impl& impl, auto done) mutable {
        impl.renew_session(id, std::move(call), std::move(done));
      });
}

std::unique_ptr<model::WatchHandle> Client::watch(model::Query query, model::Read read, model::Sink& sink) {
  return impl_->watches().watch(std::move(query), std::move(read), sink);
}

Async<std::string> Client::find_server(Consistency consistency, Call call) {
  return on_loop<std::string>([consistency, call = std::move(call)](Impl& impl, auto done) mutable {
    impl.find_server(consistency, std::move(call), std::move(done));
  });
}

Async<std::string> Client::call(std::string method, std::string arguments, Call call) {
  return on_loop<std::string>([method = std::move(method), arguments = std::move(arguments),
                               call = std::move(call)](Impl& impl, auto done) mutable {
    impl.call({.method = std::move(method), .arguments = std::move(arguments), .writes = true}, call,
              [done = std::move(done)](Ending ending) mutable {
                if (!ending.reply.ok()) return done(Impl::failure_of(ending, true));
                done(std::move(ending.reply));
              });
  });
}

}  // namespace discovery::rpc
