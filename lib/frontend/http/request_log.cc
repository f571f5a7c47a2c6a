#include "lib/frontend/http/request_log.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/frontend/http/path.h"
#include "lib/frontend/http/redaction.h"
#include "lib/frontend/http/relayed_exchange.h"
#include "lib/model/acl/acl.h"

namespace discovery::http {
namespace {

constexpr std::string_view kUnit = "agent.http";

/// Longer names stand in no header.
constexpr std::size_t kLongestName = 1024;

std::string who_decided(acl::RuleIndex& index, const std::vector<model::AclPolicyPtr>& policies,
                        const acl::Use& lacking) {
  acl::Rules rules;
  std::vector<model::AclPolicyPtr> sources;  // of each rule
  for (const model::AclPolicyPtr& policy : policies) {
    const acl::Rules own = index.candidates(policy->id + policy->hash, policy->rules, lacking.name);
    rules.insert(rules.end(), own.begin(), own.end());
    sources.resize(rules.size(), policy);
  }
  index.trim();
  const acl::Rule* const rule = acl::deciding_rule(rules, lacking.resource, lacking.name);
  if (rule == nullptr) return "the default policy, because no rule matches";
  // A whole tree of keys was wanted, or the policy has just been changed.
  if (acl::access_by(*rule, lacking.resource) >= lacking.access) return "a rule for a name below this one";
  const model::AclPolicy& source = *sources[static_cast<std::size_t>(rule - rules.data())];
  return acl::to_string(*rule) + (source.name.starts_with("synthetic-")
                                      ? " of an identity"
                                      : " in the policy " + base::go_quote(source.name));
}

/// A request's target, its token left out.
std::string without_token(std::string_view target) {
  const auto [path, query] = split_target(target);
  std::string url(path);
  Params params;
  if (query.empty() || params.parse(query) != Params::Problem::kNone) return url;
  char separator = '?';
  for (const Params::Param& param : params) {
    url += std::exchange(separator, '&');
    append_query_escaped(url, param.name);
    if (param.value.empty()) continue;
    url += '=';
    if (param.name == "token") {
      url += "<hidden>";
    } else {
      append_query_escaped(url, param.value);
    }
  }
  return url;
}

/// Passes an answer on and ends with it. Texts are made when there is something to tell, which is rare.
class LoggedExchange final : public RelayedExchange {
 public:
  LoggedExchange(const Request& request, http1::Responder responder)
      : RelayedExchange(std::move(responder)),
        context_(request.context),
        env_(context_.env),
        method_(request.message.method),
        target_(request.message.target),
        token_(context_.options.acl_enabled ? request.token() : ""),
        address_(request.message.remote_address),
        port_(request.message.remote_port),
        began_(env_.log().wants(Level::kDebug) ? std::optional(env_.clock().monotonic()) : std::nullopt) {}

  void send(http1::Response&& response) override {
    if (response.status >= 400 && !response.body.empty() && method_ != "GET") {
      tell(Level::kError, "Request error", "error", error_text(response));
    }
    const auto lacking = response.status == 403 ? acl::read_refusal(response.body.view()) : std::nullopt;
    lacking && lacking->name.size() <= kLongestName ? explain(std::move(response), *lacking)
                                                    : pass_on(std::move(response));
  }

 private:
  std::string url() const { return redacted(without_token(target_), target_); }
  /// A lacking permission names the caller's accessor ID, which is no secret.
  std::string error_text(const http1::Response& response) const {
    const std::string_view text = response.body.view();
    return redacted(text, acl::read_refusal(text) ? std::string_view("/") : target_);
  }
  void pass_on(http1::Response&& response) { RelayedExchange::send(std::move(response)); }

  /// Whoever has a token may know its policies; of the anonymous one's only the log is told.
  void explain(http1::Response&& response, const acl::Use& lacking) {
    acl::Rule cure = acl::smallest_rule(lacking.resource, lacking.access, lacking.name);
    Params params;
    (void)params.parse(split_target(target_).query);
    cure.is_prefix = lacking.resource == acl::Resource::kKey && (params.has("recurse") || params.has("keys"));
    response.headers.add("X-Discovery-Would-Allow", acl::to_string(cure));
    if (!context_.around.shared->explanations.allow(env_.clock().monotonic()))
      return pass_on(std::move(response));

    const model::GetAclRecord own{.kind = model::AclKind::kToken,
                                  .secret = token_.empty() ? std::string(model::kAnonymousSecret) : token_,
                                  .expanded = true};
    model::Read read;
    read.consistency = Consistency::kStale;
    read.call = {.token = token_,
                 .datacenter = params.has("dc") ? std::string(params.get("dc")) : context_.options.datacenter,
                 .timeout = std::chrono::seconds(1)};
    context_.backend.query(own, read).then(
        [this, self = std::unique_ptr<LoggedExchange>(this), lacking, cure, where = read.call.datacenter,
         response = std::move(response)](const Result<model::Answer>& answer) mutable {
          const auto* records = answer.ok() ? std::get_if<model::AclRecords>(&answer->value()) : nullptr;
          if (records != nullptr && !records->empty()) {
            const std::string& accessor = model::id_of(records->front());
            const std::string why =
                who_decided(context_.explained_rules, model::policies_in(*records, where), lacking);
            if (accessor != acl::kAnonymous) response.headers.add("X-Discovery-Denied-By", why);
            env::log_event(env_.log(), Level::kWarn, "agent.acl", "Permission denied",
                           {{"accessorID", accessor},
                            {"url", url()},
                            {"denied_by", redacted(why, "/")},
                            {"would_allow", redacted(acl::to_string(cure), "/")}});
          }
          self.release()->pass_on(std::move(response));
        });
  }

  void end() noexcept override {
    const std::unique_ptr<LoggedExchange> self(this);
    if (!began_) return;
    tell(Level::kDebug, "Request finished", "latency",
         base::format_go_duration(env_.clock().monotonic() - *began_));
  }
  void tell(Level level, std::string_view what, std::string_view key, std::string_view value) const {
    const std::string from = address_ + ":" + std::to_string(port_);
    env::log_event(env_.log(), level, kUnit, what,
                   {{"method", method_}, {"url", url()}, {"from", from}, {key, value}});
  }

  Context& context_;
  env::Env& env_;
  const std::string method_;
  const std::string target_;
  const std::string token_;
  const std::string address_;
  const std::uint16_t port_;
  const std::optional<Duration> began_;  ///< if the end is to be told
};

}  // namespace

http1::Responder log_request(const Request& request, http1::Responder responder) {
  const bool reads = request.method == Method::kGet || request.message.method == "HEAD";
  if (!request.context.options.acl_enabled &&
      !request.context.env.log().wants(reads ? Level::kDebug : Level::kError))
    return responder;
  return http1::Responder(*new LoggedExchange(request, std::move(responder)));
}

}  // namespace discovery::http
