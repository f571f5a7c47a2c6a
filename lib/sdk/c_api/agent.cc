#include "lib/sdk/c_api/agent.h"

#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/sdk/c_api/call.h"
#include "lib/sdk/c_api/options.h"

namespace discovery::c_api {

/// Passes log lines to the host's callback, one at a time, until it is closed.
class CallbackLog final : public LogSink {
 public:
  CallbackLog(discovery_log_fn callback, void* user, Level level)
      : callback_(callback), user_(user), level_(level) {}

  bool wants(Level level) const noexcept override { return level >= level_; }

  void write(Level level, std::string_view unit, std::string_view message) noexcept override {
    if (!wants(level)) return;
    try {
      const std::lock_guard lock(mutex_);
      if (callback_ == nullptr) return;
      call_host([&] {
        callback_(user_, static_cast<int32_t>(level), std::string(unit).c_str(),
                  std::string(message).c_str());
      });
    } catch (...) {
      // The line is dropped: there is nowhere else to report this.
    }
  }

  /// An agent that is freed in a watch callback stops later, and would still log.
  void close() {
    if (::getpid() != process_) return;  // after fork(), a thread that is gone may hold the mutex
    const std::lock_guard lock(mutex_);
    callback_ = nullptr;
  }

 private:
  std::recursive_mutex mutex_;  ///< guards callback_, and is held while it runs
  discovery_log_fn callback_;
  void* const user_;
  const Level level_;
  const pid_t process_ = ::getpid();
};

}  // namespace discovery::c_api

// NOLINTNEXTLINE(readability-identifier-naming): a C type
struct discovery_agent : std::enable_shared_from_this<discovery_agent> {
  std::shared_ptr<discovery::c_api::CallbackLog> log;
  std::promise<void> destroyed;  ///< never set: its future becomes ready after `agent` is destroyed
  std::unique_ptr<discovery::Agent> agent;
  std::stop_source freed;
  std::shared_ptr<discovery_agent> self;  ///< the host's reference
};

namespace discovery::c_api {
namespace {

bool& in_guarded_function() noexcept {
  thread_local bool inside = false;
  return inside;
}

bool read_tls_option(const Option& option, TlsOptions& tls) {
  return option.read("tls.ca_file", tls.ca_file) || option.read("tls.ca_path", tls.ca_path) ||
         option.read("tls.ca_pem", tls.ca_pem) || option.read("tls.cert_file", tls.cert_file) ||
         option.read("tls.cert_pem", tls.cert_pem) || option.read("tls.key_file", tls.key_file) ||
         option.read("tls.key_pem", tls.key_pem) || option.read("tls.server_name", tls.server_name) ||
         option.read("tls.skip_verify", tls.skip_verify);
}

bool read_agent_option(const Option& option, AgentOptions& agent) {
  return option.read_choice("mode", {"embedded", "remote", "client", "server"}, agent.mode) ||
         option.read("token", agent.token) || option.read("token_file", agent.token_file) ||
         option.read("data_dir", agent.data_dir) || option.read("node", agent.node) ||
         option.read("datacenter", agent.datacenter) || option.read("http_listen", agent.http_listen) ||
         option.read("dns_listen", agent.dns_listen) || option.read("advertise", agent.advertise) ||
         option.read("join", agent.join) || option.read_number("gossip_port", agent.gossip_port) ||
         option.read("gossip_key", agent.gossip_key) ||
         option.read_number("server_port", agent.server_port) ||
         option.read_number("bootstrap_expect", agent.bootstrap_expect) ||
         option.read("config_file", agent.config_files) || option.read("config", agent.config) ||
         option.read_number("max_blocking_queries", agent.max_blocking_queries) ||
         option.read_number("max_concurrent_calls", agent.max_concurrent_calls) ||
         read_tls_option(option, agent.tls);
}

const char* find_variable(char* const* environment, const char* name) {
  const std::string prefix = std::string(name) + '=';
  for (; *environment != nullptr; ++environment) {
    if (std::string_view(*environment).starts_with(prefix)) return *environment + prefix.size();
  }
  return nullptr;
}

}  // namespace

Agent& agent_of(discovery_agent* agent) { return *required(agent, "agent")->agent; }

AgentGuard::AgentGuard(discovery_agent* agent)
    : handle_(required(agent, "agent")->weak_from_this()), freed_(agent->freed.get_token()) {}

void AgentGuard::run(const std::function<void()>& function) const {
  const std::shared_ptr<discovery_agent> handle = handle_.lock();
  if (!handle || freed_.stop_requested()) return;
  in_guarded_function() = true;
  function();
  in_guarded_function() = false;
}

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_agent_start(const char* const* options, char* const* environment,
                                     discovery_log_fn log, void* user, discovery_agent** out) {
  return create(out, [&] {
    discovery::AgentOptions settings{.mode = discovery::Mode::kRemote};
    std::vector<std::string> urls;
    discovery::Level level = discovery::Level::kInfo;
    read_options(options, [&](const Option& option) {
      return read_agent_option(option, settings) || option.read("url", urls) ||
             option.read_choice("log_level", {"trace", "debug", "info", "warn", "error"}, level);
    });
    if (!urls.empty()) settings.remote_urls = std::move(urls);
    if (environment != nullptr) {
      const auto lookup = [&](const char* name) { return find_variable(environment, name); };
      settings = value_of(discovery::options_from_environment(lookup, std::move(settings)));
    }
    auto handle = std::make_shared<discovery_agent>();
    if (log != nullptr) handle->log = std::make_shared<CallbackLog>(log, user, level);
    handle->agent = value_of(discovery::Agent::start(settings, {.log = handle->log}));
    handle->self = handle;
    return handle.get();
  });
}

discovery_code discovery_agent_ready(discovery_agent* agent, const discovery_call* call) {
  return guarded([&] {
    discovery::Call limits = begin_call(call);
    // Without a timeout, Agent::ready() would check only once.
    if (limits.timeout == discovery::Duration::zero()) limits.timeout = std::chrono::years(10);
    await(agent_of(agent).ready(limits));
  });
}

discovery_code discovery_agent_set_token(discovery_agent* agent, const char* token,
                                         const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    await_write(agent_of(agent).set_token(required(token, "token")), limits);
  });
}

discovery_code discovery_agent_reload(discovery_agent* agent, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    await_write(agent_of(agent).reload(), limits);
  });
}

discovery_code discovery_agent_leave(discovery_agent* agent, const discovery_call* call) {
  return guarded([&] { await(agent_of(agent).leave(begin_call(call))); });
}

const char* discovery_agent_http_address(const discovery_agent* agent) {
  return agent == nullptr ? nullptr : agent->agent->http_address().c_str();
}

void discovery_agent_free(discovery_agent* agent) {
  if (agent == nullptr) return;
  const std::shared_ptr<CallbackLog> log = agent->log;
  const std::future<void> destroyed = agent->destroyed.get_future();
  agent->freed.request_stop();
  std::exchange(agent->self, nullptr).reset();
  // If a leader's function is running, the agent ends when that returns.
  if (!CallbackScope::active() && !in_guarded_function())
    destroyed.wait_for(2 * discovery::Agent::kStopGrace);
  if (log) log->close();
}
