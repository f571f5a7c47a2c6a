#include "lib/sdk/backends/driver_stack/driver_backend.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/model/kv/key_page.h"

namespace discovery::backends {
namespace {

constexpr Duration kShortestSessionTtl = std::chrono::seconds(3);
/// A holder gives up at least this long before others may take its locks.
constexpr Duration kShortestLockDelay = std::chrono::seconds(1);

std::string_view feature_of(const model::Query& query) {
  if (std::holds_alternative<model::ExecutePreparedQuery>(query) ||
      std::holds_alternative<model::ListPreparedQueries>(query))
    return "prepared queries";
  if (std::holds_alternative<model::ListKeyVersions>(query) ||
      std::holds_alternative<model::ListHistoryPolicies>(query))
    return "key history";
  if (std::holds_alternative<model::ListProtections>(query)) return "protection thresholds";
  return "reading nodes, checks or datacenters from a catalog";
}

std::string_view feature_of(const model::Command& command) {
  if (std::holds_alternative<model::PreparedQueryCommand>(command)) return "prepared queries";
  if (std::holds_alternative<model::HistoryCommand>(command) ||
      std::holds_alternative<model::RollbackCommand>(command))
    return "key history";
  if (std::holds_alternative<model::ProtectionCommand>(command)) return "protection thresholds";
  return "external services";
}

std::optional<KeyQuery> to_key_query(const model::Query& query) {
  if (const auto* one = std::get_if<model::GetKey>(&query)) return KeyQuery{one->key};
  if (const auto* all = std::get_if<model::ListKeysWithValues>(&query))
    return KeyQuery{all->prefix, true, all->page};
  const auto* names = std::get_if<model::ListKeys>(&query);
  if (names == nullptr) return std::nullopt;
  // With a separator, any number of keys make one name.
  return KeyQuery{
      names->prefix, true, {names->page.after, names->separator.empty() ? names->page.limit : 0}, true};
}

model::Answer make_answer(const Meta& meta, model::Value value) {
  return {meta, std::make_shared<const model::SharedAnswer>(std::move(value))};
}

model::Answer to_key_answer(const model::Query& query, const View<model::KvEntries>& view) {
  model::Value value = *view.value;
  if (const auto* listing = std::get_if<model::ListKeys>(&query)) {
    model::Names names;
    for (const model::KvEntryRef& entry : *view.value) {
      std::string_view name = entry->key();
      const std::size_t at =
          listing->separator.empty() ? name.npos : name.find(listing->separator, listing->prefix.size());
      if (at != name.npos) name = name.substr(0, at + listing->separator.size());
      if (names.empty() || names.back() != name) names.emplace_back(name);
    }
    value = std::move(names);
  }
  model::cut_to_page(query, value);
  return make_answer(view.meta, std::move(value));
}

model::Answer to_services_answer(const View<Instances>& view) {
  std::map<std::string, std::set<std::string>> tags;
  for (const auto& instance : *view.value)
    tags[instance->name].insert(instance->tags.begin(), instance->tags.end());
  model::ServiceTags services;
  for (const auto& [name, own] : tags) services.emplace_back(name, model::Tags(own.begin(), own.end()));
  return make_answer(view.meta, std::move(services));
}

}  // namespace

DriverBackend::DriverBackend(Driver& driver, const FeedContext& context, std::string source, std::string node)
    : driver_(driver),
      source_(std::move(source)),
      node_(std::move(node)),
      instances_(context),
      keys_(context),
      leaders_(context) {}

Status DriverBackend::check(const Call& call) const {
  if (!call.token.empty()) return driver_.unsupported("Call::token");
  return call.datacenter.empty() ? Status() : driver_.unsupported("Call::datacenter");
}

Status DriverBackend::check(const std::string& filter, const Call& call) const {
  return filter.empty() ? check(call) : driver_.unsupported("Read::filter");
}

template <class T>
DriverBackend::Question<T> DriverBackend::refused(const Status& cause) {
  return {"refused\n" + cause.message(), [cause](const Emit<T>&) -> Result<FollowerPtr> { return cause; }};
}

DriverBackend::Question<Instances> DriverBackend::instance_question(const std::string& service,
                                                                    const Lookup& lookup, bool once) const {
  Status status = check(lookup.read.filter, lookup.read.call);
  if (!lookup.near.empty()) status = driver_.unsupported("Lookup::near");
  if (!lookup.peer.empty()) status = driver_.unsupported("Lookup::peer");
  if (lookup.connect) status = driver_.unsupported("Lookup::connect");
  if (service.empty()) status = invalid_argument("the name of the service is required");
  if (!status.ok()) return refused<Instances>(status);
  const Reading reading{once, lookup.read.consistency == Consistency::kStale};
  std::string name = source_ + "\nservice " + base::percent_encode(service) +
                     (lookup.passing_only ? " passing" : "") + (reading.allow_stale ? " stale" : "");
  for (const std::string& tag : lookup.tags) name += " tag=" + base::percent_encode(tag);
  return {std::move(name),
          [this, query = ServiceQuery{service, lookup.passing_only, lookup.tags}, reading](
              Emit<Instances> emit) { return driver_.follow_service(query, reading, std::move(emit)); }};
}

DriverBackend::Question<model::KvEntries> DriverBackend::key_question(const model::Query& query,
                                                                      const model::Read& read,
                                                                      bool once) const {
  const std::optional<KeyQuery> keys = to_key_query(query);
  Status status = keys ? check(read.filter, read.call) : driver_.unsupported(feature_of(query));
  if (keys && !keys->is_prefix && keys->key.empty()) status = invalid_argument("the key must not be empty");
  if (!status.ok()) return refused<model::KvEntries>(status);
  const Reading reading{once, read.consistency == Consistency::kStale};
  return {source_ + (keys->is_prefix ? "\nprefix " : "\nkey ") + base::percent_encode(keys->key) +
              (reading.allow_stale ? " stale" : ""),
          [this, keys, reading](Emit<model::KvEntries> emit) {
            return driver_.follow_keys(*keys, reading, std::move(emit));
          }};
}

void DriverBackend::find_instances(const std::string& service, const Lookup& lookup,
                                   Callback<View<Instances>> done) {
  const Question<Instances> question = instance_question(service, lookup, true);
  instances_.read(question.name, question.follow, std::move(done));
}

std::unique_ptr<model::WatchHandle> DriverBackend::watch_instances(const std::string& service,
                                                                   const Lookup& lookup,
                                                                   api::ViewCallback<Instances> callback) {
  const Question<Instances> question = instance_question(service, lookup, false);
  return instances_.watch(question.name, question.follow, std::move(callback));
}

std::unique_ptr<model::WatchHandle> DriverBackend::watch_leader(
    const std::string& key, const Read& read, api::ViewCallback<std::optional<Leader>> callback) {
  using Seen = std::optional<Leader>;
  const Status status = key.empty() ? invalid_argument("the key of an election must not be empty")
                                    : check(read.filter, read.call);
  Question<Seen> question{source_ + "\nleader " + base::percent_encode(key), [this, key](Emit<Seen> emit) {
                            return driver_.follow_leader(key, std::move(emit));
                          }};
  if (!status.ok()) question = refused<Seen>(status);
  return leaders_.watch(question.name, question.follow, std::move(callback));
}

std::unique_ptr<model::WatchHandle> DriverBackend::watch(model::Query query, model::Read read,
                                                         model::Sink& sink) {
  // No registry can watch a session. Its renewals and its claims notice its end.
  if (std::holds_alternative<model::GetSession>(query)) return std::make_unique<model::WatchHandle>();
  const Question<model::KvEntries> question = key_question(query, read, false);
  return keys_.watch(question.name, question.follow,
                     [query = std::move(query), &sink](const Result<View<model::KvEntries>>& view) {
                       view.ok() ? sink.on_answer(to_key_answer(query, *view)) : sink.on_error(view.status());
                     });
}

Async<model::Answer> DriverBackend::query(model::Query query, model::Read read) {
  return Async<model::Answer>::pending(
      [this, query = std::move(query), read = std::move(read)](Callback<model::Answer> done) {
        start_query(query, read, std::move(done));
      });
}

void DriverBackend::start_query(const model::Query& query, const model::Read& read,
                                Callback<model::Answer> done) {
  if (std::holds_alternative<model::GetLeader>(query)) {
    return driver_.ping([name = driver_.name(), done = std::move(done)](const Result<Unit>& result) mutable {
      result.ok() ? done(make_answer({}, model::Names{name})) : done(result.status());
    });
  }
  if (std::holds_alternative<model::ListServices>(query)) {
    if (Status status = check(read.filter, read.call); !status.ok()) return done(std::move(status));
    const Reading reading{true, read.consistency == Consistency::kStale};
    return instances_.read(
        {}, [&](Emit<Instances> emit) { return driver_.follow_service({}, reading, std::move(emit)); },
        [done = std::move(done)](const Result<View<Instances>>& view) mutable {
          view.ok() ? done(to_services_answer(*view)) : done(view.status());
        });
  }
  keys_.read({}, key_question(query, read, true).follow,
             [query, done = std::move(done)](const Result<View<model::KvEntries>>& view) mutable {
               view.ok() ? done(to_key_answer(query, *view)) : done(view.status());
             });
}

Async<model::Outcome> DriverBackend::apply(model::Command command, Call call) {
  return Async<model::Outcome>::pending(
      [this, command = std::move(command), call = std::move(call)](Callback<model::Outcome> done) mutable {
        start_command(std::move(command), call, std::move(done));
      });
}

void DriverBackend::start_command(model::Command command, const Call& call, Callback<model::Outcome> done) {
  if (Status status = check(call); !status.ok()) return done(std::move(status));
  if (const auto* session = std::get_if<model::SessionCommand>(&command))
    return start_session_command(*session, call, std::move(done));
  std::vector<model::KvOperation> operations;
  if (auto* one = std::get_if<model::KvOperation>(&command)) {
    operations.push_back(std::move(*one));
  } else if (auto* txn = std::get_if<model::TxnCommand>(&command)) {
    for (model::TxnOperation& each : txn->operations)
      operations.push_back(std::move(std::get<model::KvOperation>(each)));
  } else {
    return done(driver_.unsupported(feature_of(command)));
  }
  for (const model::KvOperation& operation : operations) {
    if (Status status = model::validate(operation); !status.ok()) return done(std::move(status));
  }
  driver_.commit(std::move(operations), call, std::move(done));
}

void DriverBackend::start_session_command(const model::SessionCommand& command, const Call& call,
                                          Callback<model::Outcome> done) {
  const model::Session& session = command.session;
  if (command.verb == model::SessionVerb::kDestroy) {
    return driver_.close_session(session.id.str(),
                                 [done = std::move(done)](const Result<Unit>& closed) mutable {
                                   closed.ok() ? done(model::Outcome{}) : done(closed.status());
                                 });
  }
  const Duration ttl = model::ttl_of(session);
  if (session.node.view() != node_) return done(driver_.unsupported("SessionSpec::node"));
  if (ttl < kShortestSessionTtl || ttl > model::kMaxSessionTtl) {
    return done(invalid_argument("SessionSpec::ttl must be from " +
                                 base::format_go_duration(kShortestSessionTtl) + " to " +
                                 base::format_go_duration(model::kMaxSessionTtl)));
  }
  const Duration delay = std::clamp(session.lock_delay, kShortestLockDelay, model::kMaxLockDelay);
  driver_.open_session({session.name.str(), ttl, std::chrono::ceil<std::chrono::seconds>(ttl + delay),
                        session.behavior == model::kDeleteKeys},
                       call, [done = std::move(done)](const Result<std::string>& id) mutable {
                         id.ok() ? done(model::Outcome{.id = *id}) : done(id.status());
                       });
}

Async<model::SessionPtr> DriverBackend::renew_session(std::string id, Call call) {
  return Async<model::SessionPtr>::pending(
      [this, id = std::move(id), call = std::move(call)](Callback<model::SessionPtr> done) {
        driver_.renew_session(id, call, [id, done = std::move(done)](const Result<Unit>& renewed) mutable {
          if (!renewed.ok()) return done(renewed.status());
          auto session = std::make_shared<model::Session>();
          session->id = id;
          done(model::SessionPtr(std::move(session)));
        });
      });
}

}  // namespace discovery::backends
