#include "lib/api/running_agent.h"

#include <unistd.h>

#include <array>
#include <thread>
#include <utility>

#include <asio/version.hpp>

#include "lib/agent/local/config.h"
#include "lib/api/remote_stack.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/node/agent_stack.h"

namespace discovery::api {
namespace {

std::string host_name() {
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0 || name[0] == '\0') return "localhost";
  return name.data();
}

/// Reads "127.0.0.1:8500" into a port and the addresses of one listener; an empty text turns it off.
Status read_listener(const char* option, const std::string& text, int& port,
                     std::vector<std::string>& addresses) {
  port = agent::kPortOff;
  if (text.empty()) return {};
  const auto endpoint = env::Endpoint::parse(text, 0);
  if (!endpoint)
    return invalid_argument(std::string("AgentOptions::") + option + ": \"" + text +
                            "\" is no IP address with a port, such as \"127.0.0.1:8500\"");
  port = endpoint->port;
  addresses = {endpoint->address};
  return {};
}

Result<agent::Config> to_config(const AgentOptions& options) {
  agent::Config config;
  config.node_name = options.node.empty() ? host_name() : options.node;
  config.datacenter = options.datacenter;
  config.data_dir = options.data_dir;
  config.dev_mode = options.data_dir.empty();
  config.server = true;
  config.bootstrap = true;
  config.bind_addr = options.advertise;
  config.encrypt = options.gossip_key;
  config.enable_script_checks = options.enable_script_checks;
  config.node_meta = {options.node_meta.begin(), options.node_meta.end()};
  if (const auto warnings = agent::validate(config); !warnings.ok()) return warnings.status();
  if (options.mode == Mode::kClient) {
    if (options.join.empty())
      return invalid_argument(
          "AgentOptions::join: a client agent needs the address of a member of its cluster");
    if (options.gossip_port == 0)
      return invalid_argument("AgentOptions::gossip_port: others must know where to reach this agent");
    config.dev_mode = config.server = config.bootstrap = false;  // and it needs no data_dir
    config.gossip = true;
    config.ports.serf_lan = options.gossip_port;
    config.lan.retry_join = options.join;
    config.lan.retry_interval = std::chrono::seconds(2);
    config.acl.tokens.default_token = options.token;
  }
  // After that: port 0, a free one, can be asked for here only.
  Status http = read_listener("http_listen", options.http_listen, config.ports.http, config.addresses.http);
  if (!http.ok()) return http;
  Status dns = read_listener("dns_listen", options.dns_listen, config.ports.dns, config.addresses.dns);
  if (!dns.ok()) return dns;
  return config;
}

remote::Options to_remote(AgentOptions options) {
  remote::Options remote;
  remote.urls = std::move(options.remote_urls);
  remote.token = std::move(options.token);
  remote.cache_dir = std::move(options.data_dir);
  remote.tls.verify = !options.tls.skip_verify;
  remote.tls.ca_file = std::move(options.tls.ca_file);
  remote.tls.cert_file = std::move(options.tls.cert_file);
  remote.tls.key_file = std::move(options.tls.key_file);
  remote.tls_server_name = std::move(options.tls.server_name);
  return remote;
}

/// What makes the stack of an agent with these options. `log` is what its env logs to, `broken` is told if
/// the disk fails; `real`: it is no simulated one.
Result<node::MakeStack> stack_maker(const AgentOptions& options, std::shared_ptr<env::LogTap> log,
                                    std::function<void(Status)> broken, bool real) {
  if (options.mode == Mode::kRemote) {
    return node::MakeStack([remote = std::make_unique<remote::Options>(to_remote(options))](
                               env::Env& env) -> Result<std::unique_ptr<node::Stack>> {
      return std::unique_ptr<node::Stack>(std::make_unique<node::RemoteStack>(env, std::move(*remote)));
    });
  }
  Result<agent::Config> config = to_config(options);
  if (!config.ok()) return config.status();
  return node::MakeStack([config = std::make_unique<agent::Config>(*std::move(config)), log = std::move(log),
                          broken = std::move(broken),
                          real](env::Env& env) mutable -> Result<std::unique_ptr<node::Stack>> {
    node::AgentHost host;
    host.log = log;
    host.broken = std::move(broken);
    host.dns_over_udp = real;
    host.leaves_when_stopped = !config->server;
    auto stack = node::AgentStack::create(env, std::move(*config), std::move(host));
    if (!stack.ok()) return stack.status();
    return std::unique_ptr<node::Stack>(*std::move(stack));
  });
}

Metric to_metric(const metrics::Series& series) {
  Metric metric{.name = series.name, .labels = {series.labels.begin(), series.labels.end()}};
  if (series.kind == metrics::Kind::kGauge) {
    metric.value = series.level;
    return metric;
  }
  metric.kind = series.kind == metrics::Kind::kCounter ? MetricKind::kCounter : MetricKind::kSample;
  metric.value = series.total.sum;
  metric.count = series.total.count;
  metric.min = series.total.min;
  metric.max = series.total.max;
  return metric;
}

}  // namespace

Result<std::unique_ptr<RunningAgent>> RunningAgent::start(const AgentOptions& options,
                                                          Environment environment) {
  const auto log = std::make_shared<env::LogTap>(std::move(environment.log));
  environment.log = log;
  auto make = stack_maker(options, log, environment.on_fatal, true);
  if (!make.ok()) return make.status();
  return start(*std::move(make), environment);
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start(node::MakeStack make,
                                                          const Environment& environment) {
  if (environment.io_context != nullptr && environment.asio_version != ASIO_VERSION) {
    return Status(Code::kFailedPrecondition, "the host's Asio is version " +
                                                 std::to_string(environment.asio_version) +
                                                 ", the library's " + std::to_string(ASIO_VERSION));
  }
  std::unique_ptr<RunningAgent> self(new RunningAgent(environment.executor));
  if (environment.io_context != nullptr) {
    auto env = env::AsioEnv::create(environment);
    if (!env.ok()) return env.status();
    self->env_ = *std::move(env);
    if (Status status = self->begin_on(*self->env_, std::move(make)); !status.ok()) return status;
    return self;
  }
  node::StackThread::Hooks hooks;
  hooks.begin = [raw = self.get()](env::Env& env, node::Stack& stack) { raw->begin(env, stack); };
  hooks.end = [core = self->core_] { core->detach(); };
  auto thread = node::StackThread::start(environment, std::move(make), std::move(hooks));
  if (!thread.ok()) return thread.status();
  self->thread_ = *std::move(thread);
  return self;
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start_on(env::Env& env, const AgentOptions& options,
                                                             std::shared_ptr<Executor> executor) {
  auto make = stack_maker(options, nullptr, {}, false);
  if (!make.ok()) return make.status();
  return start_on(env, *std::move(make), std::move(executor));
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start_on(env::Env& env, node::MakeStack make,
                                                             std::shared_ptr<Executor> executor) {
  std::unique_ptr<RunningAgent> self(new RunningAgent(std::move(executor)));
  if (Status status = self->begin_on(env, std::move(make)); !status.ok()) return status;
  return self;
}

Status RunningAgent::begin_on(env::Env& env, node::MakeStack make) {
  auto stack = make(env);
  if (!stack.ok()) return stack.status();
  stack_ = *std::move(stack);
  if (Status status = stack_->start(); !status.ok()) return status;
  begin(env, *stack_);
  return {};
}

void RunningAgent::begin(env::Env& env, node::Stack& stack) {
  http_ = stack.http_address();
  dns_ = stack.dns_address();
  node::Parts parts = stack.parts();
  parts.env = &env;
  core_->attach(parts);
}

void RunningAgent::end(std::unique_ptr<RunningAgent> running) {
  // The child of a fork has none of the agent's threads, and shares its descriptors with the parent.
  if (running->core_->forked()) {
    (void)running.release();
    return;
  }
  if (!running->thread_ || !running->core_->on_loop()) return;
  // The loop cannot wait for itself: somebody else ends it, once this callback is over.
  std::thread([running = std::move(running)]() mutable { running.reset(); }).detach();
}

Async<std::vector<Metric>> RunningAgent::metrics() const {
  using Metrics = std::vector<Metric>;
  return core_->ask<Metrics>(
      {}, CallKind::kRead, [](const AgentCore::Parts& parts, Completion<Metrics> done) {
        Metrics found;
        parts.metrics->read([&](const metrics::Series& series) { found.push_back(to_metric(series)); });
        done(std::move(found));
      });
}

RunningAgent::~RunningAgent() {
  if (stack_) core_->detach();  // a thread's hooks do it there
}

}  // namespace discovery::api
