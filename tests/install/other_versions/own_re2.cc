// A host that links an RE2 of its own. Local mode works or is refused, and remote mode works in either case.
//   own_re2 (works | refused) AGENT_URL

#include <cstdio>
#include <string>
#include <string_view>

#include <discovery/agent.h>

namespace {

discovery::Status use_a_pattern(const discovery::AgentOptions& options) {
  const auto agent = discovery::Agent::start(options);
  if (!agent.ok()) return agent.status();
  const auto registration = (*agent)->registry().add({.name = "web", .port = 8080}).get();
  if (!registration.ok()) return registration.status();
  discovery::Lookup lookup;
  lookup.read.filter = "Service.Service matches `^w.b$`";
  auto watch = (*agent)->registry().watch("web", lookup);
  while (true) {
    const auto update = watch.next().get();
    if (!update.ok() || !update->view.value->empty()) return update.status();
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const discovery::Status local = use_a_pattern({});
  discovery::AgentOptions options;
  options.mode = discovery::Mode::kRemote;
  options.remote_urls = {argv[2]};
  const discovery::Status remote = use_a_pattern(options);
  std::printf("local: %s\nremote: %s\n", local.to_string().c_str(), remote.to_string().c_str());

  const bool refused = local.code() == discovery::Code::kFailedPrecondition &&
                       local.to_string().find("conflicting versions of RE2") != std::string::npos;
  return remote.ok() && (std::string_view(argv[1]) == "works" ? local.ok() : refused) ? 0 : 1;
}
