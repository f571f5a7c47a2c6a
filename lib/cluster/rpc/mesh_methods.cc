#include "lib/cluster/rpc/method_forms.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/leaf.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/certificate.h"

namespace discovery::rpc {
namespace {

// Prepared queries.

using QueryRows = Rows<"Queries", model::PreparedQueries, model::PreparedQueryPtr>;

/// The query as it would be executed.
struct Explained {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.field("Query", std::get<model::PreparedQueries>(answer.value()).front());
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    model::PreparedQueryPtr query;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      return name == "Query" ? reader.read(query) : take_meta(reader, name, meta);
    });
    if (!good || !query) return makes_no_sense(reader.status().message());
    return make_answer(meta, model::PreparedQueries{std::move(query)});
  }
};

/// What a query has found, in the order in which the caller is to try it.
struct Executed {
  static void write(std::string& out, const model::Answer& answer, const Showing& showing) {
    const model::QueryExecution& found = *std::get<model::QueryExecutions>(answer.value()).front();
    const std::vector<const model::CheckServiceNode*> nodes = in_turn(found, showing.draw, showing.limit);
    const bool is_here = found.datacenter.empty() && found.peer.empty();
    MsgpackWriter writer = writer_of(out);
    writer.map(7 + kMetaMembers);
    writer.field("ByClient", found.by_client);  // ours
    writer.field("Service", found.service);
    writer.raw("Nodes");
    writer.array(nodes.size());
    for (const model::CheckServiceNode* node : nodes) writer.value(*node);
    writer.field("DNS", found.dns);
    writer.field("Datacenter", is_here ? showing.datacenter : found.datacenter);
    writer.field("PeerName", found.peer);
    writer.field("Failovers", found.failovers);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ExecutionForm form;
    if (Status status = codec::from_msgpack(bytes, form); !status.ok())
      return makes_no_sense(status.message());
    for (HealthForm& row : form.nodes) {
      if (!model::forms::is_whole(row)) return makes_no_sense("a row lacks its name");
      form.found.nodes.push_back(to_row(std::move(row)));
    }
    form.found.ties.assign(form.found.nodes.size(), 1);  // who was asked has chosen an order
    ReplyMeta meta;
    form.found.by_client = true;  // it may be, where that is not said
    if (Status status = read_reply(bytes, "ByClient", form.found.by_client, meta); !status.ok())
      return status;
    return make_answer(
        meta, model::QueryExecutions{std::make_shared<const model::QueryExecution>(std::move(form.found))});
  }
};

/// {Op, Query}, and who asks, and where. A log entry tells who makes a query from who changes one by its
/// index, and a caller by its ID.
struct QueryRequest {
  Call call;
  std::string_view verb;
  model::PreparedQueryPtr query;
};
template <class Archive>
void describe(Archive& archive, const QueryRequest& request) {
  archive.field("Datacenter", request.call.datacenter);
  archive.field("Op", request.verb);
  archive.field("Query", request.query);
  archive.field("Token", request.call.token);
}
void write_query_change(std::string& out, const model::Command& command, const Call& call) {
  const auto& change = std::get<model::PreparedQueryCommand>(command);
  const std::string_view verb = change.deletes ? "delete" : change.query->id.empty() ? "create" : "update";
  codec::append_msgpack(out, QueryRequest{call, verb, change.query});
}

// Configuration entries. What has no type of its own in Go comes as a text that holds several values.

void write_config_entry(MsgpackWriter& writer, const model::ConfigEntry& entry) {
  if (entry.kind->name == model::kProxyDefaults) return writer.raw(codec::to_msgpack(entry));
  writer.value(entry);
}

/// Reads the next value, or the one in the text that it is.
Result<model::ConfigEntryPtr> take_config_entry(MsgpackReader& reader, std::string_view kind) {
  std::size_t taken = 0;
  const std::string_view bytes = reader.rest();
  auto tree = codec::parse_msgpack(bytes, taken);
  if (!tree.ok() || !reader.skip()) return makes_no_sense(tree.status().message());
  std::vector<std::string> unknown;
  const auto restored = [&](codec::Value value) -> Result<model::ConfigEntryPtr> {
    Result<model::ConfigEntry> entry = model::restore_config_entry(kind, value, unknown);
    if (!entry.ok()) return makes_no_sense(entry.status().message());
    return std::make_shared<const model::ConfigEntry>(*std::move(entry));
  };
  if (tree->root().kind() != codec::Kind::kString) return restored(tree->root());
  auto inner = codec::parse_msgpack(tree->root().text(), taken);
  return inner.ok() ? restored(inner->root()) : makes_no_sense(inner.status().message());
}

bool read_meta(MsgpackReader& reader, ReplyMeta& meta) {
  return reader.each_member([&](std::string_view name) { return take_meta(reader, name, meta); });
}

/// Its kind, the entry and how the answer came about; without an entry the kind is empty.
struct OneEntry {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& entries = std::get<model::ConfigEntries>(answer.value());
    std::string values;
    MsgpackWriter writer = writer_of(values);
    writer.raw(entries.empty() ? std::string_view() : entries.front()->kind->name);
    if (!entries.empty()) write_config_entry(writer, *entries.front());
    writer.map(kMetaMembers);
    write_meta(writer, answer.meta, answer.shared->filtered());
    writer_of(out).raw(values);
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    std::string_view values, kind;
    if (!codec::from_msgpack(bytes, values).ok()) return makes_no_sense("an entry is missing");
    MsgpackReader reader(values);
    model::ConfigEntries entries;
    ReplyMeta meta;
    if (reader.read(kind) && !kind.empty()) {
      Result<model::ConfigEntryPtr> entry = take_config_entry(reader, kind);
      if (!entry.ok()) return entry.status();
      entries.push_back(*std::move(entry));
    }
    if (!read_meta(reader, meta)) return makes_no_sense(reader.status().message());
    return make_answer(meta, std::move(entries));
  }
};

/// How many, their kind, and {Entries, Kind, and how the answer came about}.
struct EntriesOfKind {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& entries = std::get<model::ConfigEntries>(answer.value());
    const std::string_view kind = entries.empty() ? std::string_view() : entries.front()->kind->name;
    std::string values;
    MsgpackWriter writer = writer_of(values);
    writer.integer(std::uint64_t{entries.size()});
    writer.raw(kind);
    writer.map(2 + kMetaMembers);
    writer.raw("Entries");
    writer.array(entries.size());
    for (const model::ConfigEntryPtr& entry : entries) write_config_entry(writer, *entry);
    writer.field("Kind", kind);
    write_meta(writer, answer.meta, answer.shared->filtered());
    writer_of(out).raw(values);
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    std::string_view values, kind;
    std::uint64_t count = 0;
    if (!codec::from_msgpack(bytes, values).ok()) return makes_no_sense("entries are missing");
    MsgpackReader reader(values);
    model::ConfigEntries entries;
    ReplyMeta meta;
    const bool good =
        reader.read(count) && reader.read(kind) && reader.each_member([&](std::string_view name) {
          if (name != "Entries" || reader.skip_nil())
            return name == "Entries" || take_meta(reader, name, meta);
          return reader.each_element([&] {
            Result<model::ConfigEntryPtr> entry = take_config_entry(reader, kind);
            if (entry.ok()) entries.push_back(*entry);
            return entry.ok();
          });
        });
    if (!good) return makes_no_sense(reader.status().message());
    return make_answer(meta, std::move(entries));
  }
};

/// How many; each with its kind; and how the answer came about.
struct AllEntries {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& entries = std::get<model::ConfigEntries>(answer.value());
    std::string values;
    MsgpackWriter writer = writer_of(values);
    writer.integer(std::uint64_t{entries.size()});
    for (const model::ConfigEntryPtr& entry : entries) {
      writer.raw(entry->kind->name);
      write_config_entry(writer, *entry);
    }
    writer.map(kMetaMembers);
    write_meta(writer, answer.meta, answer.shared->filtered());
    writer_of(out).raw(values);
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    std::string_view values;
    std::uint64_t count = 0;
    if (!codec::from_msgpack(bytes, values).ok()) return makes_no_sense("entries are missing");
    MsgpackReader reader(values);
    model::ConfigEntries entries;
    ReplyMeta meta;
    for (bool good = reader.read(count); good && count > 0; --count) {
      std::string_view kind;
      good = reader.read(kind);
      Result<model::ConfigEntryPtr> entry = take_config_entry(reader, kind);
      if (!entry.ok()) return entry.status();
      entries.push_back(*std::move(entry));
    }
    if (!read_meta(reader, meta)) return makes_no_sense(reader.status().message());
    return make_answer(meta, std::move(entries));
  }
};

bool names_kind(const model::Query& query) { return !std::get<model::ListConfigEntries>(query).kind.empty(); }

/// A text that holds the kind and the members of a log entry.
Result<Change> read_entry_change(std::string_view bytes) {
  std::string_view values, kind;
  if (Status status = codec::from_msgpack(bytes, values); !status.ok()) return status;
  MsgpackReader reader(values);
  Change change;
  const bool good = reader.read(kind) && reader.each_member([&](std::string_view name) {
    if (name == "Token") return reader.read(change.call.token);
    if (name == "Datacenter") return reader.read(change.call.datacenter);
    return reader.skip();
  });
  if (!good) return reader.status();
  Result<model::Command> command = model::decode_command(
      std::string(1, static_cast<char>(kConfigEntry)) + std::string(bytes), nullptr, kMostElements);
  if (!command.ok()) return invalid_argument(command.status().message());
  change.command = *std::move(command);
  return change;
}
/// Agents do not say that they want it deleted: the method does.
Result<Change> read_entry_deletion(std::string_view bytes) {
  Result<Change> change = read_entry_change(bytes);
  if (!change.ok()) return change;
  auto& entry = std::get<model::ConfigEntryCommand>(change->command);
  if (entry.verb == model::ConfigVerb::kSet) entry.verb = model::ConfigVerb::kDelete;
  return change;
}
void write_entry_change(std::string& out, const model::Command& command, const Call& call) {
  const std::string entry = model::encode(command);
  std::string_view values, kind;
  std::string members, request;
  MsgpackReader(std::string_view(entry).substr(1)).read(values);
  (void)codec::take_msgpack(values, kind);
  const std::size_t count = append_members(members, values);
  MsgpackWriter writer = writer_of(request);
  writer.raw(kind);
  writer.map(2 + count);
  writer.field("Datacenter", call.datacenter);
  writer.field("Token", call.token);
  request += members;
  writer_of(out).raw(request);
}

bool deletes_entry(const model::Command& command) {
  const auto verb = std::get<model::ConfigEntryCommand>(command).verb;
  return verb == model::ConfigVerb::kDelete || verb == model::ConfigVerb::kDeleteIfIndex;
}

/// {Deleted}
struct Deleted {
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1);
    writer.field("Deleted", outcome.result);
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    model::Outcome outcome;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      return name == "Deleted" ? reader.read(outcome.result) : reader.skip();
    });
    return good ? Result<model::Outcome>(outcome) : makes_no_sense(reader.status().message());
  }
};

// Intentions.

/// Consul's servers send every member, also those that say nothing and are not shown.
void leave_out_zeros(model::Intentions& intentions) {
  for (model::IntentionPtr& each : intentions) {
    auto shown = std::make_shared<model::Intention>(*each);
    if (shown->id.empty()) shown->created_at = shown->updated_at = "";
    const auto change = to_change(*shown, model::IntentionVerb::kUpsert);
    const model::Part source(model::source_shape(), change.ok() ? &change->value : nullptr);
    if (source.has("Permissions")) shown->permissions.json = codec::to_json(source.records("Permissions"));
    each = std::move(shown);
  }
}

/// Besides, a server of another datacenter that copies them is told that there are none of the old form.
struct IntentionRows {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(2 + kMetaMembers);
    writer.field("DataOrigin", std::string_view("config"));
    writer.field("Intentions", std::get<model::Intentions>(answer.value()));
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query& query) {
    const auto answer = Rows<"Intentions", model::Intentions, model::IntentionPtr>::read(bytes, query);
    if (!answer.ok()) return answer.status();
    model::Intentions rows = std::get<model::Intentions>(answer->value());
    leave_out_zeros(rows);
    return make_answer(answer->meta, std::move(rows), answer->shared->filtered());
  }
};

/// A list for each name that was asked for.
struct IntentionMatches {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& lists = std::get<model::IntentionLists>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("Matches");
    writer.array(lists.size());
    for (const auto& [name, intentions] : lists) write_rows(writer, intentions);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query& query) {
    const std::vector<std::string>& names = std::get<model::MatchIntentions>(query).names;
    ReplyMeta meta;
    model::IntentionLists lists;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view member) {
      if (member != "Matches" || reader.skip_nil())
        return member == "Matches" || take_meta(reader, member, meta);
      return reader.each_element([&] {
        if (lists.size() == names.size()) return false;
        auto& [name, rows] = lists.emplace_back();
        name = names[lists.size() - 1];
        if (!read_rows<model::IntentionPtr>(reader, rows)) return false;
        leave_out_zeros(rows);
        return true;
      });
    });
    if (!good) return makes_no_sense(reader.status().message());
    return make_answer(meta, std::move(lists));
  }
};

/// Whether one service may connect to another.
struct Judgement {
  static void write(std::string& out, const model::Answer& answer, const Showing& showing) {
    const auto& lists = std::get<model::IntentionLists>(answer.value());
    const model::Intention* const found =
        lists.empty() ? nullptr : model::find_decisive(lists.front().second, showing.source);
    MsgpackWriter writer = writer_of(out);
    writer.map(1);
    writer.field("Allowed", found == nullptr ? showing.default_allow : found->action == model::kAllow);
  }
};
/// {Check: {SourceName, DestinationName}}
struct JudgementArguments {
  ReadOptions options;
  std::optional<Ends> ends;
};
template <class Archive, codec::Described<JudgementArguments> R>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  archive.field("Check", arguments.ends);
}
Result<Question> read_judgement(std::string_view bytes) {
  JudgementArguments arguments;
  MsgpackReader reader(bytes, kMostElements);
  if (!reader.read(arguments)) return reader.status();
  if (!arguments.ends) return invalid_argument("Check must be specified on args");
  return Question{
      model::MatchIntentions{
          false, {std::move(arguments.ends->destination)}, model::MatchIntentions::Purpose::kJudge},
      to_read(std::move(arguments.options)),
      {.source = std::move(arguments.ends->source)}};
}

Result<Question> read_configuration_question(std::string_view bytes) {
  Result<Question> asked = read_question<model::GetAuthority>(bytes);
  if (asked.ok()) asked->query = model::GetAuthority{.with_configuration = true};
  return asked;
}

/// {Op, Intention}
struct IntentionRequest {
  Call call;
  std::string verb;
  std::optional<model::Intention> intention;
};
template <class Archive, codec::Described<IntentionRequest> R>
void describe(Archive& archive, R& request) {
  archive.field("Datacenter", request.call.datacenter);
  archive.field("Intention", request.intention);
  archive.field("Op", request.verb);
  archive.field("Token", request.call.token);
}
/// In the order of model::IntentionVerb.
constexpr std::string_view kIntentionVerbs[] = {"create", "update", "delete", "upsert", "delete-all"};

void write_intention_change(std::string& out, const model::Command& command, const Call& call) {
  const model::IntentionChange& change = *std::get<model::IntentionCommand>(command).change;
  const model::Part source(model::source_shape(), change.value.is_null() ? nullptr : &change.value);
  model::Intention intention;
  intention.id = change.id;
  intention.source = change.source;
  intention.destination = change.destination;
  intention.description = source.text("Description");
  intention.source_type = source.text("Type");
  intention.action = source.text("Action");
  intention.meta = source.labels("LegacyMeta");
  if (source.has("Permissions")) intention.permissions.json = hcl::to_json(*source.find("Permissions"));
  const std::string_view verb = kIntentionVerbs[static_cast<std::size_t>(change.verb)];
  codec::append_msgpack(out, IntentionRequest{call, std::string(verb), std::move(intention)});
}
Result<Change> read_intention_change(std::string_view bytes) {
  IntentionRequest request;
  MsgpackReader reader(bytes, kMostElements);
  if (!reader.read(request)) return reader.status();
  const auto verb = static_cast<model::IntentionVerb>(
      std::find(std::begin(kIntentionVerbs), std::end(kIntentionVerbs), request.verb) -
      std::begin(kIntentionVerbs));
  if (!request.intention || verb >= model::IntentionVerb::kDeleteAll)
    return invalid_argument("unknown operation on an intention");
  Result<model::IntentionChange> change = to_change(*request.intention, verb);
  if (!change.ok()) return change.status();
  return Change{model::IntentionCommand{std::make_shared<const model::IntentionChange>(*std::move(change))},
                std::move(request.call)};
}

// The authority.

struct RootsForm {
  std::string active;
  std::string trust_domain;
  std::vector<model::CaRoot> roots;
};
template <class Archive, codec::Described<RootsForm> R>
void describe(Archive& archive, R& form) {
  archive.field("ActiveRootID", form.active);
  archive.field("Roots", form.roots);
  archive.field("TrustDomain", form.trust_domain);
}

/// {ActiveRootID, Roots, TrustDomain, and how the answer came about}
struct AuthorityRoots {
  static constexpr std::string_view kDomain = ".consul";

  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& authorities = std::get<model::Authorities>(answer.value());
    RootsForm form;
    if (!authorities.empty()) {
      const model::Authority& authority = *authorities.front();
      if (const model::CaRoot* active = authority.active_root()) form.active = active->id;
      form.trust_domain = authority.trust_domain();
      form.roots = authority.roots;
    }
    MsgpackWriter writer = writer_of(out);
    writer.map(3 + kMetaMembers);
    describe(writer, std::as_const(form));
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    RootsForm form;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      if (name == "Roots") return reader.read(form.roots);
      return name == "TrustDomain" ? reader.read(form.trust_domain) : take_meta(reader, name, meta);
    });
    if (!good || !form.trust_domain.ends_with(kDomain)) return makes_no_sense(reader.status().message());
    auto authority = std::make_shared<model::Authority>();
    authority->config.cluster_id = form.trust_domain.substr(0, form.trust_domain.size() - kDomain.size());
    authority->roots = std::move(form.roots);
    return make_answer(meta, model::Authorities{std::move(authority)});
  }
};

struct AuthorityConfig {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& authorities = std::get<model::Authorities>(answer.value());
    const model::StoredCaConfig config{authorities.empty() ? model::CaConfig() : authorities.front()->config};
    writer_of(out).value(config);
  }
};

bool signs(const model::Command& command) {
  return std::get<model::AuthorityCommand>(command).change->verb == model::AuthorityVerb::kSign;
}
bool configures(const model::Command& command) {
  return std::get<model::AuthorityCommand>(command).change->verb == model::AuthorityVerb::kConfigure;
}

/// {CSR}, and who asks, and where.
struct SigningArguments {
  Call call;
  std::string request;
};
template <class Archive, codec::Described<SigningArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("CSR", arguments.request);
  archive.field("Datacenter", arguments.call.datacenter);
  archive.field("Token", arguments.call.token);
}
/// {Config}, and who asks, and where.
struct ConfigurationArguments {
  Call call;
  model::StoredCaConfig config;
};
template <class Archive, codec::Described<ConfigurationArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Config", arguments.config);
  archive.field("Datacenter", arguments.call.datacenter);
  archive.field("Token", arguments.call.token);
}

template <class Arguments, class Fill>
Result<Change> read_authority_change(std::string_view bytes, Fill fill) {
  Arguments arguments;
  MsgpackReader reader(bytes, kMostElements);
  if (!reader.read(arguments)) return reader.status();
  auto change = std::make_shared<model::AuthorityChange>();
  fill(*change, arguments);
  return Change{model::AuthorityCommand{std::move(change)}, std::move(arguments.call)};
}
Result<Change> read_signing(std::string_view bytes) {
  return read_authority_change<SigningArguments>(bytes, [](model::AuthorityChange& change, auto& arguments) {
    change.verb = model::AuthorityVerb::kSign;
    change.request = std::move(arguments.request);
  });
}
void write_signing(std::string& out, const model::Command& command, const Call& call) {
  codec::append_msgpack(out,
                        SigningArguments{call, std::get<model::AuthorityCommand>(command).change->request});
}
Result<Change> read_configuration(std::string_view bytes) {
  return read_authority_change<ConfigurationArguments>(bytes,
                                                       [](model::AuthorityChange& change, auto& arguments) {
                                                         change.verb = model::AuthorityVerb::kConfigure;
                                                         change.config = std::move(arguments.config.config);
                                                       });
}
void write_configuration(std::string& out, const model::Command& command, const Call& call) {
  const auto& config = std::get<model::AuthorityCommand>(command).change->config;
  codec::append_msgpack(out, ConfigurationArguments{call, {config.value_or(model::CaConfig())}});
}

/// A certificate with what it says, so that nobody needs to look into it.
struct Signed {
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    const auto* names = outcome.details ? std::get_if<model::Names>(&outcome.details->value()) : nullptr;
    model::Leaf leaf;
    leaf.index = {outcome.index, outcome.index};
    if (names != nullptr && !names->empty()) leaf.certificate = names->front();
    if (const auto facts = tls::inspect_certificate(leaf.certificate); facts.ok()) {
      leaf.serial_number = facts->serial_number;
      leaf.valid_after = base::format_timestamp(facts->not_before.time_since_epoch());
      leaf.valid_before = base::format_timestamp(facts->not_after.time_since_epoch());
      if (!facts->uris.empty()) leaf.uri = facts->uris.front();
      if (const auto id = model::parse_spiffe_id(leaf.uri)) leaf.service = id->name;
    }
    writer_of(out).value(leaf);
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    model::Leaf leaf;
    if (Status status = codec::from_msgpack(bytes, leaf); !status.ok())
      return makes_no_sense(status.message());
    model::Outcome outcome{.index = leaf.index.modify};
    outcome.details = std::make_shared<const model::SharedAnswer>(model::Names{std::move(leaf.certificate)});
    return outcome;
  }
};

struct Nothing {
  static void write(std::string& out, const model::Outcome&, Losing) { writer_of(out).null(); }
  static Result<model::Outcome> read(std::string_view, Losing) { return model::Outcome(); }
};

// The tables.

bool names_intention(const model::Query& query) {
  const auto& asked = std::get<model::ListIntentions>(query);
  return !asked.id.empty() || !asked.destination.empty();
}

bool names_gateway(const model::Query& query) {
  return !std::get<model::ListIntentions>(query).gateway.empty();
}
bool brings_query(const model::Query& query) {
  return std::get<model::ExecutePreparedQuery>(query).given != nullptr;
}

constexpr std::string_view kNoQuery = "Query not found";

constexpr QueryMethod kQueries[] = {
    question<model::GetConfigEntry, OneEntry>("ConfigEntry.Get"),
    question<model::ListConfigEntries, EntriesOfKind>("ConfigEntry.List", names_kind),
    question<model::ListConfigEntries, AllEntries>("ConfigEntry.ListAll"),
    {kAuthorityConfiguration, kIndexOf<model::GetAuthority, model::Query>, never, read_configuration_question,
     write_question<model::GetAuthority>, &ShownOnly<AuthorityConfig>::write,
     &ShownOnly<AuthorityConfig>::read},
    question<model::GetAuthority, AuthorityRoots>("ConnectCA.Roots"),
    {"Intention.Check", kIndexOf<model::MatchIntentions, model::Query>, never, read_judgement,
     write_question<model::MatchIntentions>, &Judgement::write, &ShownOnly<Judgement>::read},
    question<model::ListIntentions, IntentionRows>("Internal.GatewayIntentions", names_gateway),
    question<model::ListIntentions, IntentionRows>("Intention.Get", names_intention, "Intention not found"),
    question<model::ListIntentions, IntentionRows>("Intention.List"),
    question<model::MatchIntentions, IntentionMatches>("Intention.Match"),
    question<model::ExecutePreparedQuery, Executed>("PreparedQuery.ExecuteRemote", brings_query),
    question<model::ExecutePreparedQuery, Executed>("PreparedQuery.Execute", nullptr, kNoQuery),
    question<model::ExplainPreparedQuery, Explained>("PreparedQuery.Explain", nullptr, kNoQuery),
    question<model::GetPreparedQuery, QueryRows>("PreparedQuery.Get", nullptr, kNoQuery),
    question<model::ListPreparedQueries, QueryRows>("PreparedQuery.List"),
};

constexpr std::size_t kAuthorityChange = kIndexOf<model::AuthorityCommand, model::Command>;
constexpr std::size_t kConfigChange = kIndexOf<model::ConfigEntryCommand, model::Command>;

constexpr ChangeMethod kChanges[] = {
    {"ConfigEntry.Delete",
     kConfigChange,
     {},
     deletes_entry,
     read_entry_deletion,
     write_entry_change,
     &Deleted::write,
     &Deleted::read},
    {"ConfigEntry.Apply",
     kConfigChange,
     {},
     nullptr,
     read_entry_change,
     write_entry_change,
     &Won::write,
     &Won::read},
    {"ConnectCA.ConfigurationSet",
     kAuthorityChange,
     {},
     configures,
     read_configuration,
     write_configuration,
     &Nothing::write,
     &Nothing::read},
    {"ConnectCA.Sign",
     kAuthorityChange,
     {},
     signs,
     read_signing,
     write_signing,
     &Signed::write,
     &Signed::read},
    change<model::FederationStateCommand, kFederationState, Won>("FederationState.Apply"),
    {"Intention.Apply",
     kIndexOf<model::IntentionCommand, model::Command>,
     {},
     nullptr,
     read_intention_change,
     write_intention_change,
     &Made::write,
     &Made::read},
    change<model::AutopilotCommand, kAutopilot, Won>("Operator.AutopilotSetConfiguration", kRaftApplyFailed),
    {"PreparedQuery.Apply", kIndexOf<model::PreparedQueryCommand, model::Command>, kRaftApplyFailed, nullptr,
     read_entry<kPreparedQuery>, write_query_change, &Made::write, &Made::read},
};

}  // namespace

model::Answer with_configuration(const model::Answer& authority, std::string_view reply) {
  const auto& found = std::get<model::Authorities>(authority.value());
  model::StoredCaConfig config;
  if (found.empty() || !codec::from_msgpack(reply, config).ok()) return authority;
  auto whole = std::make_shared<model::Authority>(*found.front());
  whole->config = std::move(config.config);
  return make_answer(authority.meta, model::Authorities{std::move(whole)});
}

std::span<const QueryMethod> mesh_query_methods() { return kQueries; }
std::span<const ChangeMethod> mesh_change_methods() { return kChanges; }

}  // namespace discovery::rpc
