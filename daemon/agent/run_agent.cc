#include "daemon/agent/run_agent.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <sstream>
#include <utility>

#include <discovery/version.h>

#include "daemon/agent/config_watch.h"
#include "daemon/agent/console_log.h"
#include "daemon/agent/flags.h"
#include "daemon/agent/grpc_services.h"
#include "daemon/agent/heap.h"
#include "daemon/agent/main_loop.h"
#include "daemon/agent/metrics_dump.h"
#include "daemon/agent/pid_file.h"
#include "daemon/agent/systemd.h"
#include "daemon/ui/bundle.h"
#include "lib/agent/cloud/entry.h"
#include "lib/agent/config/files.h"
#include "lib/agent/config/load.h"
#include "lib/agent/config/pending_change.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/env/loops.h"
#include "lib/foundation/os/process.h"
#include "lib/node/agent_stack.h"
#include "lib/node/embedded_agent.h"
#include "lib/node/tls/enrolment.h"

namespace discovery {
namespace {

constexpr int kFailure = 1;
/// How often the files of a configuration are looked at that is reloaded when they change.
constexpr Duration kLookAtFiles = std::chrono::milliseconds(500);

/// Empty if it is not set.
std::string environment_variable(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nobody sets any
  return value == nullptr ? "" : value;
}

std::string port_text(int port) { return std::to_string(port); }

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : " ") + word;
  return text;
}

/// In one piece: the agent logs meanwhile.
std::string banner(const agent::Config& config, const node::AgentFacts& facts) {
  std::ostringstream out;
  const auto yes_no = [](bool value) { return value ? "true" : "false"; };
  const agent::TlsStanza tls = config.tls.complete(config.tls.internal_rpc);
  out << "==> Starting discoveryd...\n"
      << "           Version: '" << version() << "'\n"
      << "           Node ID: '" << facts.node_id << "'\n"
      << "         Node name: '" << config.node_name << "'\n"
      << "        Datacenter: '" << config.datacenter << "' (Segment: '<all>')\n"
      << "            Server: " << yes_no(config.server) << " (Bootstrap: " << yes_no(config.bootstrap)
      << ")\n"
      << "       Client Addr: [" << joined(config.client_addr) << "] (HTTP: " << port_text(config.ports.http)
      << ", HTTPS: " << port_text(config.ports.https) << ", gRPC: " << port_text(facts.grpc_port)
      << ", gRPC-TLS: " << port_text(facts.grpc_tls_port) << ", DNS: " << port_text(config.ports.dns) << ")\n"
      << "      Cluster Addr: " << facts.advertised << " (LAN: " << port_text(config.ports.serf_lan)
      << ", WAN: " << port_text(config.ports.serf_wan) << ")\n"
      << "           Encrypt: Gossip: " << yes_no(facts.encrypted)
      << ", TLS-Outgoing: " << yes_no(*tls.verify_outgoing)
      << ", TLS-Incoming: " << yes_no(*tls.verify_incoming)
      << ", Auto-Encrypt-TLS: " << yes_no(config.auto_encrypt.tls || config.auto_encrypt.allow_tls) << "\n"
      << "\n==> Log data will now stream in as it occurs:\n\n";
  return std::move(out).str();
}

int fail(const Status& status) {
  std::cerr << "==> " << cloud::hide_credentials(status.message()) << "\n";
  return kFailure;
}

void warn_at_start(const agent::Config& config, const std::vector<std::string>& warnings, LogSink& log) {
  for (const std::string& warning : warnings) log.write(Level::kWarn, "agent", warning);
  if (config.dev_mode)
    log.write(Level::kInfo, "agent",
              "development mode: all data is in memory, and is lost when this agent stops");
}

/// What tells of changes of the files that `args` name.
ConfigWatch files_of(std::span<const std::string> args) {
  const Result<config::AgentFlags> flags = config::parse_agent_flags(args);
  if (!flags.ok()) return ConfigWatch([] { return std::string(); });
  return ConfigWatch([paths = flags->config_paths, format = flags->config_format] {
    return config::state_of_config_files(paths, format);
  });
}

/// One agent's life as a process: from its configuration to its exit code.
class AgentProcess {
 public:
  AgentProcess(std::vector<std::string> args, ConfigWatch files, config::LoadedConfig loaded, Level level)
      : args_(std::move(args)),
        files_(std::move(files)),
        running_(std::move(loaded.config)),
        warnings_(std::move(loaded.warnings)),
        log_(std::make_shared<ConsoleLog>(level, running_.log_json)) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody sets any
    if (const char* const host = std::getenv("DOCKER_HOST")) running_.docker_host = host;
    // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody sets any
    running_.proxies = http1::read_proxy_settings([](const char* name) { return std::getenv(name); });
  }

  int run() {
    if (Status opened = open_logs(); !opened.ok()) return fail(opened);
    os::raise_open_file_limit();     // each watcher is a connection
    auto loop = MainLoop::create();  // before any thread is made: they inherit what it blocks
    if (!loop.ok()) return fail(loop.status());
    loop_ = std::move(*loop);

    Environment environment;
    environment.log = log_;
    auto agent = node::EmbeddedAgent::start(running_, environment, host());
    if (!agent.ok()) {
      return fail({agent.status().code(), "Error starting agent: " + std::string(agent.status().message())});
    }
    // Not before: it may lie in a folder that the start has made.
    const Result<PidFile> pid_file = PidFile::create(running_.pid_file);
    if (!pid_file.ok()) return fail(pid_file.status());
    std::cout << banner(running_, (*agent)->facts()) << std::flush;
    warn_at_start(running_, warnings_, *log_);
    log_->write(Level::kInfo, "agent", "started");
    if (const Status sent = notify_ready(environment_variable("NOTIFY_SOCKET")); !sent.ok())
      log_->write(Level::kWarn, "agent", "cannot notify systemd: " + sent.message());
    if (running_.auto_reload_config) {
      loop_->every(kLookAtFiles, [this, &agent] { reload_if_changed(**agent); });
    }
    loop_->every(HeapTrimmer::kInterval, [heap = HeapTrimmer()]() mutable { heap.trim_if_due(); });
    const int code = loop_->run([this, &agent](int signal) { on_signal(**agent, signal); });
    loop_->end_at_next_signal();  // who asks twice does not want to wait for what is being answered
    agent->reset();
    log_->write(Level::kInfo, "agent", "Exit code: " + std::to_string(code));
    return code;
  }

 private:
  Status open_logs() {
    if (!running_.log_file.empty()) {
      LogFile::Options files;
      files.path = running_.log_file;
      files.max_bytes = running_.log_rotate_bytes;
      if (running_.log_rotate_duration > Duration::zero()) files.max_age = running_.log_rotate_duration;
      files.max_files = running_.log_rotate_max_files;
      if (!running_.data_dir.empty()) files.raft_directory = running_.data_dir + "/raft";
      if (Status opened = log_->open(std::move(files)); !opened.ok()) return opened;
    }
    if (!running_.enable_syslog) return {};
    Syslog::Options syslog;
    syslog.facility = running_.syslog_facility;
    return log_->open(std::move(syslog));
  }

  void reload_if_changed(node::EmbeddedAgent& agent) {
    if (!files_.look()) return;
    log_->write(Level::kInfo, "agent", "the configuration files have changed");
    agent.reload([this](const Status& status) {
      // Another reload was under way, and may have read what was there before.
      if (status.code() == Code::kFailedPrecondition) loop_->post([this] { files_.forget(); });
    });
  }

  node::AgentHost host() {
    return {.load_config =
                [this](const node::AgentHost::Loaded& done) { loop_->post([this, done] { done(load()); }); },
            .reloaded =
                [this](const agent::Config& config) {
                  if (const Result<Level> level = env::parse_level(config.log_level); level.ok()) {
                    log_->set_level(*level);
                  }
                  loop_->post([this, config] { running_ = config; });
                },
            .left = [this] { loop_->stop(0); },
            .join_failed = [this](const Status&) { loop_->stop(kFailure); },
            .broken = [this](const Status&) { loop_->stop(kFailure); },
            .site = ui::bundle(),
            .add_grpc_services = add_grpc_services,
            .check_override = make_override_check(),
            .log_health = [this] { return log_->health(); },
            .default_loops = env::default_loop_count()};
  }

  /// What the configuration is now: the running one with all that a reload may change.
  Result<agent::Config> load() {
    Result<config::LoadedConfig> loaded = config::load_agent_config(args_);
    if (!loaded.ok()) return loaded.status();
    if (!loaded->refusal.ok()) return loaded->refusal;
    if (const Result<Level> level = env::parse_level(loaded->config.log_level); !level.ok())
      return level.status();
    for (const std::string& warning : loaded->warnings) log_->write(Level::kWarn, "agent", warning);
    for (const std::string_view key : config::waiting_for_restart(running_, loaded->config))
      log_->write(Level::kWarn, "agent", config::describe_pending_change(key));
    return config::reloaded(running_, loaded->config);
  }

  void on_signal(node::EmbeddedAgent& agent, int signal) {
    if (signal == SIGUSR1) {
      // Written on this thread, because standard error may block.
      return agent.read_metrics([this](const std::string& json) {
        loop_->post([json] { std::cerr << format_metrics_dump(json); });
      });
    }
    const std::string name = signal == SIGHUP ? "hangup" : signal == SIGINT ? "interrupt" : "terminated";
    log_->write(Level::kInfo, "agent", "Caught: signal=" + name);
    if (signal == SIGHUP) {
      agent.reload([](const Status&) {});  // what is wrong is in the log
      return;
    }
    if (leaving_) {
      log_->write(Level::kInfo, "agent", "Caught second signal, Exiting: signal=" + name);
      return loop_->stop(kFailure);
    }
    const bool leaves = signal == SIGINT ? !running_.skip_leave_on_interrupt : running_.leave_on_terminate;
    log_->write(Level::kInfo, "agent",
                leaves ? "Gracefully shutting down agent..." : "Graceful shutdown disabled. Exiting");
    // A server that stops without leaving its cluster says so, as Consul's does. Our systemd unit opts out,
    // so that it can tell a requested stop from a failure.
    if (!leaves) return loop_->stop(environment_variable("DISCOVERYD_CLEAN_STOP") == "1" ? 0 : kFailure);
    leaving_ = true;
    agent.leave();
  }

  const std::vector<std::string> args_;
  ConfigWatch files_;
  agent::Config running_;
  const std::vector<std::string> warnings_;
  const std::shared_ptr<ConsoleLog> log_;
  std::unique_ptr<MainLoop> loop_;
  bool leaving_ = false;  // by a signal
};

}  // namespace

int run_agent(std::span<const std::string> args) {
  const auto wants_help = [](const std::string& arg) {
    return arg == "-h" || arg == "-help" || arg == "--help";
  };
  if (std::any_of(args.begin(), args.end(), wants_help)) {
    std::cout << config::agent_help();
    return 0;
  }
  MainLoop::ignore_stray_signals();
  const ConfigWatch files = files_of(args);  // before they are read
  Result<config::LoadedConfig> loaded = config::load_agent_config(args);
  if (!loaded.ok()) return fail(loaded.status());
  if (!loaded->refusal.ok()) return fail(loaded->refusal);
  const Result<Level> level = env::parse_level(loaded->config.log_level);
  if (!level.ok()) return fail(level.status());
  std::vector<std::string> sources(args.begin(), args.end());
  if (agent::Config& config = loaded->config; config.auto_config.enabled) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody sets any
    if (const char* const token = std::getenv("CONSUL_INTRO_TOKEN")) config.auto_config.intro_token = token;
    Environment environment;
    environment.log = std::make_shared<ConsoleLog>(*level, config.log_json);
    const Result<std::string> file = node::fetch_configuration(config, environment);
    if (!file.ok()) return fail(file.status());
    sources.insert(sources.begin(), "-config-file=" + *file);
    loaded = config::load_agent_config(sources);
    if (!loaded.ok()) return fail(loaded.status());
  }
  return AgentProcess(std::move(sources), files, *loaded, *level).run();
}

}  // namespace discovery
