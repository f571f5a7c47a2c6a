// The ACL RPC service.

#include "lib/model/acl/acl.h"

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"
#include "lib/foundation/base/strings.h"

namespace discovery::rpc {
namespace {

using model::AclChange;
using model::AclKind;
using model::AclPolicy;
using model::AclPolicyPtr;
using model::AclRecord;
using model::AclRecords;
using model::AclRole;
using model::AclRolePtr;
using model::AclToken;
using model::AclTokenPtr;
using model::AclVerb;
using model::AuthMethod;
using model::BindingRule;

/// What a kind is called in arguments and replies.
struct KindNames {
  std::string_view set;      ///< of the record that is to be set
  std::string_view id;       ///< of its ID
  std::string_view name;     ///< of its name; empty: it is not asked for by that
  std::string_view reply;    ///< of one record
  std::string_view records;  ///< of several
  std::string_view ids;      ///< of their IDs; empty: they are not asked for by those
};
template <class Record>
constexpr KindNames kNames{};
template <>
constexpr KindNames kNames<AclToken>{"ACLToken", "TokenID", "", "Token", "Tokens", "AccessorIDs"};
template <>
constexpr KindNames kNames<AclPolicy>{"Policy", "PolicyID", "PolicyName", "Policy", "Policies", "PolicyIDs"};
template <>
constexpr KindNames kNames<AclRole>{"Role", "RoleID", "RoleName", "Role", "Roles", "RoleIDs"};
template <>
constexpr KindNames kNames<AuthMethod>{"AuthMethod", "AuthMethodName", "", "AuthMethod", "AuthMethods", ""};
template <>
constexpr KindNames kNames<BindingRule>{"BindingRule", "BindingRuleID", "",
                                        "BindingRule", "BindingRules",  ""};

// Changes.

const AclChange& change_in(const model::Command& command) {
  return *std::get<model::AclCommand>(command).change;
}
template <AclVerb kVerb, AclKind kKind>
bool is(const model::Command& command) {
  return change_in(command).verb == kVerb && change_in(command).kind == kKind;
}

template <class Archive, class R>
void describe_call(Archive& archive, R& call) {
  archive.field("Datacenter", call.datacenter);
  archive.field("Token", call.token);
}

/// {the record, and whether it must be new}
template <class Record>
struct SetArguments {
  using Of = Record;
  Call call{};
  std::optional<Record> record{};
  bool creates = false;
};
/// {the ID}
template <class Record>
struct IdArguments {
  using OfId = Record;
  Call call{};
  std::string id{};
};
struct LoginArguments {
  Call call{};
  model::LoginRequest auth{};
};
struct BootstrapArguments {
  Call call{};
  std::string secret{};
};

template <class Archive, class R>
requires requires { typename std::remove_const_t<R>::Of; }
void describe(Archive& archive, R& arguments) {
  using Record = typename std::remove_const_t<R>::Of;
  archive.field(kNames<Record>.set, arguments.record);
  if constexpr (std::same_as<Record, AclToken>) archive.field("Create", arguments.creates);
  describe_call(archive, arguments.call);
}
template <class Archive, class R>
requires requires { typename std::remove_const_t<R>::OfId; }
void describe(Archive& archive, R& arguments) {
  archive.field(kNames<typename std::remove_const_t<R>::OfId>.id, arguments.id);
  describe_call(archive, arguments.call);
}
template <class Archive, codec::Described<LoginArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Auth", arguments.auth);
  describe_call(archive, arguments.call);
}
template <class Archive, codec::Described<BootstrapArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("BootstrapSecret", arguments.secret);
  describe_call(archive, arguments.call);
}

/// Reads arguments, and lets `fill` make a change of them, or say what is wrong.
template <class Arguments, class Fill>
Result<Change> read_change(Received received, AclVerb verb, AclKind kind, Fill fill) {
  Arguments arguments;
  ArgumentReader reader(received);
  if (!reader.read(arguments)) return reader.status();
  auto change = std::make_shared<AclChange>();
  change->verb = verb;
  change->kind = kind;
  if (Status status = fill(*change, arguments); !status.ok()) return status;
  return Change{model::AclCommand{std::move(change)}, std::move(arguments.call)};
}

template <class Record, AclVerb kVerb>
Result<Change> read_set(Received received) {
  return read_change<SetArguments<Record>>(
      received, kVerb, model::kAclKind<Record>, [](AclChange& change, auto& arguments) {
        if (!arguments.record) return invalid_argument("the record is missing");
        if (kVerb == AclVerb::kClone)
          change.ids = {model::id_of(std::make_shared<Record>(*arguments.record))};
        change.records = {std::make_shared<const Record>(*std::move(arguments.record))};
        change.creates = arguments.creates;
        return Status();
      });
}
template <class Record>
void write_set(std::string& out, const model::Command& command, const Call& call) {
  const AclChange& change = change_in(command);
  SetArguments<Record> arguments{call, std::nullopt, change.creates};
  if (!change.records.empty())
    arguments.record = *std::get<std::shared_ptr<const Record>>(change.records.front());
  if constexpr (std::same_as<Record, AclToken>) {
    if (change.verb == AclVerb::kClone) {  // the other one's ID stands where a token has its own
      if (!arguments.record) arguments.record.emplace();
      arguments.record->accessor = change.ids.empty() ? "" : change.ids.front();
    }
  }
  codec::append_msgpack(out, arguments);
}

template <class Record>
Result<Change> read_delete(Received received) {
  return read_change<IdArguments<Record>>(received, AclVerb::kDelete, model::kAclKind<Record>,
                                          [](AclChange& change, auto& arguments) {
                                            change.ids = {std::move(arguments.id)};
                                            return Status();
                                          });
}
template <class Record>
void write_delete(std::string& out, const model::Command& command, const Call& call) {
  const AclChange& change = change_in(command);
  codec::append_msgpack(out, IdArguments<Record>{call, change.ids.empty() ? "" : change.ids.front()});
}

using LoginStep = model::LoginRequest::Step;

template <LoginStep kStep>
bool is_login(const model::Command& command) {
  const AclChange& change = change_in(command);
  if (kStep == LoginStep::kAuthUrl) return change.verb == AclVerb::kBeginLogin;
  return change.verb == AclVerb::kLogin && change.state.empty() == (kStep == LoginStep::kPlain);
}
template <LoginStep kStep>
Result<Change> read_login(Received received) {
  LoginArguments arguments{{}, {kStep}};
  ArgumentReader reader(received);
  if (!reader.read(arguments)) return reader.status();
  return Change{model::AclCommand{std::make_shared<const AclChange>(arguments.auth.change)}, arguments.call};
}
template <LoginStep kStep>
void write_login(std::string& out, const model::Command& command, const Call& call) {
  LoginArguments arguments{call, {kStep, change_in(command)}};
  arguments.auth.change.ids.resize(1);
  arguments.call.token.clear();  // Consul's servers refuse a login that brings one, even an agent's default
  codec::append_msgpack(out, arguments);
}

Result<Change> read_logout(Received received) {
  return read_change<IdArguments<AclToken>>(received, AclVerb::kLogout, AclKind::kToken,
                                            [](AclChange&, auto&) { return Status(); });
}

Result<Change> read_bootstrap(Received received) {
  return read_change<BootstrapArguments>(
      received, AclVerb::kBootstrap, AclKind::kToken, [](AclChange& change, BootstrapArguments& arguments) {
        AclToken token;
        token.secret = std::move(arguments.secret);
        change.records = {std::make_shared<const AclToken>(std::move(token))};
        return Status();
      });
}
void write_bootstrap(std::string& out, const model::Command& command, const Call& call) {
  const AclChange& change = change_in(command);
  BootstrapArguments arguments{call};
  if (!change.records.empty()) arguments.secret = std::get<AclTokenPtr>(change.records.front())->secret;
  codec::append_msgpack(out, arguments);
}

/// The record that was set.
template <class Record>
struct RecordSet {
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    const auto* records = outcome.details ? std::get_if<AclRecords>(&outcome.details->value()) : nullptr;
    if (records == nullptr || records->empty()) return writer_of(out).value(Record());
    writer_of(out).value(*std::get<std::shared_ptr<const Record>>(records->front()));
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    Record record;
    if (Status status = codec::from_msgpack(bytes, record); !status.ok())
      return makes_no_sense(status.message());
    model::Outcome outcome;
    outcome.details = std::make_shared<const model::SharedAnswer>(
        AclRecords{std::make_shared<const Record>(std::move(record))});
    return outcome;
  }
};
/// The name of what has gone, or that it has.
template <class Reply>
struct Gone {
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    if constexpr (std::same_as<Reply, bool>) {
      writer_of(out).boolean(true);
    } else {
      writer_of(out).raw(outcome.id);
    }
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    model::Outcome outcome;
    if constexpr (!std::same_as<Reply, bool>) (void)codec::from_msgpack(bytes, outcome.id);
    return outcome;
  }
};

template <class Record, AclVerb kVerb>
constexpr ChangeMethod set(std::string_view name) {
  return {name,
          kIndexOf<model::AclCommand, model::Command>,
          {},
          is<kVerb, model::kAclKind<Record>>,
          read_set<Record, kVerb>,
          write_set<Record>,
          &RecordSet<Record>::write,
          &RecordSet<Record>::read};
}
template <class Record, class Reply>
constexpr ChangeMethod remove(std::string_view name) {
  return {name,
          kIndexOf<model::AclCommand, model::Command>,
          {},
          is<AclVerb::kDelete, model::kAclKind<Record>>,
          read_delete<Record>,
          write_delete<Record>,
          &Gone<Reply>::write,
          &Gone<Reply>::read};
}

template <LoginStep kStep, class Reply>
constexpr ChangeMethod login(std::string_view name) {
  return {name,
          kIndexOf<model::AclCommand, model::Command>,
          "",
          is_login<kStep>,
          read_login<kStep>,
          write_login<kStep>,
          &Reply::write,
          &Reply::read};
}

constexpr ChangeMethod kAclChangeMethods[] = {
    remove<AuthMethod, bool>("ACL.AuthMethodDelete"),
    set<AuthMethod, AclVerb::kSet>("ACL.AuthMethodSet"),
    remove<BindingRule, bool>("ACL.BindingRuleDelete"),
    set<BindingRule, AclVerb::kSet>("ACL.BindingRuleSet"),
    {"ACL.BootstrapTokens",
     kIndexOf<model::AclCommand, model::Command>,
     {},
     is<AclVerb::kBootstrap, AclKind::kToken>,
     read_bootstrap,
     write_bootstrap,
     &RecordSet<AclToken>::write,
     &RecordSet<AclToken>::read},
    login<LoginStep::kPlain, RecordSet<AclToken>>("ACL.Login"),
    login<LoginStep::kAuthUrl, Made>("ACL.OIDCAuthURL"),
    login<LoginStep::kCallback, RecordSet<AclToken>>("ACL.OIDCCallback"),
    {"ACL.Logout",
     kIndexOf<model::AclCommand, model::Command>,
     {},
     is<AclVerb::kLogout, AclKind::kToken>,
     read_logout,
     write_delete<AclToken>,
     &Gone<bool>::write,
     &Gone<bool>::read},
    remove<AclPolicy, std::string>("ACL.PolicyDelete"),
    set<AclPolicy, AclVerb::kSet>("ACL.PolicySet"),
    remove<AclRole, std::string>("ACL.RoleDelete"),
    set<AclRole, AclVerb::kSet>("ACL.RoleSet"),
    set<AclToken, AclVerb::kClone>("ACL.TokenClone"),
    remove<AclToken, std::string>("ACL.TokenDelete"),
    set<AclToken, AclVerb::kSet>("ACL.TokenSet"),
};

// Questions.

template <AclKind kKind>
bool gets(const model::Query& query) {
  return std::get<model::GetAclRecord>(query).kind == kKind;
}
template <AclKind kKind, bool kByIds>
bool lists(const model::Query& query) {
  const auto& wanted = std::get<model::ListAclRecords>(query);
  return wanted.kind == kKind && wanted.ids.empty() != kByIds;
}

/// The question, and how it is asked.
template <class Record>
struct GetArguments {
  using OfGet = Record;
  model::GetAclRecord query{.kind = model::kAclKind<Record>};
  ReadOptions options{};
};
template <class Record>
struct ListArguments {
  using OfList = Record;
  model::ListAclRecords query{.kind = model::kAclKind<Record>};
  ReadOptions options{};
};
template <class Archive, class R>
requires requires { typename std::remove_const_t<R>::OfGet; }
void describe(Archive& archive, R& arguments) {
  using Record = typename std::remove_const_t<R>::OfGet;
  auto& query = arguments.query;
  if constexpr (std::same_as<Record, AclToken>) {
    std::string id = query.secret.empty() ? query.id : query.secret;
    std::string type = query.secret.empty() ? "accessor" : "secret";
    archive.field("TokenID", id);
    archive.field("TokenIDType", type);
    archive.field("Expanded", query.expanded);
    if constexpr (!std::is_const_v<R>) (type == "secret" ? query.secret : query.id) = std::move(id);
  } else {
    archive.field(kNames<Record>.id, query.id);
    if constexpr (!kNames<Record>.name.empty()) archive.field(kNames<Record>.name, query.name);
  }
  describe(archive, arguments.options);
}
template <class Archive, class R>
requires requires { typename std::remove_const_t<R>::OfList; }
void describe(Archive& archive, R& arguments) {
  using Record = typename std::remove_const_t<R>::OfList;
  auto& query = arguments.query;
  if constexpr (std::same_as<Record, AclToken>) {
    bool all = true;
    archive.field("IncludeGlobal", all);
    bool local = !query.global_only;
    archive.field("IncludeLocal", local);
    if constexpr (!std::is_const_v<R>) query.global_only = all && !local;
    archive.field("Role", query.role_id);
    archive.field("ServiceName", query.service);
  }
  if constexpr (std::same_as<Record, AclToken> || std::same_as<Record, AclRole>)
    archive.field("Policy", query.policy_id);
  if constexpr (std::same_as<Record, AclToken> || std::same_as<Record, BindingRule>)
    archive.field("AuthMethod", query.auth_method);
  if constexpr (!kNames<Record>.ids.empty())
    archive.field(kNames<Record>.ids, query.ids, {.omit_empty = true});
  describe(archive, arguments.options);
}

template <class Arguments>
Result<Question> read_asked(Received received) {
  Arguments arguments;
  ArgumentReader reader(received);
  if (!reader.read(arguments)) return reader.status();
  return Question{std::move(arguments.query), to_read(std::move(arguments.options)), {}};
}
template <class Arguments, class Q>
void write_asked(std::string& out, const model::Query& query, const model::Read& read) {
  Arguments arguments;
  arguments.query = std::get<Q>(query);
  arguments.options = to_options(read);
  codec::append_msgpack(out, arguments);
}

template <class Record>
std::vector<std::shared_ptr<const Record>> of_kind(const AclRecords& records) {
  std::vector<std::shared_ptr<const Record>> found;
  for (const AclRecord& record : records) {
    if (const auto* one = std::get_if<std::shared_ptr<const Record>>(&record)) found.push_back(*one);
  }
  return found;
}

/// One record, or none; a token with what it carries, if that was asked for.
template <class Record>
struct OneRecord {
  static constexpr bool kIsToken = std::same_as<Record, AclToken>;

  static void write(std::string& out, const model::Answer& answer, const Showing& showing) {
    const auto& records = std::get<AclRecords>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map((kIsToken ? 5 : 1) + kMetaMembers);
    writer.raw(kNames<Record>.reply);
    if (records.empty()) {
      writer.null();
    } else {
      writer.value(*std::get<std::shared_ptr<const Record>>(records.front()));
    }
    if constexpr (kIsToken) {
      writer.field("Redacted", !records.empty() &&
                                   std::get<AclTokenPtr>(records.front())->secret == model::kHiddenSecret);
      writer.field("SourceDatacenter", showing.datacenter);
      writer.raw("ExpandedPolicies");
      write_rows(writer, of_kind<AclPolicy>(records));
      writer.raw("ExpandedRoles");
      write_rows(writer, of_kind<AclRole>(records));
    }
    write_meta(writer, answer.meta);
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    Meta meta;
    std::shared_ptr<const Record> record;
    std::vector<AclPolicyPtr> policies;
    std::vector<AclRolePtr> roles;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      if (name == kNames<Record>.reply) return reader.read(record);
      if (kIsToken && name == "ExpandedPolicies") return reader.read(policies);
      if (kIsToken && name == "ExpandedRoles") return reader.read(roles);
      return take_meta(reader, name, meta);
    });
    if (!good) return makes_no_sense(reader.status().message());
    AclRecords records;
    if (record) records.emplace_back(std::move(record));
    for (AclPolicyPtr& policy : policies) {
      if (!policy) return makes_no_sense("a policy is missing");
      records.emplace_back(std::move(policy));
    }
    for (AclRolePtr& role : roles) {
      if (!role) return makes_no_sense("a role is missing");
      records.emplace_back(std::move(role));
    }
    return make_answer(meta, std::move(records));
  }
};

/// Records with all that they say, or as lists show them.
template <class Record, bool kWhole>
struct AllRecords {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto records = of_kind<Record>(std::get<AclRecords>(answer.value()));
    MsgpackWriter writer = writer_of(out);
    constexpr bool kHasSecrets = kWhole && std::same_as<Record, AclToken>;
    writer.map((kHasSecrets ? 2 : 1) + kMetaMembers);
    if constexpr (kHasSecrets)
      writer.field("Redacted", !records.empty() && records.front()->secret == model::kHiddenSecret);
    writer.raw(kNames<Record>.records);
    records.empty() ? writer.null() : writer.array(records.size());
    for (const auto& record : records) {
      if constexpr (kWhole) {
        writer.value(*record);
      } else {
        writer.value(model::row_of(*record));
      }
    }
    write_meta(writer, answer.meta);
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    Meta meta;
    std::vector<std::shared_ptr<const Record>> rows;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      return name == kNames<Record>.records ? reader.read(rows) : take_meta(reader, name, meta);
    });
    if (!good || std::find(rows.begin(), rows.end(), nullptr) != rows.end())
      return makes_no_sense(reader.status().message());
    return make_answer(meta, AclRecords(rows.begin(), rows.end()));
  }
};

/// What an agent wants to know of the token that it asks with: all that this carries.
Result<Question> read_own(Received received) {
  ReadOptions options;
  ArgumentReader reader(received);
  if (!reader.read(options)) return reader.status();
  model::GetAclRecord query{.kind = AclKind::kToken, .secret = options.token, .expanded = true};
  if (query.secret.empty()) query.secret = model::kAnonymousSecret;
  return Question{std::move(query), to_read(std::move(options)), {}};
}

struct RightAsked {
  std::string resource{}, segment{}, access{};
};
template <class Archive, codec::Described<RightAsked> R>
void describe(Archive& archive, R& asked) {
  archive.field("Resource", asked.resource);
  archive.field("Segment", asked.segment);
  archive.field("Access", asked.access);
}
struct AuthorizeArguments {
  std::vector<RightAsked> rights{};
  ReadOptions options{};
};
template <class Archive, codec::Described<AuthorizeArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Requests", arguments.rights);
  describe(archive, arguments.options);
}

/// Which of some things the caller may do: that follows from who he is.
Result<Question> read_rights_asked(Received received) {
  AuthorizeArguments arguments;
  ArgumentReader reader(received);
  if (!reader.read(arguments)) return reader.status();
  Showing showing;
  for (RightAsked& asked : arguments.rights) {
    std::size_t at = 0;
    while (at < acl::kResources && to_string(static_cast<acl::Resource>(at)) != asked.resource) ++at;
    if (at == acl::kResources)
      return invalid_argument("Invalid ACL resource requested: " + base::go_quote(asked.resource));
    const acl::Access access = acl::to_access(asked.access);
    if (access <= acl::Access::kDeny)
      return invalid_argument("Invalid access level: " + base::go_quote(asked.access));
    showing.rights.push_back(
        {.resource = static_cast<acl::Resource>(at), .name = std::move(asked.segment), .access = access});
  }
  return Question{model::GetIdentity{}, to_read(std::move(arguments.options)), std::move(showing)};
}
void write_rights_held(std::string& out, const model::Answer& answer, const Showing& showing) {
  const auto* who = std::get_if<model::Identities>(&answer.value());
  MsgpackWriter writer = writer_of(out);
  writer.array(showing.rights.size());
  for (const acl::Use& right : showing.rights) {
    writer.map(4);
    writer.field("Access", to_string(right.access));
    writer.field("Allow", who != nullptr && !who->empty() &&
                              who->front()->allows(right.resource, right.access, right.name));
    writer.field("Resource", to_string(right.resource));
    writer.field("Segment", right.name);
  }
}

template <class Record>
constexpr QueryMethod get(std::string_view name, std::string_view missing = {}) {
  using Arguments = GetArguments<Record>;
  return {name,
          kIndexOf<model::GetAclRecord, model::Query>,
          gets<model::kAclKind<Record>>,
          read_asked<Arguments>,
          write_asked<Arguments, model::GetAclRecord>,
          &OneRecord<Record>::write,
          &OneRecord<Record>::read,
          missing};
}
template <class Record, bool kByIds = false>
constexpr QueryMethod list(std::string_view name) {
  using Arguments = ListArguments<Record>;
  return {name,
          kIndexOf<model::ListAclRecords, model::Query>,
          lists<model::kAclKind<Record>, kByIds>,
          read_asked<Arguments>,
          write_asked<Arguments, model::ListAclRecords>,
          &AllRecords<Record, kByIds>::write,
          &AllRecords<Record, kByIds>::read};
}
template <class Record>
constexpr QueryMethod resolve(std::string_view name) {
  return {name,
          kIndexOf<model::GetAclRecord, model::Query>,
          never,
          read_own,
          write_asked<GetArguments<AclToken>, model::GetAclRecord>,
          &AllRecords<Record, true>::write,
          &AllRecords<Record, true>::read};
}

Result<Question> read_login_methods(Received received) {
  ReadOptions options;
  ArgumentReader reader(received);
  if (!reader.read(options)) return reader.status();
  return Question{model::ListLoginMethods{}, to_read(std::move(options)), {}};
}
void write_login_methods(std::string& out, const model::Query& /*query*/, const model::Read& read) {
  codec::append_msgpack(out, to_options(read));
}

constexpr QueryMethod kAclQueryMethods[] = {
    list<AuthMethod>("ACL.AuthMethodList"),
    get<AuthMethod>("ACL.AuthMethodRead"),
    {"ACL.Authorize", kIndexOf<model::GetIdentity, model::Query>, never, read_rights_asked, nullptr,
     write_rights_held, nullptr, "ACL support disabled"},
    list<BindingRule>("ACL.BindingRuleList"),
    get<BindingRule>("ACL.BindingRuleRead"),
    {"ACL.LoginMethodList", kIndexOf<model::ListLoginMethods, model::Query>, nullptr, read_login_methods,
     write_login_methods, &AllRecords<AuthMethod, false>::write,
     &AllRecords<AuthMethod, false>::read},  // ours
    list<AclPolicy, true>("ACL.PolicyBatchRead"),
    list<AclPolicy>("ACL.PolicyList"),
    get<AclPolicy>("ACL.PolicyRead"),
    resolve<AclPolicy>("ACL.PolicyResolve"),
    list<AclRole, true>("ACL.RoleBatchRead"),
    list<AclRole>("ACL.RoleList"),
    get<AclRole>("ACL.RoleRead"),
    resolve<AclRole>("ACL.RoleResolve"),
    list<AclToken, true>("ACL.TokenBatchRead"),
    list<AclToken>("ACL.TokenList"),
    get<AclToken>("ACL.TokenRead", "token does not exist: ACL not found"),
};

}  // namespace

constinit const MethodTable kAclMethods{.queries = kAclQueryMethods, .commands = kAclChangeMethods};

}  // namespace discovery::rpc
