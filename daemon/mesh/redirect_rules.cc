#include "daemon/mesh/redirect_rules.h"

#include <algorithm>
#include <cctype>
#include <string_view>

#include "lib/foundation/base/strings.h"

namespace discovery::cli {
namespace {

/// Collects lines, and the first value that could change their meaning.
class RuleScript {
 public:
  void line(const std::string& text) { text_ += text + '\n'; }

  std::string word(std::string_view flag, const std::string& value) {
    const auto plain = [](char c) {
      return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
             std::string_view("._:/-").find(c) != std::string_view::npos;
    };
    if (value.empty() || value.starts_with('-') || !std::all_of(value.begin(), value.end(), plain))
      reject(flag, value);
    return value;
  }
  std::string port(std::string_view flag, int value) {
    if (value < 1 || value > 65535) reject(flag, std::to_string(value));
    return std::to_string(value);
  }
  void exempt(const std::string& match, std::string_view flag, const std::vector<std::string>& values) {
    for (const std::string& value : values) line("-A " + match + " " + word(flag, value) + " -j RETURN");
  }

  Result<std::string> result() const { return failure_.ok() ? Result<std::string>(text_) : failure_; }

 private:
  void reject(std::string_view flag, const std::string& value) {
    if (failure_.ok())
      failure_ = invalid_argument("invalid value " + base::go_quote(value) + " for " + std::string(flag));
  }

  std::string text_;
  Status failure_;
};

/// With a port, only queries to the agent's address are redirected; without, all are.
void add_dns_rules(RuleScript& script, const Redirection& redirection) {
  if (redirection.dns_address.empty() && redirection.dns_port == 0) return;
  const std::string address =
      redirection.dns_address.empty() ? "127.0.0.1" : script.word("-consul-dns-ip", redirection.dns_address);
  std::string rule = " --dport 53 -j DNAT --to-destination " + address;
  if (redirection.dns_port != 0)
    rule = " -d " + address + rule + ":" + script.port("-consul-dns-port", redirection.dns_port);
  script.line("-A CONSUL_DNS_REDIRECT -p udp" + rule);
  script.line("-A CONSUL_DNS_REDIRECT -p tcp" + rule);
}

}  // namespace

std::vector<std::string> redirect_hooks() {
  return {"OUTPUT -p udp --dport 53 -j CONSUL_DNS_REDIRECT",
          "OUTPUT -p tcp --dport 53 -j CONSUL_DNS_REDIRECT", "OUTPUT -p tcp -j CONSUL_PROXY_OUTPUT",
          "PREROUTING -p tcp -j CONSUL_PROXY_INBOUND"};
}

Result<std::string> redirect_script(const Redirection& redirection, const std::vector<std::string>& hooks) {
  RuleScript script;
  script.line("*nat");
  for (const char* chain :
       {"PROXY_INBOUND", "PROXY_IN_REDIRECT", "PROXY_OUTPUT", "PROXY_REDIRECT", "DNS_REDIRECT"})
    script.line(std::string(":CONSUL_") + chain + " - [0:0]");
  add_dns_rules(script, redirection);

  script.exempt("CONSUL_PROXY_OUTPUT -m owner --uid-owner", "-proxy-uid", {redirection.proxy_uid});
  script.exempt("CONSUL_PROXY_OUTPUT -m owner --uid-owner", "-exclude-uid", redirection.excluded_uids);
  script.exempt("CONSUL_PROXY_OUTPUT -p tcp --dport", "-exclude-outbound-port",
                redirection.excluded_outbound_ports);
  script.exempt("CONSUL_PROXY_OUTPUT -d", "-exclude-outbound-cidr", redirection.excluded_cidrs);
  script.line("-A CONSUL_PROXY_OUTPUT -d 127.0.0.1/32 -j RETURN");
  script.line("-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT");
  script.line("-A CONSUL_PROXY_REDIRECT -p tcp -j REDIRECT --to-ports " +
              script.port("-proxy-outbound-port", redirection.outbound_port));

  script.exempt("CONSUL_PROXY_INBOUND -p tcp --dport", "-exclude-inbound-port",
                redirection.excluded_inbound_ports);
  script.line("-A CONSUL_PROXY_INBOUND -p tcp -j CONSUL_PROXY_IN_REDIRECT");
  script.line("-A CONSUL_PROXY_IN_REDIRECT -p tcp -j REDIRECT --to-ports " +
              script.port("-proxy-inbound-port", redirection.inbound_port));

  for (const std::string& hook : hooks) script.line("-A " + hook);
  script.line("COMMIT");
  return script.result();
}

}  // namespace discovery::cli
