#include "lib/backends/kubernetes/access.h"

#include <utility>

namespace discovery::backends::kubernetes {
namespace {

Result<std::shared_ptr<const tls::Context>> make_tls(const cloud::ClusterAccess& cluster) {
  if (!cluster.server.tls) return std::shared_ptr<const tls::Context>();
  const auto context = tls::Context::create(cluster.tls);
  return context.ok() ? context : in_context("certificates for the API server", context.status());
}

}  // namespace

AccessSource::AccessSource(env::Env& env, const std::string& kubeconfig)
    : env_(env), entry_{{{"kubeconfig", kubeconfig}}}, variables_(cloud::Variables::of_process()) {}

Status AccessSource::load() {
  if (plugin_) return {};  // it is about to deliver new credentials
  cloud::Lookup lookup(entry_, variables_, env_);
  Result<cloud::ClusterAccess> cluster = cloud::load_cluster_access(lookup);
  if (!cluster.ok()) return lookup.result(cluster.status()).status();
  if (!cluster_.server.authority.empty() && cluster->server.to_string() != server()) {
    Status moved{Code::kFailedPrecondition, "the kubeconfig now selects " + cluster->server.to_string() +
                                                "; this agent stays with " + server()};
    env_.log().write(Level::kWarn, "kubernetes", moved.message());
    return moved;
  }
  const auto tls = make_tls(*cluster);
  if (!tls.ok()) return tls.status();
  for (const std::string& warning : lookup.warnings) env_.log().write(Level::kWarn, "kubernetes", warning);
  cluster_ = *std::move(cluster);
  tls_ = *tls;
  needs_plugin_ = cluster_.plugin.has_value();
  return {};
}

void AccessSource::get(Callback<Access> done) {
  if (!needs_plugin_) return done(current());
  waiting_.push_back(std::move(done));
  if (plugin_) return;
  plugin_ = env_.spawn(cluster_.plugin->program,
                       [this](const Result<env::ProcessResult>& result) { on_plugin_result(result); });
}

void AccessSource::on_plugin_result(const Result<env::ProcessResult>& result) {
  cloud::Lookup lookup(entry_, variables_, env_);
  const Result<cloud::PluginCredentials> credentials =
      cloud::read_plugin_result(lookup, *cluster_.plugin, result);
  Status status = credentials.ok() ? Status() : lookup.result(credentials.status()).status();
  if (credentials.ok()) {
    cluster_.token = credentials->token;
    cluster_.tls.identity_text = credentials->identity_pem;
    const auto tls = make_tls(cluster_);
    status = tls.status();
    if (tls.ok()) tls_ = *tls;
  }
  needs_plugin_ = !status.ok();
  plugin_.reset();
  // Not kNotFound, which stands for a missing object.
  if (!status.ok() && !is_transient(status)) status = {Code::kFailedPrecondition, status.message()};
  for (Callback<Access>& done : std::exchange(waiting_, {})) status.ok() ? done(current()) : done(status);
}

Result<Access> AccessSource::current() {
  if (!cluster_.token_file.empty()) {
    const Result<std::string> token = cloud::Lookup(entry_, variables_, env_).read_token(cluster_.token_file);
    // As in client-go, the last token serves while its file is being replaced.
    if (!token.ok() && cluster_.token.empty())
      return Status(Code::kFailedPrecondition, token.status().message());
    if (token.ok()) cluster_.token = *token;
  }
  const health::Url& server = cluster_.server;
  const std::string& own_proxy = cluster_.proxy_url;
  const auto proxy = http1::select_proxy(
      own_proxy.empty() ? variables_.proxies() : http1::ProxySettings{own_proxy, own_proxy}, server.tls,
      server.host, server.port);
  if (!proxy.ok()) return Status(Code::kFailedPrecondition, proxy.status().message());
  Access access{
      server, {server.host, server.port, server.tls, false, cluster_.tls_server_name, {}, *proxy}, tls_};
  if (!cluster_.basic_auth.empty()) access.authorization = "Basic " + cluster_.basic_auth;
  if (!cluster_.token.empty()) access.authorization = "Bearer " + cluster_.token;
  return access;
}

}  // namespace discovery::backends::kubernetes
