#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/acl_records.h"
#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/acl/authorizer.h"
#include "lib/model/acl/explain.h"
#include "lib/model/acl/rules.h"

namespace discovery::cli {
namespace {

/// What somebody wants, as refusals write it: "key:read".
struct Wish {
  acl::Resource resource{};
  acl::Access access{};
};

Result<Wish> parse_wish(std::string_view text) {
  const std::size_t colon = text.find(':');
  const acl::Access access =
      colon == std::string_view::npos ? acl::Access::kNone : acl::to_access(text.substr(colon + 1));
  for (std::size_t at = 0; at < acl::kResources; ++at) {
    const auto resource = static_cast<acl::Resource>(at);
    if (access > acl::Access::kDeny && text.substr(0, colon) == acl::to_string(resource))
      return Wish{resource, access};
  }
  return invalid_argument(
      "\"" + std::string(text) +
      "\" is not a permission; use the form of a denial, such as key:read or service:write");
}

struct AclDecision {
  bool allowed = false;
  std::string permission{}, name{}, default_policy{};
  std::string rule{}, policy{};  ///< that decide; empty if the default policy does
  std::string granting_rule{};   ///< empty if it is allowed
};

class AclExplain final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd acl explain [options] -accessor-id ID RESOURCE:ACCESS [NAME]\n"
           "\n"
           "  Explains why a token has or lacks a permission: which rule of which policy decides, and\n"
           "  what would grant it. Give the permission as it appears in the denial:\n"
           "\n"
           "      $ discoveryd acl explain -accessor-id 6a1253d2 key:write config/web\n";
  }
  void declare(FlagSet& flags) override {
    flags.add({"accessor-id", "id", "The token's accessor ID, or a unique prefix. Required."}, id_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (id_.empty()) return fail(context, "Must specify the -accessor-id parameter");
    if (args.empty() || args.size() > 2) return fail_with_help(context, *this);
    const Result<Wish> wish = parse_wish(args[0]);
    if (!wish.ok()) return fail(context, wish.status().message());
    const std::string name = args.size() == 2 ? args[1] : "";
    if (name.empty() && acl::has_names(wish->resource))
      return fail(context, "Rules about " + std::string(acl::to_string(wish->resource)) +
                               " apply to names: add the NAME argument from the denial message");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> id = find_acl_id(*client, AclKind::kToken, id_);
    if (!id.ok()) return fail(context, "Error determining token ID: ", id.status());
    const Result<std::string> body =
        client->call({.path = "/v1/acl/token/" + escape_path(*id), .query = {{"expanded", "true"}}});
    if (!body.ok()) return fail(context, "Error reading token: ", body.status());
    const Result<rapidjson::Document> token = parse_reply(*body);
    if (!token.ok()) return fail(context, "Error reading token: ", token.status());
    const AclDecision decision = decide(*token, *wish, name);
    if (format_.is_json()) return print_json_text(context, as_json(decision));
    print(context, decision);
    return kExitSuccess;
  }

 private:
  static AclDecision decide(const rapidjson::Value& token, const Wish& wish, const std::string& name) {
    acl::Rules rules;
    std::vector<std::string> policies;  // of each rule
    const rapidjson::Value* const all = find_member(token, "ExpandedPolicies");
    for (rapidjson::SizeType at = 0; all != nullptr && all->IsArray() && at < all->Size(); ++at) {
      const Result<acl::Rules> own = acl::parse_rules(text_of((*all)[at], "Rules"));
      if (!own.ok()) continue;
      rules.insert(rules.end(), own->begin(), own->end());
      policies.resize(rules.size(), text_of((*all)[at], "Name"));
    }
    const std::string otherwise = text_of(token, "AgentACLDefaultPolicy");
    using Default = acl::Authorizer::Default;
    const acl::Authorizer rights(rules, otherwise == "allow" ? Default::kAllow : Default::kDeny);
    AclDecision decision{
        .allowed = rights.allows(wish.resource, wish.access, name),
        .permission =
            std::string(acl::to_string(wish.resource)).append(":").append(acl::to_string(wish.access)),
        .name = name,
        .default_policy = otherwise};
    if (const acl::Rule* rule = acl::deciding_rule(rules, wish.resource, name)) {
      decision.rule = acl::to_string(*rule);
      decision.policy = policies[static_cast<std::size_t>(rule - rules.data())];
    }
    if (!decision.allowed)
      decision.granting_rule = acl::to_string(acl::smallest_rule(wish.resource, wish.access, name));
    return decision;
  }

  static void print(Context& context, const AclDecision& decision) {
    context.out << (decision.allowed ? "Allowed: " : "Denied: ") << decision.permission;
    if (!decision.name.empty()) context.out << " on " << base::go_quote(decision.name);
    if (decision.rule.empty()) {
      context.out << "\nNo rule matches, and the default policy is " << decision.default_policy << '\n';
    } else {
      context.out << "\nBecause of: " << decision.rule << "\nIn the policy: " << decision.policy << '\n';
    }
    if (!decision.allowed) context.out << "This would allow it: " << decision.granting_rule << '\n';
  }

  static std::string as_json(const AclDecision& decision) {
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.field("Allowed", decision.allowed);
    writer.field("Permission", decision.permission);
    writer.field("Name", decision.name);
    writer.field("Rule", decision.rule);
    writer.field("Policy", decision.policy);
    writer.field("DefaultPolicy", decision.default_policy);
    writer.field("GrantingRule", decision.granting_rule);
    writer.end_object();
    return json;
  }

  HttpOptions http_;
  OutputFormat format_;
  std::string id_;
};

class AclLearn final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd acl learn [options]\n"
           "\n"
           "  Records the permissions that tokens use, on all servers and on the queried agent, and\n"
           "  prints the smallest policy for each token. Give a program a broad token, let it work,\n"
           "  and use the output:\n"
           "\n"
           "      $ discoveryd acl learn -duration 10m -accessor-id 6a1253d2 > web.hcl\n"
           "      $ discoveryd acl policy create -name web -rules @web.hcl\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"duration", "duration", "How long to record. Default: 1m."}, duration_);
    flags.add({"accessor-id", "id", "Record only tokens with this accessor ID prefix."}, id_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    std::string body;  // as a stream, which may take any time
    const auto answer =
        client->stream({.method = "POST", .path = "/v1/acl/learn", .query = {{"duration", duration_}}},
                       [&body](std::string_view piece) {
                         body += piece;
                         return true;
                       });
    if (!answer.ok()) return fail(context, "Error recording permissions: ", answer.status());
    std::map<std::string, std::string> policies;
    if (Status status =
            answer->status == kOk ? codec::from_json(body, policies) : unexpected_response(*answer);
        !status.ok())
      return fail(context, "Error recording permissions: ", status);
    std::erase_if(policies, [this](const auto& policy) { return !policy.first.starts_with(id_); });
    if (format_.is_json())
      return print_json_text(context, codec::to_json(policies),
                             policies.empty() ? kExitFailure : kExitSuccess);
    if (policies.empty()) return fail(context, "No matching token used a permission within " + duration_);
    for (const auto& [accessor, rules] : policies) context.out << "# Token " << accessor << '\n' << rules;
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
  std::string duration_ = "1m", id_;
};

}  // namespace

std::unique_ptr<Command> make_acl_learn() { return std::make_unique<AclLearn>(); }
std::unique_ptr<Command> make_acl_explain() { return std::make_unique<AclExplain>(); }

}  // namespace discovery::cli
