// A program that links discovery::client. Local mode must be refused. With the URL of an agent as its
// argument, it also registers and watches a service there, and writes and reads a key.

#include <cstdio>
#include <cstdlib>
#include <string>

#include <discovery/agent.h>

namespace {

void expect(bool condition, const char* what, const discovery::Status& status) {
  if (condition) return;
  std::fprintf(stderr, "failed: %s: %s\n", what, status.to_string().c_str());
  std::abort();
}

}  // namespace

int main(int argc, char** argv) {
  const discovery::Status local = discovery::Agent::start({}).status();
  expect(local.code() == discovery::Code::kFailedPrecondition &&
             local.to_string().find("discovery::discovery") != std::string::npos,
         "local mode names the library to link", local);
  if (argc < 2) return 0;

  discovery::AgentOptions options;
  options.mode = discovery::Mode::kRemote;
  options.remote_urls = {argv[1]};
  const auto agent = discovery::Agent::start(options);
  expect(agent.ok(), "start", agent.status());

  auto watch = (*agent)->registry().watch("client");
  const auto registration = (*agent)->registry().add({.name = "client", .port = 8080}).get();
  expect(registration.ok(), "register", registration.status());
  for (bool found = false; !found;) {
    const auto update = watch.next().get();
    expect(update.ok(), "watch", update.status());
    found = !update->view.value->empty();
  }

  const auto written = (*agent)->kv().put("color", "blue").get();
  expect(written.ok(), "put", written.status());
  const auto read = (*agent)->kv().get("color").get();
  expect(read.ok() && read->value->has_value() && (*read->value)->value == "blue", "get", read.status());
}
