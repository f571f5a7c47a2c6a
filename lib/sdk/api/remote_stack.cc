#include "lib/sdk/api/remote_stack.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/gunzip_stream.h"
#include "lib/foundation/base/snapshot_tar.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/env/computed_by.h"
#include "lib/sdk/api/option_checks.h"

namespace discovery::api {
namespace {

Result<remote::Options> to_remote(const AgentOptions& options) {
  remote::Options remote;
  remote.urls = options.remote_urls;
  if (remote.urls.empty()) return bad_option("remote_urls", "the URL of the remote agent is required");
  for (std::string& url : remote.urls) {
    const bool is_host_and_port = url.find(':') != std::string::npos && url.find('/') == std::string::npos;
    if (is_host_and_port) url.insert(0, names_certificates(options.tls) ? "https://" : "http://");
    const auto parsed = remote::parse_server_url(url);
    if (parsed.ok()) continue;
    // A mistyped etcd URL may hold a password.
    const auto given = base::split_url(url).scheme;
    const std::string scheme = base::to_lower(given.value_or(""));
    if (!given || scheme.starts_with("http") || scheme == "unix")
      return bad_option("remote_urls", parsed.status().message());
    return bad_option("remote_urls", "unsupported protocol scheme " + base::go_quote(*given) +
                                         "; use http, https, unix, kubernetes, etcd, dns or file");
  }
  const Result<std::string> token = read_token(options);
  if (!token.ok()) return token.status();
  const Result<tls::Context::Options> tls = to_context_options(options.tls);
  if (!tls.ok()) return bad_option("tls", tls.status().message());
  if (options.max_blocking_queries == 0) return bad_option("max_blocking_queries", "must be at least 1");
  remote.limits.max_waiting = options.max_blocking_queries;
  if (options.max_concurrent_calls > 0) remote.limits.max_calls = options.max_concurrent_calls;
  remote.token = *token;
  remote.observer = options.observer;
  remote.cache_dir = options.data_dir;
  remote.tls = *tls;
  remote.tls_server_name = options.tls.server_name;
  return remote;
}

remote::Traffic raw_traffic(std::string_view target) {
  if (target.starts_with("/v1/session/renew/") || target.starts_with("/v1/session/monitor/"))
    return remote::Traffic::kRenewal;
  for (const std::string_view parameter : base::split(target.substr(target.find('?') + 1), '&')) {
    if (parameter.starts_with("index=") || parameter.starts_with("hash=")) return remote::Traffic::kLongPoll;
  }
  return remote::Traffic::kProgram;
}

constexpr std::size_t kMaxVerifiedArchives = 64;

Status check_archive(std::string_view archive) {
  base::GunzipStream gzip;
  base::SnapshotTar tar(0, /*checks_sums=*/true);
  std::string state;
  Status status = gzip.add(archive, [&](std::string_view bytes) {
    Status added = tar.add(bytes);
    tar.drain_state(state);
    return added;
  });
  if (status.ok()) status = gzip.finish();
  return status.ok() ? tar.verify() : status;
}

/// Consul and versions before 0.3 relay a truncated snapshot as a complete response.
Async<http1::ClientResponse> verify_archive(env::Workers& workers, http1::ClientResponse response) {
  return env::computed_by<http1::ClientResponse>(
      workers, [response = std::move(response)]() mutable -> Result<http1::ClientResponse> {
        if (Status status = base::prepare_digests(); !status.ok()) return status;
        const Status status = check_archive(response.body);
        if (status.ok()) return std::move(response);
        return Status(Code::kUnavailable,
                      "the snapshot from the agent is incomplete or damaged: " + status.message());
      });
}

}  // namespace

Status RemoteStack::start() {
  Result<remote::Options> remote = to_remote(options_);
  if (!remote.ok()) return remote.status();
  if (const Status status = options_.data_dir.empty() ? Status() : base::prepare_digests(); !status.ok())
    return {status.code(), "AgentOptions::data_dir: " + status.message()};
  const auto uses_tls = [](const std::string& url) { return remote::parse_server_url(url)->tls; };
  if (names_certificates(options_.tls) && std::none_of(remote->urls.begin(), remote->urls.end(), uses_tls))
    env_.log().write(Level::kWarn, "api", "AgentOptions::tls has no effect, because no URL uses https");
  auto backend = remote::RemoteBackend::create(env_, *remote);
  if (!backend.ok()) return {backend.status().code(), "AgentOptions::tls: " + backend.status().message()};
  backend_ = *std::move(backend);
  program_.emplace(*backend_, remote->token);
  agent_ = std::make_unique<remote::RemoteAgent>(env_, *backend_);
  events_ = std::make_unique<remote::RemoteEvents>(env_, *backend_);
  metrics_.on_collect([this] { show_link(); });
  return {};
}

Status RemoteStack::set_credentials(AgentOptions options) {
  const Result<remote::Options> remote = to_remote(options);
  if (Status status = remote.ok() ? backend_->set_credentials(*remote) : remote.status(); !status.ok())
    return status;
  if (program_->set_token(remote->token)) agent_->on_token_changed();
  options_ = std::move(options);
  return {};
}

Status RemoteStack::reload_token() {
  const Result<std::string> token = read_token(options_);
  if (!token.ok()) return token.status();
  backend_->set_token(*token);
  if (program_->set_token(*token)) agent_->on_token_changed();
  return {};
}

Status RemoteStack::reload_certificates() {
  AgentOptions options = options_;
  options.token = default_token();
  options.token_file.clear();
  const Result<remote::Options> remote = to_remote(options);
  return remote.ok() ? backend_->set_credentials(*remote) : remote.status();
}

void RemoteStack::request(http1::ClientRequest request, const Call& call, Responded done) {
  const bool writes = request.method != "GET";
  const std::string_view target = request.target;
  if (!writes && target.substr(0, target.find('?')) == "/v1/snapshot") {
    done = [this, next = std::move(done)](Result<http1::ClientResponse> response) mutable {
      if (!response.ok() || response->status != 200) return next(std::move(response));
      if (!verifying_) verifying_ = env_.make_waiting_workers(kMaxVerifiedArchives);
      verify_archive(*verifying_, *std::move(response)).then(std::move(next));
    };
  }
  const remote::Traffic traffic = raw_traffic(target);
  backend_->link().call({.message = std::move(request), .repeatable = !writes, .traffic = traffic}, call,
                        [writes, done = std::move(done)](remote::Ending ending) mutable {
                          if (ending.response.ok()) return done(std::move(ending.response));
                          done(remote::failure_of(ending.response.status(), ending.sent, writes));
                        });
}

void RemoteStack::register_services(std::vector<model::ServiceSpec> specs, const Call& call, Done done) {
  agent_->register_services(std::move(specs), call).then(std::move(done));
}

void RemoteStack::deregister_service(const std::string& id, const Call& call, Done done) {
  agent_->deregister_service(id, call).then(std::move(done));
}

void RemoteStack::set_maintenance(const std::string& id, bool enable, const std::string& reason,
                                  const Call& call, Done done) {
  agent_->set_service_maintenance(id, enable, reason, call).then(std::move(done));
}

void RemoteStack::show_link() {
  const auto set = [this](const char* name, std::size_t level) {
    metrics_.set(metrics_.series(metrics::Kind::kGauge, name), static_cast<double>(level));
  };
  const remote::LinkFacts facts = backend_->facts();
  set("remote.up", facts.up ? 1 : 0);
  set("remote.idle_connections", facts.idle_connections);
  set("remote.queries_waiting", facts.waiting);
  set("remote.watches", facts.questions);
  set("remote.watches_streamed", facts.streamed);
  set("remote.stream_bytes", facts.stream_bytes);
}

void RemoteStack::shutdown(Duration grace, UniqueFunction<void()> done) {
  // What was changed last, such as a service that was deregistered, shall still arrive.
  ended_ = std::move(done);
  patience_ = env_.make_timer();
  patience_->start(grace, [this] {
    env_.log().write(Level::kWarn, "remote", "stopping before the agent has confirmed all changes");
    end();
  });
  flush([this] { end(); });
}

void RemoteStack::flush(UniqueFunction<void()> done) {
  agent_->retry_now();
  backend_->link().when_settled(std::move(done));
}

void RemoteStack::end() {
  if (!ended_) return;
  patience_.reset();
  // Who still waits is told that it is over.
  events_.reset();
  agent_.reset();
  backend_.reset();
  std::exchange(ended_, nullptr)();
}

node::Parts RemoteStack::parts() {
  return {.env = &env_,
          .backend = &*program_,
          .local = agent_.get(),
          .events = events_.get(),
          .metrics = &metrics_,
          .in_process = false,
          .ends_with_process = false};
}

}  // namespace discovery::api
