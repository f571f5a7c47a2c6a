#include "lib/frontend/http/live/topics.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/live/mesh_topics.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/model/acl/acl.h"
#include "lib/model/agent/flapping.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::http::live {
namespace {

/// Of tags and of metadata so many distinct ones stand in the row of a list.
constexpr std::size_t kMaxWords = 64;
/// Of outputs in lists so many bytes.
constexpr std::size_t kMaxOutput = 240;

std::int64_t unix_ms(model::Chronicle::Time time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

bool is_maintenance(const model::HealthCheck& check) {
  const std::string_view id = check.check_id;
  return id == "_node_maintenance" || id.starts_with("_service_maintenance:");
}

/// How well something is, from best to worst.
enum class Condition : std::uint8_t { kPassing, kWarning, kCritical, kMaintenance };
constexpr std::size_t kConditions = 4;
constexpr std::string_view kConditionNames[kConditions] = {"passing", "warning", "critical", "maintenance"};

Condition condition_of(const model::HealthCheck& check) {
  if (check.status == model::kPassing) return Condition::kPassing;
  if (is_maintenance(check)) return Condition::kMaintenance;
  return check.status == model::kWarning ? Condition::kWarning : Condition::kCritical;
}

/// When a check stops flapping, in Unix milliseconds. May be in the past, or 0.
std::int64_t flapping_until_ms(const Source& source, const model::HealthCheck& check) {
  if (source.chronicle == nullptr) return 0;
  const auto until = model::flapping_until(source.chronicle->changes(check.node, check.check_id));
  return until ? unix_ms(*until) : 0;
}

/// How many are in which condition, and since when the worst of them.
struct Tally {
  std::size_t counts[kConditions] = {};
  std::int64_t since = 0;  ///< of the first trouble that lasts; 0: there is none, or it is not known
  std::int64_t flapping_until = 0;

  void note_flapping(const Source& source, const model::HealthCheck& check) {
    flapping_until = std::max(flapping_until, flapping_until_ms(source, check));
  }
  void note_trouble(const Source& source, const model::HealthCheck& check) {
    if (source.chronicle == nullptr) return;
    const auto at = source.chronicle->changed_at(check.node, check.check_id);
    if (!at) return;
    const std::int64_t ms = unix_ms(*at);
    if (since == 0 || ms < since) since = ms;
  }
  void write(codec::JsonWriter& writer) const {
    for (std::size_t at = 0; at < kConditions; ++at) {
      if (counts[at] > 0) writer.field(kConditionNames[at], std::uint64_t{counts[at]});
    }
    if (since > 0) writer.field("since", since);
    if (flapping_until > 0) writer.field("flapping_until", flapping_until);
  }
};

using Words = std::set<std::string>;

void add_meta(Words& words, const model::Labels& labels) {
  for (const auto& [key, value] : labels) {
    if (words.size() >= kMaxWords) return;
    words.insert(std::string(key) + "=" + std::string(value));
  }
}

void write_words(codec::JsonWriter& writer, std::string_view name, const Words& words) {
  if (words.empty()) return;
  writer.key(name);
  writer.begin_array();
  for (const std::string& word : words) {
    writer.element();
    writer.string(word);
  }
  writer.end_array();
}

std::string_view beginning(std::string_view text, std::size_t size) { return text.substr(0, size); }

/// Since when each of these checks is as it is, and until when it counts as flapping.
void write_since(codec::JsonWriter& writer, const Source& source,
                 const std::vector<model::CheckPtr>& checks) {
  writer.key("Since");
  writer.begin_object();
  for (const model::CheckPtr& check : checks) {
    const auto at = source.chronicle == nullptr ? std::nullopt
                                                : source.chronicle->changed_at(check->node, check->check_id);
    if (!at) continue;
    writer.key(check->check_id);
    writer.integer(unix_ms(*at));
  }
  writer.end_object();
  writer.key("FlappingUntil");
  writer.begin_object();
  for (const model::CheckPtr& check : checks) {
    const std::int64_t until = flapping_until_ms(source, *check);
    if (until == 0) continue;
    writer.key(check->check_id);
    writer.integer(until);
  }
  writer.end_object();
}

/// \name All services, one row for each name
/// @{
struct ServiceRow {
  Stamp stamp;
  std::vector<const model::CheckServiceNode*> instances;
};

void write_service(codec::JsonWriter& writer, const Source& source, const ServiceRow& row) {
  Tally tally;
  Words tags;
  Words meta;
  Words failing_nodes;
  for (const model::CheckServiceNode* instance : row.instances) {
    Condition worst = Condition::kPassing;
    for (const model::CheckPtr& check : instance->checks) {
      const Condition condition = condition_of(*check);
      worst = std::max(worst, condition);
      tally.note_flapping(source, *check);
      if (condition == Condition::kPassing) continue;
      tally.note_trouble(source, *check);
      if (check->service_id.empty() && failing_nodes.size() < kMaxWords)
        failing_nodes.insert(std::string(check->node));
    }
    ++tally.counts[static_cast<std::size_t>(worst)];
    for (const model::Text& tag : instance->service->tags) {
      if (tags.size() < kMaxWords) tags.insert(std::string(tag));
    }
    add_meta(meta, instance->service->meta);
  }
  writer.begin_object();
  writer.field("kind", row.instances.front()->service->kind, {.omit_empty = true});
  if (const auto& proxy = row.instances.front()->service->proxy)
    writer.field("proxy_for", proxy->destination_service_name, {.omit_empty = true});
  tally.write(writer);
  write_words(writer, "failing_nodes", failing_nodes);
  write_words(writer, "tags", tags);
  write_words(writer, "meta", meta);
  writer.end_object();
}

void fill_services(Table& table, const Source& source) {
  const auto* instances = std::get_if<model::CheckServiceNodes>(&source.value);
  if (instances == nullptr) return;
  absl::flat_hash_map<std::string_view, ServiceRow> services;
  for (const model::CheckServiceNode& instance : *instances) {
    ServiceRow& row = services[instance.service->name.view()];
    row.stamp.add(instance.node->index.modify).add(instance.service->index.modify);
    for (const model::CheckPtr& check : instance.checks) row.stamp.add(check->index.modify);
    row.instances.push_back(&instance);
  }
  for (const auto& [name, row] : services) {
    std::string* json = table.row(name, row.stamp.value());
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    write_service(writer, source, row);
  }
}
/// @}

/// \name All nodes, one row each
/// @{
void write_node(codec::JsonWriter& writer, const Source& source, const model::NodeDetail& row) {
  Tally tally;
  Condition own = Condition::kPassing;
  for (const model::CheckPtr& check : row.checks) {
    const Condition condition = condition_of(*check);
    ++tally.counts[static_cast<std::size_t>(condition)];
    if (!check->service_id.empty()) continue;
    own = std::max(own, condition);
    tally.note_flapping(source, *check);
    if (condition != Condition::kPassing) tally.note_trouble(source, *check);
  }
  Words meta;
  add_meta(meta, row.node->meta);
  writer.begin_object();
  writer.field("address", row.node->address);
  writer.field("own", kConditionNames[static_cast<std::size_t>(own)]);
  writer.field("services", std::uint64_t{row.services.size()});
  tally.write(writer);
  write_words(writer, "meta", meta);
  writer.end_object();
}

std::uint64_t stamp_of(const model::NodeDetail& row) {
  Stamp stamp;
  stamp.add(row.node->index.modify);
  for (const model::ServicePtr& service : row.services) stamp.add(service->index.modify);
  stamp.add(row.services.size());
  for (const model::CheckPtr& check : row.checks) stamp.add(check->index.modify);
  return stamp.value();
}

void fill_nodes(Table& table, const Source& source) {
  const auto* nodes = std::get_if<model::NodeDetails>(&source.value);
  if (nodes == nullptr) return;
  for (const model::NodeDetail& row : *nodes) {
    std::string* json = table.row(row.node->name, stamp_of(row));
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    write_node(writer, source, row);
  }
}
/// @}

/// The instances of a service, in the words of the API.
void fill_service(Table& table, const Source& source) {
  const auto* instances = std::get_if<model::CheckServiceNodes>(&source.value);
  if (instances == nullptr) return;
  for (const model::CheckServiceNode& row : *instances) {
    Stamp stamp;
    stamp.add(row.node->index.modify).add(row.service->index.modify).add(row.is_protected ? 1 : 0);
    for (const model::CheckPtr& check : row.checks) stamp.add(check->index.modify);
    std::string* json = table.row(row.node->name + "/" + row.service->id, stamp.value());
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Node", row.node);
    writer.field("Service", row.service);
    writer.field("Protected", row.is_protected, {.omit_empty = true});
    writer.field("Checks", row.checks);
    write_since(writer, source, row.checks);
    writer.end_object();
  }
}

/// One node with all that is on it: one row, or none.
void fill_node(Table& table, const Source& source) {
  const auto* nodes = std::get_if<model::NodeDetails>(&source.value);
  if (nodes == nullptr) return;
  for (const model::NodeDetail& row : *nodes) {
    std::string* json = table.row("node", stamp_of(row));
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Node", row.node);
    writer.field("Services", row.services);
    writer.field("Checks", row.checks);
    write_since(writer, source, row.checks);
    writer.end_object();
  }
}

/// The checks in a state: what is wrong now.
void fill_checks(Table& table, const Source& source) {
  const auto* checks = std::get_if<model::Checks>(&source.value);
  if (checks == nullptr) return;
  for (const model::CheckPtr& check : *checks) {
    std::string* json = table.row(check->node + "/" + check->check_id, check->index.modify);
    if (json == nullptr) continue;
    Tally tally;
    tally.note_trouble(source, *check);
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("node", check->node);
    writer.field("id", check->check_id);
    writer.field("name", check->name);
    writer.field("service", check->service_name, {.omit_empty = true});
    writer.field("instance", check->service_id, {.omit_empty = true});
    writer.field("condition", kConditionNames[static_cast<std::size_t>(condition_of(*check))]);
    writer.field("output", beginning(check->output.empty() ? check->notes : check->output, kMaxOutput));
    if (tally.since > 0) writer.field("since", tally.since);
    writer.end_object();
  }
}

/// The argument of a check: its node and its id, with a line break between them.
std::pair<std::string_view, std::string_view> split_check(std::string_view argument) {
  const std::size_t at = std::min(argument.find('\n'), argument.size());
  return {argument.substr(0, at), argument.substr(std::min(at + 1, argument.size()))};
}

/// One check with its latest changes.
void fill_check(Table& table, const Source& source) {
  const auto* checks = std::get_if<model::Checks>(&source.value);
  if (checks == nullptr) return;
  const std::string_view id = split_check(source.scope.argument).second;
  for (const model::CheckPtr& check : *checks) {
    if (check->check_id != id) continue;
    std::string* json = table.row("check", check->index.modify);
    if (json == nullptr) return;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Check", check);
    writer.field("FlappingUntil", flapping_until_ms(source, *check), {.omit_empty = true});
    writer.key("Changes");
    writer.begin_array();
    if (source.chronicle != nullptr) {
      for (const auto& change : source.chronicle->changes(check->node, check->check_id)) {
        writer.element();
        writer.begin_object();
        writer.field("at", unix_ms(change.at));
        writer.field("from", change.from);
        writer.field("to", change.to);
        writer.field("output", change.output);
        writer.end_object();
      }
    }
    writer.end_array();
    writer.end_object();
  }
}

/// What lies below a prefix, down to the next slash.
void fill_keys(Table& table, const Source& source) {
  const auto* names = std::get_if<model::Names>(&source.value);
  if (names == nullptr) return;
  for (const std::string& name : *names) {
    if (std::string* json = table.row(name, 1)) *json = "1";
  }
}

void write_key(std::string& json, const model::KvEntry& entry, std::string_view value) {
  codec::JsonWriter writer(json);
  v1::write_entry(writer, entry, value);
}

void fill_key(Table& table, const Source& source) {
  const auto* entries = std::get_if<model::KvEntries>(&source.value);
  if (entries == nullptr) return;
  for (const model::KvEntryRef& entry : *entries) {
    if (std::string* json = table.row("key", entry->modify_index())) write_key(*json, *entry, entry->value());
  }
}

/// Who holds which keys, and since when.
void fill_locks(Table& table, const Source& source) {
  const auto* entries = std::get_if<model::KvEntries>(&source.value);
  if (entries == nullptr) return;
  for (const model::KvEntryRef& entry : *entries) {
    std::string* json = table.row(entry->key(), entry->modify_index());
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("session", entry->session());
    const auto since = source.chronicle == nullptr ? std::nullopt : source.chronicle->locked_at(entry->key());
    if (since) writer.field("since", unix_ms(*since));
    writer.end_object();
  }
}

void fill_sessions(Table& table, const Source& source) {
  const auto* sessions = std::get_if<model::Sessions>(&source.value);
  if (sessions == nullptr) return;
  for (const model::SessionPtr& session : *sessions) {
    std::string* json = table.row(session->id, session->index.modify);
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Session", session);
    const auto began = source.chronicle == nullptr ? std::nullopt : source.chronicle->began_at(session->id);
    if (began) writer.field("began", unix_ms(*began));
    writer.end_object();
  }
}

/// ACL records of one kind; never a secret.
template <class Record>
void fill_acls(Table& table, const Source& source) {
  const auto* records = std::get_if<model::AclRecords>(&source.value);
  if (records == nullptr) return;
  for (const model::AclRecord& each : *records) {
    Record record = *std::get<std::shared_ptr<const Record>>(each);
    if constexpr (requires { record.secret; }) record.secret.clear();
    // Not by its index: what it refers to may be renamed or go.
    table.set(model::id_of(each), codec::to_json(model::row_of(record)));
  }
}
template <class Record>
void ask_acls(const Scope& /*scope*/, model::Query& query, model::Read& /*read*/) {
  query = model::ListAclRecords{model::kAclKind<Record>};
}

void fill_queries(Table& table, const Source& source) {
  for (const model::PreparedQueryPtr& stored : std::get<model::PreparedQueries>(source.value)) {
    model::PreparedQuery query = *stored;
    query.token.clear();
    table.set(query.id, codec::to_json(query));
  }
}

void fill_counts(Table& table, const Source& source) {
  const auto* counts = std::get_if<model::Counts>(&source.value);
  if (counts == nullptr) return;
  for (const model::Count& count : *counts) {
    if (std::string* json = table.row(count.of, count.number)) *json = std::to_string(count.number);
  }
}

using model::Query;
using model::Read;

/// Lists may be long, and are looked through anew for each change; what is small follows at once.
constexpr Duration kOfLists = std::chrono::milliseconds(50);
constexpr Duration kOfOne = std::chrono::milliseconds(20);
constexpr Duration kOfCounts = std::chrono::milliseconds(250);

constexpr Topic kTopics[] = {
    {"services",  // the argument is a filter expression on instances
     [](const Scope& scope, Query& query, Read& read) {
       query = model::ListServiceHealth{.service = {},
                                        .tags = {},
                                        .node_meta = {},
                                        .passing_only = false,
                                        .role = model::ServiceRole::kAny};
       read.filter = scope.argument;
     },
     fill_services, kOfLists},
    {"service",
     [](const Scope& scope, Query& query, Read&) {
       query = model::ListServiceHealth{.service = scope.argument,
                                        .tags = {},
                                        .node_meta = {},
                                        .passing_only = false,
                                        .role = model::ServiceRole::kPlain};
     },
     fill_service, kOfOne},
    {"proxies",
     [](const Scope& scope, Query& query, Read&) {
       query = model::ListServiceHealth{
           .service = scope.argument, .tags = {}, .node_meta = {}, .role = model::ServiceRole::kConnect};
     },
     fill_service, kOfOne},
    {"nodes",  // the argument is a filter expression on nodes
     [](const Scope& scope, Query& query, Read& read) {
       query = model::ListNodeDetails{};
       read.filter = scope.argument;
     },
     fill_nodes, kOfLists},
    {"node", [](const Scope& scope, Query& query, Read&) { query = model::ListNodeDetails{scope.argument}; },
     fill_node, kOfOne},
    {"checks",  // the argument is a state
     [](const Scope& scope, Query& query, Read&) {
       query = model::ListChecksInState{scope.argument, {}};
     },
     fill_checks, kOfOne},
    {"check",
     [](const Scope& scope, Query& query, Read&) {
       query = model::ListNodeChecks{std::string(split_check(scope.argument).first)};
     },
     fill_check, kOfOne},
    {"keys",
     [](const Scope& scope, Query& query, Read&) {
       query = model::ListKeys{scope.argument, "/"};
     },
     fill_keys, kOfLists},
    {"key", [](const Scope& scope, Query& query, Read&) { query = model::GetKey{scope.argument}; }, fill_key,
     kOfOne},
    {"locks", [](const Scope&, Query& query, Read&) { query = model::ListLockedKeys{}; }, fill_locks,
     kOfLists},
    {"sessions", [](const Scope&, Query& query, Read&) { query = model::ListSessions{}; }, fill_sessions,
     kOfLists},
    {"tokens", ask_acls<model::AclToken>, fill_acls<model::AclToken>, kOfLists},
    {"policies", ask_acls<model::AclPolicy>, fill_acls<model::AclPolicy>, kOfLists},
    {"roles", ask_acls<model::AclRole>, fill_acls<model::AclRole>, kOfLists},
    {"auth-methods", ask_acls<model::AuthMethod>, fill_acls<model::AuthMethod>, kOfLists},
    {"binding-rules", ask_acls<model::BindingRule>, fill_acls<model::BindingRule>, kOfLists},
    {"queries", [](const Scope&, Query& query, Read&) { query = model::ListPreparedQueries{}; }, fill_queries,
     kOfLists},
    {"counts", [](const Scope&, Query& query, Read&) { query = model::CountRecords{}; }, fill_counts,
     kOfCounts},
    {"events", nullptr, nullptr, {}},
};

}  // namespace

const Topic* find_topic(std::string_view name) {
  for (const auto topics : {std::span<const Topic>(kTopics), mesh_topics()}) {
    for (const Topic& topic : topics) {
      if (topic.name == name) return &topic;
    }
  }
  return nullptr;
}

void fill_events(Table& table, const model::UserEvents& events, std::int64_t now_ms) {
  for (const model::UserEventPtr& event : events.events) {
    std::string* json = table.row(event->id, 1);
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Event", *event);
    if (now_ms > 0) writer.field("at", now_ms);
    writer.end_object();
  }
}

}  // namespace discovery::http::live
