#include "lib/agent/cloud/kubeconfig.h"

#include <utility>
#include <vector>

#include "lib/agent/cloud/document.h"
#include "lib/agent/cloud/endpoint.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"

namespace discovery::cloud {
namespace {

constexpr const char* kServiceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token";
constexpr const char* kServiceAccountCa = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt";

/// A kubeconfig, or a part of one, and the file that it came from.
struct KubeSection {
  std::string path;
  Node node;

  std::string directory() const { return path.substr(0, path.rfind('/') + 1); }
  /// Relative paths start at the directory of the kubeconfig.
  std::string file(std::string_view key) const {
    const std::string& name = node[key].text;
    return name.empty() || name.starts_with('/') ? name : directory() + name;
  }
};

/// As in kubectl, the first file that defines a name wins.
Result<KubeSection> find_section(const std::vector<KubeSection>& configs, const std::string& kind,
                                 const std::string& name) {
  for (const KubeSection& config : configs) {
    const Node& found = config.node[kind + "s"].where("name", name);
    if (!found.empty()) return KubeSection{config.path, found[kind]};
  }
  return invalid_argument(kind + " " + base::go_quote(name) + " is not defined");
}

Result<std::string> read_pem_file(env::Files& files, const std::string& path) {
  Result<std::string> text = base::decode_pem_file(files.read(path, kMaxFileBytes));
  if (text.ok() && text->empty()) return invalid_argument(path + " is empty");
  return text;
}

/// The content of `KEY-data` or of the file `KEY`; empty if neither is set.
Result<std::string> read_pem_setting(env::Files& files, const KubeSection& section, const std::string& key) {
  if (const std::string& data = section.node[key + "-data"].text; !data.empty()) {
    const Result<std::string> decoded = base::decode_base64(data);
    return decoded.ok() ? base::decode_pem_file(decoded) : prefixed(key + "-data", decoded.status());
  }
  return section.node[key].empty() ? std::string() : read_pem_file(files, section.file(key));
}

Status apply_cluster(Lookup& lookup, const KubeSection& cluster, ClusterAccess& access) {
  const Result<health::Url> server = parse_endpoint("server", cluster.node["server"].text);
  if (!server.ok()) return server.status();
  access.server = *server;
  access.tls_server_name = cluster.node["tls-server-name"].text;
  const Result<std::string> ca = read_pem_setting(lookup.files, cluster, "certificate-authority");
  if (!ca.ok()) return ca.status();
  access.tls.ca_text = *ca;
  const Node& skip = cluster.node["insecure-skip-tls-verify"];
  access.tls.verify = !skip.truth().value_or(false);
  if (!skip.empty() && !skip.truth())
    return invalid_argument("insecure-skip-tls-verify must be true or false");
  if (!access.tls.verify && !ca->empty())
    return invalid_argument("insecure-skip-tls-verify and certificate-authority exclude each other");
  access.proxy_url = cluster.node["proxy-url"].text;
  return {};
}

Status apply_basic_auth(Lookup& lookup, const Node& user, ClusterAccess& access) {
  const std::string& name = user["username"].text;
  const std::string password = lookup.secret(user["password"].text);
  if (name.empty()) return password.empty() ? Status() : invalid_argument("\"password\" needs a username");
  if (!user["token"].empty() || !user["tokenFile"].empty())
    return invalid_argument("username and token exclude each other");
  if (is_confidential(access.server))
    access.basic_auth = lookup.secret(base::encode_base64(name + ":" + password));
  return {};
}

/// As in kubectl, the plugin is not used if the user has other credentials.
Status apply_exec(Lookup& lookup, const KubeSection& user, const Node& cluster, bool named,
                  ClusterAccess& access) {
  const bool has_credentials = !access.token.empty() || !access.token_file.empty() ||
                               !access.basic_auth.empty() || !access.tls.identity_text.empty();
  if (user.node["exec"].empty() || has_credentials || !is_confidential(access.server)) return {};
  if (!named)
    return invalid_argument(
        "an exec plugin runs only from a file that is named by kubeconfig=PATH in the entry or by "
        "KUBECONFIG");
  Result<ExecPlugin> plugin = plan_plugin(lookup, user.node["exec"], user.directory(), cluster, access.tls);
  if (!plugin.ok()) return prefixed("exec", plugin.status());
  access.plugin = *std::move(plugin);
  return {};
}

Status apply_user(Lookup& lookup, const KubeSection& user, ClusterAccess& access) {
  for (const char* key : {"auth-provider", "as", "as-uid", "as-groups", "as-user-extra"}) {
    if (!user.node[key].empty())
      return invalid_argument(
          "the user setting " + base::go_quote(key) +
          " is not supported; use exec, token, tokenFile or a client certificate, or join by a DNS name");
  }
  const Result<std::string> certificate = read_pem_setting(lookup.files, user, "client-certificate");
  if (!certificate.ok()) return certificate.status();
  const Result<std::string> key = read_pem_setting(lookup.files, user, "client-key");
  if (!key.ok()) return key.status();
  if (certificate->empty() != key->empty())
    return invalid_argument("client-certificate and client-key must be given together");
  if (!key->empty()) access.tls.identity_text = *certificate + "\n" + *key;
  const std::string token = lookup.secret(std::string(base::trim(user.node["token"].text)));
  if (is_confidential(access.server)) {
    access.token_file = user.file("tokenFile");
    access.token = token;
  } else if (!user.node.empty()) {
    lookup.warnings.emplace_back("credentials are not sent to another host without https");
  }
  return apply_basic_auth(lookup, user.node, access);
}

Result<ClusterAccess> access_from_context(Lookup& lookup, const std::vector<KubeSection>& configs,
                                          const std::string& name, bool named) {
  const Result<KubeSection> context = find_section(configs, "context", name);
  if (!context.ok()) return context.status();
  const Result<KubeSection> cluster = find_section(configs, "cluster", context->node["cluster"].text);
  if (!cluster.ok()) return cluster.status();
  ClusterAccess access{.context = name};
  if (Status status = apply_cluster(lookup, *cluster, access); !status.ok()) return status;
  if (context->node["user"].empty()) return access;
  const Result<KubeSection> user = find_section(configs, "user", context->node["user"].text);
  if (Status status = user.ok() ? apply_user(lookup, *user, access) : user.status(); !status.ok())
    return status;
  if (Status status = apply_exec(lookup, *user, cluster->node, named, access); !status.ok()) return status;
  return access;
}

Result<ClusterAccess> access_from_service_account(Lookup& lookup) {
  const std::string host = lookup.variables["KUBERNETES_SERVICE_HOST"];
  const std::uint16_t port = port_number(lookup.variables["KUBERNETES_SERVICE_PORT"]);
  if (host.empty() || port == 0)
    return Status(Code::kFailedPrecondition,
                  "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT must be set");
  const Result<health::Url> server =
      parse_endpoint("KUBERNETES_SERVICE_HOST", env::Endpoint{host, port}.to_string());
  if (!server.ok()) return server.status();
  const Result<std::string> ca = read_pem_file(lookup.files, kServiceAccountCa);
  if (!ca.ok()) return ca.status();
  return ClusterAccess{.server = *server, .tls = {.ca_text = *ca}, .token_file = kServiceAccountToken};
}

std::vector<std::string> named_kubeconfigs(const Lookup& lookup) {
  if (const std::string path = lookup.entry["kubeconfig"]; !path.empty()) return {path};
  std::vector<std::string> paths;
  const std::string list = lookup.variables["KUBECONFIG"];
  for (const std::string_view path : base::split(list, ':')) {
    if (!path.empty()) paths.emplace_back(path);
  }
  return paths;
}

}  // namespace

Result<ClusterAccess> load_cluster_access(Lookup& lookup, const std::string& context_name) {
  std::vector<std::string> paths = named_kubeconfigs(lookup);
  const bool named = !paths.empty();
  if (!named) paths.emplace_back("~/.kube/config");
  std::vector<KubeSection> configs;
  std::string reason;  // why no kubeconfig applies
  for (const std::string& given : paths) {
    const std::string path = lookup.variables.expand_home(given);
    const Result<std::string> bytes = lookup.files.read(path, kMaxFileBytes);
    reason = bytes.ok() ? path + " has no current-context" : bytes.status().message();
    if (!bytes.ok() && bytes.status().code() != Code::kResourceExhausted) continue;
    const Result<std::string> text = base::decode_user_file(path, bytes);
    if (!text.ok()) return text.status();
    Result<Node> root = read_yaml(*text);
    if (!root.ok()) return prefixed(path, root.status());
    configs.push_back({path, *std::move(root)});
  }
  for (const KubeSection& config : configs) {
    const std::string& context = context_name.empty() ? config.node["current-context"].text : context_name;
    if (context.empty()) continue;
    const Result<ClusterAccess> access = access_from_context(lookup, configs, context, named);
    return access.ok() ? access : prefixed(config.path, access.status());
  }
  Result<ClusterAccess> access = access_from_service_account(lookup);
  if (!access.ok()) return prefixed("no kubeconfig (" + reason + ") and no service account", access.status());
  if (named) lookup.warnings.push_back("using the pod's service account: " + reason);
  return access;
}

}  // namespace discovery::cloud
