#include "lib/sdk/backends/kubernetes/access.h"

#include <tuple>
#include <utility>

namespace discovery::backends::kubernetes {
namespace {

Result<std::shared_ptr<const tls::Context>> make_tls(const cloud::ClusterAccess& cluster) {
  if (!cluster.server.tls) return std::shared_ptr<const tls::Context>();
  const auto context = tls::Context::create(cluster.tls);
  return context.ok() ? context : in_context("certificates for the API server", context.status());
}

bool same_settings(const cloud::ClusterAccess& a, const cloud::ClusterAccess& b) {
  const auto settings = [](const cloud::ClusterAccess& of) {
    const env::ProcessOptions plugin = of.plugin.value_or(cloud::ExecPlugin()).program;
    return std::tuple(of.tls.ca_text, of.tls.identity_text, of.tls.verify, of.tls_server_name, of.proxy_url,
                      of.token_file, of.token, of.basic_auth, plugin.arguments, plugin.environment);
  };
  return settings(a) == settings(b);
}

}  // namespace

AccessSource::AccessSource(env::Env& env, const std::string& kubeconfig)
    : env_(env), entry_{{{"kubeconfig", kubeconfig}}}, variables_(cloud::Variables::of_process()) {}

Status AccessSource::load() {
  expire_plugin_result();
  return read_files();
}

Status AccessSource::refresh(std::uint64_t generation, bool expired) {
  if (generation != generation_) return {};
  if (expired) expire_plugin_result();
  Status status = read_files();
  if (status.ok()) {
    causes_.note_success();
  } else if (causes_.note_failure(status)) {
    env_.log().write(Level::kWarn, "kubernetes", status.message());
  }
  return status;
}

void AccessSource::expire_plugin_result() {
  if (cluster_.plugin && !std::exchange(needs_plugin_, true)) ++generation_;
}

Status AccessSource::read_files() {
  if (plugin_) return {};  // it is about to deliver new credentials
  cloud::Lookup lookup(entry_, variables_, env_);
  Result<cloud::ClusterAccess> cluster = cloud::load_cluster_access(lookup);
  const auto has_moved = [&] { return generation_ != 0 && cluster->server.to_string() != server(); };
  if ((!cluster.ok() || has_moved()) && !cluster_.context.empty())
    cluster = cloud::load_cluster_access(lookup, cluster_.context);
  if (!cluster.ok()) return lookup.result(cluster.status()).status();
  if (has_moved()) {
    return {Code::kFailedPrecondition, "the kubeconfig now selects " + cluster->server.to_string() +
                                           "; this agent stays with " + server()};
  }
  if (generation_ != 0 && same_settings(*cluster, configured_)) return {};
  const auto tls = make_tls(*cluster);
  if (!tls.ok()) return tls.status();
  for (const std::string& warning : lookup.warnings) env_.log().write(Level::kWarn, "kubernetes", warning);
  cluster_ = configured_ = *std::move(cluster);
  ++generation_;
  tls_ = *tls;
  needs_plugin_ = cluster_.plugin.has_value();
  return {};
}

void AccessSource::get(Callback<Access> done) {
  if (needs_plugin_ && !plugin_)
    (void)refresh(generation_, false);  // a failing plugin may have been replaced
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
  if (!status.ok() && !base::is_outage(status)) status = {Code::kFailedPrecondition, status.message()};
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
  access.generation = generation_;
  if (!cluster_.basic_auth.empty()) access.authorization = "Basic " + cluster_.basic_auth;
  if (!cluster_.token.empty()) access.authorization = "Bearer " + cluster_.token;
  return access;
}

}  // namespace discovery::backends::kubernetes
