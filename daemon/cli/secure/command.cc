// The command `secure`.

#include <chrono>
#include <filesystem>
#include <functional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/secure/directory.h"
#include "daemon/cli/secure/install.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"

namespace discovery::cli {
namespace {

/// Repeats a request until it gets 200. A new cluster needs a moment to listen, elect a leader, install the
/// management token and report its feature level.
Status retry(const std::function<Result<ApiResponse>()>& send) {
  constexpr int kServerError = 500;
  const auto start = std::chrono::steady_clock::now();
  while (true) {
    const Result<ApiResponse> response = send();
    if (response.ok() && response->status == kOk) return {};
    const std::chrono::seconds patience(response.ok() && response->status >= kServerError ? 30 : 3);
    if (std::chrono::steady_clock::now() - start >= patience)
      return response.ok() ? unexpected_response(*response) : response.status();
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

/// Returns the secret of a new token that registers one node and answers DNS.
Result<std::string> create_client_token(ApiClient& client, const std::string& node,
                                        const std::string& datacenter, const std::string& accessor) {
  env::SystemRandom random;
  std::string secret = env::random_uuid(random);
  const ApiRequest request{.method = "PUT",
                           .path = "/v1/acl/token",
                           .body = R"({"AccessorID":")" + accessor + R"(","SecretID":")" + secret +
                                   R"(","Description":)" + base::go_quote("Agent and DNS token of " + node) +
                                   R"(,"NodeIdentities":[{"NodeName":)" + base::go_quote(node) +
                                   R"(,"Datacenter":)" + base::go_quote(datacenter) +
                                   R"(}],"TemplatedPolicies":[{"TemplateName":"builtin/dns"}]})",
                           .content_type = "application/json"};
  const auto create = [&] {
    Result<ApiResponse> response = client.send(request);
    if (response.ok() && response->status == kOk) return response;
    // The write may have been committed all the same.
    Result<ApiResponse> stored = client.send({.path = "/v1/acl/token/" + accessor});
    return stored.ok() && stored->status == kOk ? stored : response;
  };
  Status status = retry([&] { return client.send({.path = "/v1/status/ready"}); });
  if (status.ok()) status = retry(create);
  if (status.ok()) return secret;
  return Status(status.code(),
                "cannot create the token of " + node + " (accessor ID " + accessor +
                    "): " + status.message() +
                    "\nStart the servers first, and run this on an agent of the cluster or set -http-addr.");
}

class Secure final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd secure [options] DIR [[NAME=]HOST...]\n"
           "\n"
           "  Generates the files of a production cluster in DIR: a certificate authority, the\n"
           "  management token, and a directory for the server on each HOST, an IP address or host\n"
           "  name. Agents get TLS, gossip encryption, default-deny ACLs, backups, an audit log and\n"
           "  metrics. NAME names the node and its directory; the default is server-N or client-N.\n"
           "\n"
           "      $ discoveryd secure cluster 10.0.0.1 10.0.0.2 10.0.0.3\n"
           "      $ discoveryd secure -install cluster/server-1\n"
           "      $ discoveryd secure -add-client cluster app-1=10.0.0.17\n"
           "      $ discoveryd secure -renew cluster\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"add-client", "", "Add client agents to DIR, and create their tokens in the running cluster."},
              add_client_);
    flags.add({"add-server", "", "Add servers to DIR."}, add_server_);
    flags.add({"dc", "name", "Datacenter of a new cluster. Default: dc1."}, datacenter_);
    flags.add({"install", "",
               "Install one agent's directory in /etc/discoveryd, and start or reload the systemd unit."},
              install_);
    flags.add({"renew", "", "Renew the certificates of all agents in DIR, or of those named after it."},
              renew_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    const int actions = int{add_client_} + int{add_server_} + int{install_} + int{renew_};
    if (actions > 1) return fail(context, "Use only one of -add-client, -add-server, -install and -renew");
    if (actions == 1 && !datacenter_.empty()) return fail(context, "-dc applies only to a new cluster");
    if (datacenter_.empty()) datacenter_ = "dc1";
    if (!agent::is_valid_datacenter(datacenter_))
      return fail(context, "-dc takes lower-case letters, digits, '-' and '_'");
    if (args.empty() || args.front().empty())
      return fail_with_help(context, *this, "Must specify a directory");
    if (args.size() == 1 && !install_ && !renew_)
      return fail_with_help(context, *this, "Must specify a directory and the address of each agent");
    if (install_ && args.size() > 1) return fail_too_many(context, "1", args.size());
    const std::string root = (std::filesystem::absolute(args.front()) / "").lexically_normal().parent_path();
    if (const Status status = act(context, root, std::span(args).subspan(1)); !status.ok())
      return fail(context, status.message());
    if (!install_)
      context.out << "\nCopy each agent's directory to its machine, and run there as root:\n\n"
                     "  discoveryd secure -install DIRECTORY\n\n"
                  << (renew_ ? "Reload an agent that reads its directory with -config-dir instead.\n" : "")
                  << (actions == 0 ? "Add clients with -add-client once the servers run.\n" : "")
                  << "When you are done, move ca-key.pem to offline storage.\n";
    return kExitSuccess;
  }

 private:
  Status act(Context& context, const std::string& root, std::span<const std::string> rest) const {
    if (renew_) return secure::renew_certificates(context, root, rest);
    if (add_server_)
      return secure::add_agents(context, root, true, rest, [&](const std::string&, const std::string&) {
        return secure::read_management_token(root);
      });
    if (!install_ && !add_client_) return secure::create_cluster(context, root, datacenter_, rest);
    Result<ApiClientConfig> api = http_.resolve(context.env);
    if (!api.ok()) return api.status();
    if (install_) return secure::install_agent(context, root, *api);
    if (api->token.empty()) {
      const Result<std::string> token = secure::read_management_token(root);
      if (!token.ok()) return token.status();
      api->token = *token;
    }
    Result<ApiClient> client = ApiClient::create(*std::move(api));
    if (!client.ok()) return client.status();
    env::SystemRandom random;
    std::string last_node, last_accessor;
    Status status = secure::add_agents(
        context, root, false, rest, [&](const std::string& node, const std::string& datacenter) {
          last_accessor = env::random_uuid(random);
          Result<std::string> secret = create_client_token(*client, node, datacenter, last_accessor);
          last_node = secret.ok() ? node : std::string();
          return secret;
        });
    // No file holds the secret of that token.
    if (std::error_code error; !status.ok() && !last_node.empty() &&
                               !std::filesystem::exists(root + "/" + last_node, error) && !error) {
      const auto deleted = client->send({.method = "DELETE", .path = "/v1/acl/token/" + last_accessor});
      if (!deleted.ok() || deleted->status != kOk)
        warn(context, "could not delete the unused token " + last_accessor);
    }
    return status;
  }

  HttpOptions http_;
  std::string datacenter_;
  bool add_client_ = false, add_server_ = false, install_ = false, renew_ = false;
};

}  // namespace

std::unique_ptr<Command> make_secure() { return std::make_unique<Secure>(); }

}  // namespace discovery::cli
