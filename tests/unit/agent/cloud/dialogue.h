#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "lib/agent/cloud/lookup_runner.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::cloud {

/// A kubeconfig with further settings of the user and the cluster, in YAML's flow style.
inline std::string kubeconfig_with(const std::string& user,
                                   const std::string& cluster = "server: 'http://127.0.0.1:6443'") {
  return "current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n"
         "clusters: [{name: k, cluster: {" +
         cluster + "}}]\nusers: [{name: u, user: {" + user + "}}]\n";
}

/// A PodList of running pods.
inline std::string pod_list(const Addresses& ips, const std::string& token = "") {
  std::string items;
  for (const std::string& ip : ips) {
    if (!items.empty()) items += ',';
    items += R"({"status":{"phase":"Running","podIP":")" + ip + "\"}}";
  }
  return R"({"metadata":{"continue":")" + token + R"("},"items":[)" + items + "]}";
}

/// Steps through a lookup with simulated files. The test plays the server, so no request is sent.
class Dialogue {
 public:
  void write(const std::string& path, const std::string& content) {
    static_cast<void>(machine.files().make_directory(path.substr(0, path.rfind('/'))));
    static_cast<void>(machine.files().replace(path, content));
  }

  void start(const std::string& text) {
    entry_ = *parse_entry(text);
    variables_ = std::make_unique<Variables>([this](const char* name) {
      const auto found = environment.find(name);
      return found == environment.end() ? nullptr : found->second.c_str();
    });
    lookup = std::make_unique<Lookup>(entry_, *variables_, machine);
    provider_ = make_provider(*lookup);
    step = provider_->start();
  }

  void reply(const Response& response) { step = step.next(response); }
  void reply(int status, const std::string& body = "") {
    reply(http1::ClientResponse{.status = status, .body = body});
  }

  /// Ends the pending program.
  void exited(int code, const std::string& output, const std::string& errors = "") {
    step = step.after_program(env::ProcessResult{
        .exit_code = code, .output = output, .output_size = output.size(), .errors = errors});
  }

  /// "run PROGRAM", or "METHOD URL" of the pending request; after the last one, the addresses or the error.
  std::string state() const {
    if (step.after_program) return "run " + step.program.arguments.front();
    if (step.next) return step.request.target.method + " " + step.request.target.url.to_string();
    const Result<Addresses> result = lookup->result(step.status);
    if (!result.ok()) return result.status().message();
    std::string text;
    for (const std::string& address : *result) text += (text.empty() ? "" : " ") + address;
    return text;
  }

  std::string header(const std::string& name) const {
    for (const auto& [key, value] : step.request.target.headers) {
      if (key == name) return value;
    }
    return {};
  }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("agent");
  std::map<std::string, std::string> environment{{"HOME", "/home"},
                                                 {"AWS_ENDPOINT_URL", "http://aws.test"},
                                                 {"AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://imds.test/"}};
  std::unique_ptr<Lookup> lookup;
  Step step{Status()};

 private:
  Entry entry_;
  std::unique_ptr<Variables> variables_;
  std::unique_ptr<Provider> provider_;
};

}  // namespace discovery::cloud
