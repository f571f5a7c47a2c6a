#include "lib/cluster/rpc/service.h"

#include <algorithm>
#include <chrono>
#include <new>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/audit/audited_backend.h"
#include "lib/cluster/rpc/audited_calls.h"
#include "lib/cluster/rpc/methods.h"
#include "lib/cluster/rpc/reply_encoder.h"
#include "lib/cluster/rpc/server_methods.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::rpc {
namespace {

/// What may come ahead of its turn; then the caller has to wait.
constexpr std::size_t kMostAhead = std::size_t{64} << 10;
/// Each stream has at most one piece in the making.
constexpr std::size_t kMaxWriters = std::size_t{1} << 20;
/// A reply that holds more memory is refused if it would fill over half of Options::max_outgoing_bytes.
constexpr std::size_t kMaxHeldUnchecked = std::size_t{16} << 20;
constexpr std::size_t kMaxRecentSentBytes = std::size_t{16} << 20;

/// Longer than that of callers, whose own pings then do for both.
constexpr Duration kPingInterval = std::chrono::seconds(45);

/// A query is asked again only if it has waited so long. What changes more often goes at its caller's pace.
constexpr Duration kCalm = std::chrono::milliseconds(100);
/// And only if its arguments, which are kept meanwhile and count in no ledger, are no longer than this.
constexpr std::size_t kMostRepeated = 4096;

constexpr char kNoReply = '\x80';  // an empty map

/// A stream of which a method cannot be found, or its arguments not be read, is closed behind the answer.
enum class Then : bool { kGoOn, kClose };

Status unknown_method(std::string_view name) {
  const std::string_view service = name.substr(0, std::min(name.find('.'), name.size()) + 1);
  const bool known = knows_service(service);
  return {Code::kNotFound,
          std::string(known ? "rpc: can't find method " : "rpc: can't find service ") + std::string(name)};
}

/// Namespace and Partition are expected fields only if they cover the default. Adds others as "Namespace=a".
void add_scopes(std::string_view arguments, std::vector<std::string>& skipped) {
  const auto is_scope = [](std::string_view name) { return name == "Namespace" || name == "Partition"; };
  if (std::none_of(skipped.begin(), skipped.end(), is_scope)) return;
  constexpr std::size_t kMaxSkipped = 128;
  codec::MsgpackReader reader(arguments, kMostElements);
  (void)reader.each_member([&](std::string_view name) {
    if (!is_scope(name)) return reader.skip();
    std::string_view value;
    if (!reader.read(value)) return false;
    if (!value.empty() && value != "default" && value != "*")
      skipped.push_back(std::string(name) + "=" + std::string(value.substr(0, UnknownFields::kMaxNameBytes)));
    return skipped.size() < kMaxSkipped;
  });
}

/// Many arguments are parsed as log entries, whose errors are worded for a damaged log.
Status bad_arguments(const Status& failure) {
  constexpr std::string_view kLogPrefix = "damaged log entry: ";
  std::string why = failure.message();
  if (why.starts_with(kLogPrefix)) why.replace(0, kLogPrefix.size(), "invalid RPC request: ");
  if (why.find("a list is too long") != std::string::npos)
    why += " (an RPC request is limited to " + std::to_string(kMostElements) + " elements per list)";
  return {failure.code(), why};
}

/// The arguments of Session.Renew.
struct Renewal {
  std::string session;
  std::string token;
  std::string datacenter;
};
template <class Archive, codec::Described<Renewal> R>
void describe(Archive& archive, R& renewal) {
  archive.field("Datacenter", renewal.datacenter);
  archive.field("SessionID", renewal.session);
  archive.field("Token", renewal.token);
}

}  // namespace

/// One stream of calls.
class Service::Caller : public std::enable_shared_from_this<Caller> {
 public:
  Caller(Service& service, std::uint64_t number, std::unique_ptr<env::Stream> stream)
      : service_(service),
        number_(number),
        reader_(service.options_.max_request_bytes),
        stream_(std::move(stream)) {}

  void read() {
    stream_->read_some(reader_.room(), [this](const Result<std::size_t>& size) {
      const auto self = shared_from_this();
      if (!size.ok() || *size == 0) return end();
      reader_.filled(*size);
      if (!busy_) begin_next();
      if (ended_) return;
      waits_ = busy_ && reader_.size() > kMostAhead;
      if (!count_incoming()) return end();
      if (!waits_) read();
    });
  }

  /// The other side is gone, or is to go: nothing is waited for any more.
  void end() {
    if (std::exchange(ended_, true)) return;
    stop_.request_stop();
    release(service_.incoming_, incoming_);
    release(service_.outgoing_, outgoing_);
    drop_encoder();
    service_.callers_.erase(number_);
  }

 private:
  /// `method` is a name from the tables.
  audit::Origin origin(std::string_view method) const {
    return {service_.options_.audit, "rpc", stream_->remote().address, method};
  }
  audit::AuditedBackend backend(std::string_view method) const { return {service_.backend_, origin(method)}; }

  /// Cancels a read or renewal when the stream ends. Its caller repeats it elsewhere, so a copy that this
  /// server kept forwarding would double the load with each change of leader.
  std::stop_token stop_token() {
    if (!stop_.stop_possible()) stop_ = std::stop_source();
    return stop_.get_token();
  }

  void present(const std::string& token) {
    has_share_ = service_.options_.present_token && service_.options_.present_token(stream_->remote(), token);
  }

  /// This stream's part of the Buffers.
  struct Holding {
    explicit Holding(Caller* caller) : link(caller) {}
    base::ListLink<Caller> link;
    std::size_t bytes = 0;
  };

  static void release(Buffers& all, Holding& own) {
    all.ledger.remove(std::exchange(own.bytes, 0));
    own.link.unlink();
  }

  /// Ends the streams with older buffers until `bytes` fit. False if that is not enough.
  bool resize(Buffers& all, Holding& own, std::size_t bytes) {
    if (bytes == 0) {
      release(all, own);
      return true;
    }
    if (!own.link.linked()) all.holders.push_back(own.link);
    all.ledger.remove(std::exchange(own.bytes, bytes));
    for (bool fits = all.ledger.add(bytes); !fits && !ended_; fits = all.ledger.add(0)) {
      if (all.holders.front() == this) return false;
      all.holders.front()->shared_from_this()->end();
    }
    return !ended_;
  }

  /// A stream that is not being read may also fill its window.
  bool count_incoming() {
    return resize(service_.incoming_, incoming_, reader_.size() + (waits_ ? Yamux::kWindow : 0));
  }

  void begin_next() {
    if (closing_) return;
    Result<std::optional<std::string>> message = reader_.next();
    if (!message.ok()) return end();
    if (!*message) return;
    message_ = **std::move(message);
    std::string_view arguments = message_;
    head_ = {};
    has_share_ = false;
    again_ = 0;
    if (!take(arguments, head_).ok()) return end();
    busy_ = true;
    dispatch(arguments);
  }

  void dispatch(std::string_view arguments) {
    if (service_.draining_) return fail({Code::kUnavailable, "No cluster leader"});
    const raft::ClusterClaim own{service_.options_.cluster ? service_.options_.cluster() : 0};
    if (own.conflicts_with({head_.cluster})) {
      return fail({Code::kUnavailable, "No cluster leader: the server belongs to cluster " +
                                           raft::format_cluster_id(own.id) + ", not to cluster " +
                                           raft::format_cluster_id(head_.cluster)});
    }
    if (const QueryMethod* method = find_query_method(head_.method)) return ask(*method, arguments);
    if (const ChangeMethod* method = find_change_method(head_.method)) return change(*method, arguments);
    if (head_.method == "Session.Renew") return renew_session(arguments);
    const ServerMethod* method = find_server_method(head_.method);
    if (method == nullptr) {
      service_.unknown_fields_.note("", std::vector{std::string(head_.method)});
      return fail(unknown_method(head_.method), Then::kClose);
    }
    std::vector<std::string> skipped;
    AuditedCalls server(service_.server_, origin(method->name),
                        [this](const std::string& token) { present(token); });
    method->serve(server, {arguments, &skipped}, [weak = weak_from_this()](Result<std::string> reply) {
      const auto self = weak.lock();
      if (!self || self->ended_) return;
      reply.ok() ? self->answer({}, *std::move(reply)) : self->fail(reply.status());
    });
    service_.unknown_fields_.note(method->name, skipped);
  }

  void ask(const QueryMethod& method, std::string_view arguments) {
    std::vector<std::string> skipped;
    Result<Question> question = method.read_arguments({arguments, &skipped});
    add_scopes(arguments, skipped);
    service_.unknown_fields_.note(method.name, skipped);
    if (!question.ok()) return fail(bad_arguments(question.status()), Then::kClose);
    if (head_.list && has_versions(method)) {
      if (!edits_) edits_ = std::make_unique<EditSender>(service_.env_, service_.versions_, *head_.list);
      edits_->narrow(question->query);
    }
    model::Read& read = question->read;
    read.wait = std::min(read.wait, service_.options_.max_wait);
    Showing showing = std::move(question->showing);
    showing.draw = service_.env_.random().next();
    showing.datacenter = read.call.datacenter.empty() ? service_.options_.datacenter : read.call.datacenter;
    showing.default_allow = service_.options_.default_allow;
    if (auto* topology = std::get_if<model::GetTopology>(&question->query)) {
      topology->datacenter = showing.datacenter;
      topology->default_allow = showing.default_allow;
    }
    if (auto* upstreams = std::get_if<model::ListUpstreams>(&question->query))
      upstreams->default_allow = showing.default_allow;
    read.call.stop = stop_token();
    if (read.min_index > 0 && again_ != 0) read.min_index = again_;
    if (head_.repeats && read.min_index > 0 && arguments.size() <= kMostRepeated) {
      if (again_ == 0) arguments_ = arguments;
      again_ = read.min_index;
      asked_ = service_.env_.clock().monotonic();
    }
    std::string().swap(message_);
    present(read.call.token);
    const bool has_token = !acl::is_anonymous(read.call.token);
    backend(method.name)
        .query(std::move(question->query), std::move(read))
        .then([weak = weak_from_this(), method = &method, has_token,
               showing = std::move(showing)](const Result<model::Answer>& answered) {
          const auto self = weak.lock();
          if (!self || self->ended_) return;
          if (!answered.ok()) return self->fail(answered.status());
          if (!method->missing.empty() && model::value_rows(answered->value()) == 0)
            return self->fail({Code::kNotFound, std::string(method->missing)});
          // Strangers are not told that there is more, and Consul's agents pass on what they are told.
          self->show(*method, *answered, showing, /*reports_filtering=*/has_token);
        });
  }

  void show(const QueryMethod& method, model::Answer answered, const Showing& showing,
            bool reports_filtering) {
    const Index index = answered.meta.index;
    const bool goes_on = again_ != 0 && index > again_ && service_.env_.clock().monotonic() - asked_ >= kCalm;
    ResponseHead head{.again = goes_on ? index : 0};
    if (edits_) head.list = edits_->shorten(answered);
    if (is_large_reply(*answered.shared)) {
      const auto write = [method = &method, showing](std::string& out, const model::Answer& shown) {
        method->write_reply(out, shown, showing);
      };
      return answer_large(std::move(head),
                          {std::move(answered), write, method.list, method.summarises, reports_filtering});
    }
    if (!reports_filtering && answered.shared->filtered())
      answered.shared = std::make_shared<const model::SharedAnswer>(answered.value());
    std::string reply;
    method.write_reply(reply, answered, showing);
    answer(std::move(head), std::move(reply));
  }

  void change(const ChangeMethod& method, std::string_view arguments) {
    std::vector<std::string> skipped;
    Result<Change> wanted = method.read_arguments({arguments, &skipped});
    add_scopes(arguments, skipped);
    service_.unknown_fields_.note(method.name, skipped);
    if (!wanted.ok()) return fail(bad_arguments(wanted.status()), Then::kClose);
    std::string().swap(message_);
    present(wanted->call.token);
    const Losing losing = losing_of(wanted->command);
    backend(method.name)
        .apply(std::move(wanted->command), std::move(wanted->call))
        .then([weak = weak_from_this(), method = &method, losing](const Result<model::Outcome>& outcome) {
          const auto self = weak.lock();
          if (!self || self->ended_) return;
          if (!outcome.ok()) {
            const Status& failure = outcome.status();
            const bool refused = failure.code() == Code::kFailedPrecondition && !method->refusal.empty();
            if (!refused) return self->fail(failure);
            return self->fail({failure.code(), std::string(method->refusal) + failure.message()});
          }
          self->show(*method, *outcome, losing);
        });
  }

  void show(const ChangeMethod& method, const model::Outcome& outcome, Losing losing) {
    if (outcome.details && is_large_reply(*outcome.details)) {
      const auto write = [method = &method, outcome, losing](std::string& out, const model::Answer&) {
        method->write_reply(out, outcome, losing);
      };
      return answer_large({.index = outcome.index}, {{{}, outcome.details}, write, method.list},
                          /*wrote=*/true);
    }
    std::string reply;
    method.write_reply(reply, outcome, losing);
    answer({.index = outcome.index}, std::move(reply));
  }

  /// The head is sent with the first piece, so that a refusal can take its place.
  void answer_large(ResponseHead head, ReplyEncoder::Source source, bool wrote = false) {
    // Consul's agents have no limit, and ours before 0.3 do not state theirs.
    source.max_list_bytes = head_.max_reply_bytes > 0 ? head_.max_reply_bytes
                            : head_.wants_details     ? kMaxWholeReplyBytes
                                                      : 0;
    encoder_ = std::make_shared<ReplyEncoder>(std::move(source));
    encode([this, head = std::move(head), wrote](Result<std::string> piece) mutable {
      const Status refusal = piece.ok() ? hold(encoder_->held_bytes()) : piece.status();
      if (refusal.ok()) return answer(std::move(head), *std::move(piece));
      drop_encoder();
      if (!wrote) return fail(refusal);
      fail({Code::kUnknownOutcome, "the write was committed, but " + refusal.message()});
    });
  }

  /// `next` is not called once the stream has ended.
  void encode(UniqueFunction<void(Result<std::string>)> next) {
    struct Job {
      Result<std::string> piece;
      UniqueFunction<void(Result<std::string>)> next;
    };
    const auto job = std::make_shared<Job>(Job{std::string(), std::move(next)});
    const Status begun =
        service_.workers_->run([&piece = job->piece, encoder = encoder_] { piece = encoder->next(); },
                               [job, weak = weak_from_this()] {
                                 const auto self = weak.lock();
                                 if (self && !self->ended_) job->next(std::move(job->piece));
                               });
    if (!begun.ok()) job->next(begun);
  }

  /// Whether `bytes` more fit in `limit`. Unread replies without a share give way to one that has it.
  bool make_room(std::size_t bytes, std::size_t limit) {
    Buffers& all = service_.outgoing_;
    std::size_t total = all.ledger.bytes() + bytes;
    std::vector<std::shared_ptr<Caller>> displaced;
    for (Caller* other = all.holders.front(); has_share_ && other != nullptr && total > limit;
         other = all.holders.next(other->outgoing_.link)) {
      if (other->has_share_) continue;
      total -= other->held_ + other->outgoing_.bytes;
      displaced.push_back(other->shared_from_this());
    }
    if (total > limit) return false;
    for (const auto& other : displaced) other->end();
    return true;
  }

  /// Counts the memory that a large reply holds until its last piece.
  Status hold(std::size_t bytes) {
    const std::size_t limit = service_.options_.max_outgoing_bytes / 2;
    if (bytes > kMaxHeldUnchecked && !make_room(bytes, limit)) {
      return {Code::kResourceExhausted, "the large RPC responses in progress exceed the server's limit of " +
                                            std::to_string(limit >> 20) + " MiB: try again later"};
    }
    held_ = bytes;
    (void)service_.outgoing_.ledger.add(held_);  // send() checks the sum
    return {};
  }

  /// A worker frees what an unfinished reply holds.
  void drop_encoder() {
    service_.outgoing_.ledger.remove(std::exchange(held_, 0));
    if (encoder_) service_.workers_->discard(std::move(encoder_));
  }

  void renew_session(std::string_view arguments) {
    Renewal renewal;
    std::vector<std::string> skipped;
    if (Status status = read_into(renewal, {arguments, &skipped}); !status.ok())
      return fail(status, Then::kClose);
    service_.unknown_fields_.note("Session.Renew", skipped);
    present(renewal.token);
    Call call;
    call.token = std::move(renewal.token);
    call.datacenter = std::move(renewal.datacenter);
    call.stop = stop_token();
    backend("Session.Renew")
        .renew_session(std::move(renewal.session), std::move(call))
        .then([weak = weak_from_this()](Result<model::SessionPtr> session) {
          const auto self = weak.lock();
          if (!self || self->ended_) return;
          // Who is not there is no failure, but an empty list.
          model::Sessions found;
          if (session.ok()) {
            found.push_back(*std::move(session));
          } else if (session.status().code() != Code::kNotFound) {
            return self->fail(session.status());
          }
          const Index index = found.empty() ? 1 : found.front()->index.modify;
          const model::Answer answered{Meta{.index = index, .known_leader = true},
                                       std::make_shared<const model::SharedAnswer>(std::move(found))};
          std::string reply;
          find_query_method("Session.Get")->write_reply(reply, answered, {});
          self->answer({}, std::move(reply));
        });
  }

  void fail(const Status& failure, Then then = Then::kGoOn) {
    ResponseHead head{.error = failure.message(), .code = failure.code()};
    if (head.error.empty()) head.error = to_string(failure.code());
    answer(std::move(head), std::string(1, kNoReply), then);
  }

  void answer(ResponseHead head, std::string reply, Then then = Then::kGoOn) {
    again_ = head.again;
    if (again_ == 0) {
      std::string().swap(arguments_);
      edits_.reset();
    }
    head.method = again_ == 0 ? std::move(head_.method) : head_.method;
    head.number = head_.number;
    if (head_.wants_leader) head.leader = service_.leader();
    if (!head_.wants_details) {
      head.code = Code::kOk;
      head.index = 0;
    }
    message_.clear();
    append(message_, head);
    send(std::move(reply), then);
  }

  /// Sends `message_` and a reply, or a piece of one.
  void send(std::string reply, Then then) try {
    reply_ = std::move(reply);
    if (!resize(service_.outgoing_, outgoing_, reply_.size())) return end();
    const std::string_view pieces[] = {message_, reply_};
    stream_->write(pieces, [this, then](const Status& status) {
      const auto self = shared_from_this();
      if (!status.ok()) return end();
      release(service_.outgoing_, outgoing_);
      std::string().swap(message_);
      std::string().swap(reply_);
      if (encoder_ && !encoder_->done()) {
        return encode(
            [this](Result<std::string> piece) { piece.ok() ? send(*std::move(piece), Then::kGoOn) : end(); });
      }
      encoder_.reset();
      service_.outgoing_.ledger.remove(std::exchange(held_, 0));
      if (again_ != 0) return dispatch(arguments_);
      busy_ = false;
      if (then == Then::kClose) {
        closing_ = true;
        return stream_->shutdown_send();
      }
      begin_next();
      if (ended_) return;
      const bool resumes = waits_ && !(busy_ && reader_.size() > kMostAhead);
      if (resumes) waits_ = false;
      if (!count_incoming()) return end();
      if (resumes) read();
    });
  } catch (const std::bad_alloc&) {  // a multiplexed stream copies what it sends
    end();
  }

  Service& service_;
  const std::uint64_t number_;
  MessageReader reader_;
  RequestHead head_;
  std::string message_;  ///< the call, then the head of its answer
  std::string reply_;
  std::shared_ptr<ReplyEncoder> encoder_;  ///< of a large reply in progress
  std::unique_ptr<EditSender> edits_;
  /// \name Of a query that repeats
  /// @{
  std::string arguments_;
  Index again_ = 0;  ///< the index that it waits beyond
  Duration asked_{};
  /// @}
  Holding incoming_{this}, outgoing_{this};
  std::size_t held_ = 0;
  std::stop_source stop_{std::nostopstate};
  bool busy_ = false;       ///< a call is under way
  bool waits_ = false;      ///< nothing is read until it is done
  bool closing_ = false;    ///< nothing more is answered
  bool has_share_ = false;  ///< the current call has a valid token
  bool ended_ = false;
  const std::unique_ptr<env::Stream> stream_;
};

Service::Service(env::Env& env, model::Backend& backend, ServerCalls& server, Options options)
    : env_(env),
      backend_(backend),
      server_(server),
      options_(std::move(options)),
      unread_(std::make_shared<Ledger>(options_.max_incoming_bytes)),
      incoming_(options_.max_incoming_bytes),
      outgoing_(options_.max_outgoing_bytes),
      unknown_fields_(env, options_.count_unknown_field),
      versions_(env, kMaxRecentSentBytes),
      workers_(env.make_workers(kMaxWriters)) {}

Service::~Service() {
  connections_.clear();
  const auto callers = std::exchange(callers_, {});
  for (const auto& [number, caller] : callers) caller->end();
}

std::string Service::leader() {
  std::string address;
  Async<model::Answer> known = backend_.query(model::GetLeader{}, {});
  if (!known.ready()) return address;
  known.then([&](const Result<model::Answer>& answer) {
    if (answer.ok()) address = std::get<model::Names>(answer->value()).front();
  });
  return address;
}

void Service::accept(std::unique_ptr<env::Stream> stream) {
  const std::uint64_t number = ++last_number_;
  const auto caller = std::make_shared<Caller>(*this, number, std::move(stream));
  callers_.emplace(number, caller);
  caller->read();
}

void Service::accept_multiplexed(std::unique_ptr<env::Stream> connection) {
  const std::uint64_t number = ++last_number_;
  const Mux::Options options{.side = Yamux::Side::kListener,
                             .max_streams = options_.max_streams,
                             .unread = unread_,
                             .ping_interval = kPingInterval};
  connections_.emplace(number, std::make_unique<Mux>(
                                   env_, std::move(connection), options,
                                   [this](std::unique_ptr<env::Stream> stream) { accept(std::move(stream)); },
                                   [this, number](const Status&) { connections_.erase(number); }));
}

}  // namespace discovery::rpc
