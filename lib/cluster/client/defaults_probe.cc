#include "lib/cluster/client/defaults_probe.h"

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/authorizer.h"
#include "lib/model/mesh/intention.h"

namespace discovery::client {
namespace {

constexpr Duration kProbeTimeout = std::chrono::seconds(10);

/// The members of the three replies that are read here.
struct ProbeReply {
  std::optional<bool> acls_enabled{};
  bool acl_allow = false, intention_allow = false;
  bool allow = false;
};

template <class Archive, codec::Described<ProbeReply> R>
void describe(Archive& archive, R& reply) {
  archive.field("ACLsEnabled", reply.acls_enabled);
  archive.field("ACLDefaultAllow", reply.acl_allow);
  archive.field("IntentionDefaultAllow", reply.intention_allow);
  archive.field("Allow", reply.allow);
  archive.field("Allowed", reply.allow);
}

/// A resource for which no rule decides whether `name` may be written.
std::optional<acl::Resource> undecided_resource(const acl::Rules& rules, std::string_view name) {
  using acl::Resource;
  const acl::Authorizer open(rules, acl::Authorizer::Default::kAllow);
  const acl::Authorizer closed(rules, acl::Authorizer::Default::kDeny);
  for (const Resource resource : {Resource::kEvent, Resource::kQuery, Resource::kSession, Resource::kAgent,
                                  Resource::kKey, Resource::kNode, Resource::kService}) {
    if (open.allows(resource, acl::Access::kWrite, name) !=
        closed.allows(resource, acl::Access::kWrite, name))
      return resource;
  }
  return std::nullopt;
}

/// One run. Each step keeps it alive until its reply comes.
class DefaultsProbe : public std::enable_shared_from_this<DefaultsProbe> {
 public:
  DefaultsProbe(rpc::Client& servers, std::string name, std::string token,
                Async<RevealedDefaults>::Callback done)
      : servers_(servers), name_(std::move(name)), token_(std::move(token)), done_(std::move(done)) {}

  void start() {
    constexpr const char* kEmptyMap = "\x80";
    call("Status.RaftStats", kEmptyMap, &DefaultsProbe::on_stats);
  }

 private:
  using Step = void (DefaultsProbe::*)(const Result<std::string>&);
  using QueryStep = void (DefaultsProbe::*)(const Result<model::Answer>&);

  void call(const char* method, std::string arguments, Step next) {
    servers_.call(method, std::move(arguments), {.timeout = kProbeTimeout})
        .then([self = shared_from_this(), next](const Result<std::string>& reply) { (*self.*next)(reply); });
  }

  void query(model::Query question, QueryStep next) {
    model::Read read;
    read.call = {.token = caller_, .timeout = kProbeTimeout};
    servers_.query(std::move(question), std::move(read))
        .then([self = shared_from_this(), next](const Result<model::Answer>& answer) {
          (*self.*next)(answer);
        });
  }

  /// False if the probe has ended with an error.
  template <class Reply>
  bool decode(const Result<std::string>& bytes, Reply& reply) {
    const Status status = bytes.ok() ? codec::from_msgpack(*bytes, reply) : bytes.status();
    if (!status.ok()) done_(status);
    return status.ok();
  }

  void on_stats(const Result<std::string>& bytes) {
    ProbeReply reply;
    if (!decode(bytes, reply)) return;
    if (reply.acls_enabled)
      return done_(RevealedDefaults{*reply.acls_enabled, reply.acl_allow, reply.intention_allow});
    query(
        model::GetAclRecord{
            .kind = model::AclKind::kToken, .secret = std::string(model::kAnonymousSecret), .expanded = true},
        &DefaultsProbe::on_anonymous_token);
  }

  void on_anonymous_token(const Result<model::Answer>& answer) {
    if (base::reason_of(answer.status()) == base::Reason::kAclsDisabled) {
      found_ = {.acls_enabled = false, .acl_allow = true};
      return match_intentions();
    }
    if (!answer.ok()) return done_(answer.status());
    const auto& records = std::get<model::AclRecords>(answer->value());
    if (records.empty()) return done_(Status(Code::kUnavailable, "the anonymous token does not exist yet"));
    const std::string& datacenter = servers_.options().datacenter;
    const Result<acl::Rules> rules = model::rules_of(model::policies_in(records, datacenter));
    const auto resource = rules.ok() ? undecided_resource(*rules, name_) : std::nullopt;
    if (!resource) return match_intentions();
    std::string arguments;
    codec::MsgpackWriter writer(arguments);
    writer.map(2);
    writer.field("Datacenter", datacenter);
    writer.raw("Requests");
    writer.array(1);
    writer.map(3);
    writer.field("Access", std::string_view("write"));
    writer.field("Resource", to_string(*resource));
    writer.field("Segment", name_);
    call("ACL.Authorize", std::move(arguments), &DefaultsProbe::on_authorized);
  }

  void on_authorized(const Result<std::string>& bytes) {
    std::vector<ProbeReply> replies;
    if (!decode(bytes, replies)) return;
    if (replies.size() == 1) found_.acl_allow = replies.front().allow;
    match_intentions();
  }

  void match_intentions() { query(model::MatchIntentions{false, {name_}}, &DefaultsProbe::on_matches); }

  /// An intention from "*" to "*" would answer in place of the default.
  void on_matches(const Result<model::Answer>& answer) {
    if (acl::is_denial(answer.status()) && caller_ != token_) {
      caller_ = token_;
      return match_intentions();
    }
    if (acl::is_denial(answer.status()) || base::reason_of(answer.status()) == base::Reason::kConnectDisabled)
      return done_(found_);
    if (!answer.ok()) return done_(answer.status());
    for (const auto& [name, matches] : std::get<model::IntentionLists>(answer->value())) {
      if (model::find_decisive(matches, name_) != nullptr) return done_(found_);
    }
    if (std::exchange(checked_, true)) {  // there was no such intention before the check either
      found_.intention_allow = allowed_;
      return done_(found_);
    }
    std::string arguments;
    codec::MsgpackWriter writer(arguments);
    writer.map(3);
    writer.raw("Check");
    writer.map(3);
    writer.field("DestinationName", name_);
    writer.field("SourceName", name_);
    writer.field("SourceType", std::string_view("consul"));
    writer.field("Datacenter", servers_.options().datacenter);
    writer.field("Token", caller_);
    call("Intention.Check", std::move(arguments), &DefaultsProbe::on_checked);
  }

  void on_checked(const Result<std::string>& bytes) {
    if (acl::is_denial(bytes.status())) {
      checked_ = false;
      return on_matches(bytes.status());
    }
    ProbeReply reply;
    if (!decode(bytes, reply)) return;
    allowed_ = reply.allow;
    match_intentions();
  }

  rpc::Client& servers_;
  const std::string name_, token_;
  Async<RevealedDefaults>::Callback done_;
  std::string caller_;  ///< the token that reads intentions
  RevealedDefaults found_;
  bool checked_ = false, allowed_ = false;
};

}  // namespace

Async<RevealedDefaults> probe_defaults(rpc::Client& servers, const std::string& unused_name,
                                       const std::string& token) {
  return Async<RevealedDefaults>::pending(
      [&servers, unused_name, token](Async<RevealedDefaults>::Callback done) {
        std::make_shared<DefaultsProbe>(servers, unused_name, token, std::move(done))->start();
      });
}

}  // namespace discovery::client
