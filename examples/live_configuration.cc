// Typed configuration from the key/value store, reloaded while the program runs.
#include <cstdio>
#include <string>

#include <discovery/agent.h>
#include <discovery/live_config.h>

namespace {

struct Settings {
  std::string color;
};

discovery::Result<Settings> parse(const discovery::Labels& values) {
  const std::string& color = values.at("color");
  if (color != "blue" && color != "red") return discovery::invalid_argument("unknown color " + color);
  return Settings{color};
}

}  // namespace

int main() {
  auto agent = discovery::Agent::start();
  if (!agent.ok()) return 1;
  discovery::KVStore kv = (*agent)->kv();
  if (!kv.put("config/web/color", "blue").get().ok()) return 1;

  auto config = discovery::watch_config_prefix<Settings>(kv, "config/web/", parse);
  if (!config.next().get().ok()) return 1;

  for (const char* color : {"plaid", "red"}) {
    if (!kv.put("config/web/color", color).get().ok()) return 1;
    const auto update = config.next().get();
    if (!update.ok()) std::printf("%s\n", update.status().message().c_str());
    std::printf("the color is %s\n", config.latest().value->color.c_str());
  }
  return 0;
}
