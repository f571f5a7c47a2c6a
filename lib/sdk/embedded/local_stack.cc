#include "lib/sdk/embedded/local_stack.h"

#include <algorithm>

#include "lib/agent/config/explain.h"
#include "lib/agent/config/load.h"
#include "lib/agent/config/pending_change.h"
#include "lib/agent/local/local_agent.h"
#include "lib/agent/remote/options.h"
#include "lib/audit/entry.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"
#include "lib/foundation/filter/linked_re2.h"
#include "lib/model/catalog/validation.h"
#include "lib/net/http1/header_fields.h"
#include "lib/node/serving/local_request.h"
#include "lib/node/settings.h"
#include "lib/sdk/api/option_checks.h"
#include "lib/sdk/embedded/agent_config.h"
#include "lib/sdk/embedded/cluster_views.h"

namespace discovery::api {
namespace {

http1::ClientResponse to_client_response(const http1::Response& response) {
  http1::ClientResponse result{.status = response.status, .body = std::string(response.body.view())};
  http1::for_each_field(response.headers, [&](std::string_view name, std::string_view value) {
    result.headers.emplace_back(name, value);
  });
  return result;
}

}  // namespace

Status LocalStack::start() {
  Result<agent::Config> config = make_config(options_, env_.log());
  if (!config.ok()) return config.status();
  if (config->ports.serf_lan == 0 && options_.node.empty() && config->data_dir.empty()) {
    constexpr std::size_t kSuffixLength = 8;  // lets several such clients share a host
    options_.node = config->node_name += "-" + env::random_uuid(env_.random()).substr(0, kSuffixLength);
  }
  if (Status status = config->gossip ? check_addresses(*config) : Status(); !status.ok()) return status;
  host_.load_config = [this](const node::AgentHost::Loaded& done) { done(reread_config()); };
  host_.leaves_when_stopped = !config->server;
  host_.keeps_registrations = true;
  auto agent = node::AgentStack::create(env_, *std::move(config), std::move(host_));
  Status status = agent.status();
  if (status.ok()) {
    own_agent_ = *std::move(agent);
    agent_ = own_agent_.get();
    status = agent_->start();
  }
  if (status.ok()) return status;
  // The remedy is left out: it names the daemon's flags and keys, not options.
  return {status.code(), std::string(config::without_explanation(status.message()))};
}

/// Runs before the data directory is written, because a server records its address there.
Status LocalStack::check_addresses(const agent::Config& config) {
  const auto try_bind = [this](const std::string& address, int port) {
    return env_.listen({address, static_cast<std::uint16_t>(port)}, {}).status();
  };
  const std::pair<const char*, int> ports[] = {
      {"advertise", 0},
      {"gossip_port", config.lan.bind_addr.empty() ? config.ports.serf_lan : 0},
      {"server_port", config.server ? config.ports.server : 0}};
  for (const auto& [option, port] : ports) {
    if (const Status bound = try_bind(config.bind_addr, port); !bound.ok())
      return {bound.code(), bad_option(option, bound.message()).message()};
  }

  const std::string own = node::advertised_address(config);
  const auto is_other_host = [&](const std::string& member) {
    const auto endpoint = env::Endpoint::parse(member, 0);
    return endpoint && !try_bind(endpoint->address, 0).ok();
  };
  const bool is_host_local = own.starts_with("127.") || own == "::1" || model::is_any_address(own);
  if (!is_host_local ||
      std::none_of(config.lan.retry_join.begin(), config.lan.retry_join.end(), is_other_host))
    return {};
  unreachable_ = bad_option("advertise", "members on other hosts cannot reach this agent at " + own);
  env_.log().write(Level::kError, "api", unreachable_.message());
  return config.server ? unreachable_ : Status();  // such a client can still read
}

Status LocalStack::set_credentials(AgentOptions options) {
  agent::Config config = agent_->config();
  if (config.gossip && names_certificates(options_.tls) && !names_certificates(options.tls))
    return bad_option("tls", "TLS cannot be turned off while the agent runs");
  if (Status status = apply_credentials(options, config); !status.ok()) return status;
  if (Status status = agent_->reconfigure(std::move(config)); !status.ok()) return status;
  options_ = std::move(options);
  return {};
}

Status LocalStack::reload_token() {
  AgentOptions options = options_;
  options.tls = {};
  agent::Config config = agent_->config();
  const Status status = apply_credentials(options, config);
  return status.ok() ? agent_->set_tokens(std::move(config.acl.tokens)) : status;
}

Status LocalStack::reload_certificates() {
  agent::Config config = agent_->config();
  AgentOptions options = options_;
  options.token = config.acl.tokens.program;
  options.token_file.clear();
  const Status status = apply_credentials(options, config);
  return status.ok() ? agent_->reconfigure(std::move(config)) : status;
}

Result<agent::Config> LocalStack::reread_config() {
  const Result<agent::Config> fresh = make_config(options_, env_.log());
  if (!fresh.ok()) return fresh.status();
  for (const std::string_view key : config::waiting_for_restart(agent_->config(), *fresh))
    env_.log().write(Level::kWarn, "agent", config::describe_pending_change(key));
  agent::Config merged = config::reloaded(agent_->config(), *fresh);
  merged.acl.tokens.program = fresh->acl.tokens.program;
  return merged;
}

Status LocalStack::reload() {
  Result<agent::Config> config = reread_config();
  const std::shared_ptr<audit::Entry> entry = agent_->begin_audit({"agent.reload"}, {});
  Status status = config.ok() ? agent_->reconfigure(*std::move(config)) : config.status();
  if (entry) entry->finish(status);
  return status;
}

void LocalStack::leave(UniqueFunction<void()> done) {
  if (has_left_) return done();
  awaiting_leave_.push_back(std::move(done));
  if (awaiting_leave_.size() > 1) return;
  audit::recorded(agent_->begin_audit({"agent.leave"}, {}), agent_->control().leave({}))
      .then([this](const Result<Unit>&) {
        has_left_ = true;
        for (auto& waiter : std::exchange(awaiting_leave_, {})) waiter();
      });
}

void LocalStack::request(http1::ClientRequest request, const Call& call, Responded done) {
  const std::string token = call.token.empty() ? program_token(agent_->config().acl.tokens) : call.token;
  const http1::Header header{"X-Consul-Token", token};
  http1::Request message{.method = request.method,
                         .target = request.target,
                         .host = "localhost",
                         .headers = {&header, 1},
                         .body = std::move(request.body),
                         .remote_address = "127.0.0.1"};
  // The other streams, such as the log, never end.
  const std::size_t limit =
      request.target.starts_with("/v1/snapshot") ? SIZE_MAX : remote::Limits().max_answer_bytes;
  node::request_locally(env_, agent_->http_api(), message, limit, call.stop,
                        [done = std::move(done)](const http1::Response& response) mutable {
                          done(to_client_response(response));
                        });
}

LocalStack::Done LocalStack::audited(model::Activity activity, const Call& call, Done done) {
  std::shared_ptr<audit::Entry> entry = agent_->begin_audit(std::move(activity), call);
  if (!entry) return done;
  return [entry = std::move(entry), done = std::move(done)](Result<Unit> result) mutable {
    entry->finish(result);
    done(std::move(result));
  };
}

std::string LocalStack::views_directory() {
  const agent::NodeAgent& own = node_agent();
  return own.in_cluster() && !own.data_dir().empty() ? own.data_dir() + "/views" : "";
}

std::unique_ptr<Views> LocalStack::make_views() {
  const agent::NodeAgent& own = node_agent();
  if (!own.in_cluster()) return nullptr;
  return std::make_unique<ClusterViews>(
      env_, *parts().backend, own.self().datacenter, views_directory(), [this] { return default_token(); },
      options_.observer);
}

void LocalStack::register_services(std::vector<model::ServiceSpec> specs, const Call& call, Done done) {
  model::Activity activity{"agent.service.register", specs.empty() ? "" : specs.front().service.id.str()};
  for (std::size_t at = 1; at < specs.size(); ++at)
    activity.changes.push_back({activity.operation, specs[at].service.id.str()});
  done = audited(std::move(activity), call, std::move(done));
  node_agent().register_owned(std::move(specs), call, std::move(done));
}

void LocalStack::deregister_service(const std::string& id, const Call& call, Done done) {
  node_agent().deregister_owned(id, audited({"agent.service.deregister", id}, call, std::move(done)));
}

void LocalStack::set_maintenance(const std::string& id, bool enable, const std::string& reason,
                                 const Call& call, Done done) {
  const char* const operation =
      enable ? "agent.service.maintenance.enable" : "agent.service.maintenance.disable";
  node_agent().set_owned_maintenance(id, enable, reason, audited({operation, id}, call, std::move(done)));
}

/// The token was checked at registration, and is again when the catalog is updated.
model::LocalAgent& LocalStack::owned_checks() { return node_agent(); }

void LocalStack::release_service(const std::string& id) { node_agent().release_owned(id); }

Result<std::unique_ptr<node::Stack>> make_local_stack(env::Env& env, const AgentOptions& options,
                                                      const LocalHost& host) {
  if (Status status = filter::check_linked_re2(); !status.ok()) return status;
  return std::unique_ptr<node::Stack>(std::make_unique<LocalStack>(
      env, options,
      node::AgentHost{.broken = host.on_fatal, .log = host.log, .dns_over_udp = host.dns_over_udp}));
}

}  // namespace discovery::api
