// The live connection of a page, to a whole agent in the simulated world.

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/simulation/agent/agent_world.h"

namespace discovery::node {
namespace {

using namespace std::chrono_literals;
using testing::World;

agent::Config with_ui() {
  agent::Config config;
  config.ui.enabled = true;
  return config;
}

struct LiveWorld : World {
  LiveWorld() : World(1, with_ui(), AgentHost()) {}
};

/// Escapes what the tests say in a query string.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text)
    out += c == ' ' ? "%20" : c == '\n' ? "%0A" : c == '=' ? "%3D" : std::string(1, c);
  return out;
}

/// A page that listens: keeps all that the agent says.
class Page {
 public:
  explicit Page(World& world, const std::vector<std::string>& watches) : world_(world) {
    std::string target = "/v1/internal/ui/live?";
    for (const std::string& watch : watches) target += "watch=" + escaped(watch) + "&";
    world.client.connect(world.agent->facts().http.at(0), 5s, [this, target](auto connected) {
      REQUIRE(connected.ok());
      stream_ = *std::move(connected);
      request_ = "GET " + target + " HTTP/1.1\r\nHost: agent\r\n\r\n";
      const std::string_view pieces[] = {request_};
      stream_->write(pieces, [this](const Status&) { read(); });
    });
  }

  /// Whether it hears this within a time.
  bool hears(std::string_view part, Duration within = 5s) {
    return world_.simulation.run_until([&] { return heard_.find(part) != std::string::npos; }, within);
  }
  std::string id() {
    REQUIRE(hears("{\"stream\":\""));
    const std::size_t at = heard_.find("{\"stream\":\"") + 11;
    return heard_.substr(at, heard_.find('"', at) - at);
  }
  /// The latest version that it heard of.
  std::string version() const {
    const std::size_t at = heard_.rfind("\"version\":\"") + 11;
    return heard_.substr(at, heard_.find('"', at) - at);
  }
  std::size_t size() const { return heard_.size(); }
  const std::string& heard() const { return heard_; }
  void forget() { heard_.clear(); }
  void go() { stream_.reset(); }

 private:
  void read() {
    stream_->read_some(buffer_, [this](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0) return;
      heard_.append(buffer_.data(), *size);
      read();
    });
  }

  World& world_;
  std::unique_ptr<env::Stream> stream_;
  std::string request_;
  std::array<char, 4096> buffer_{};
  std::string heard_;
};

void add(World& world, const std::string& name, const std::string& status = "passing") {
  const std::string body = R"({"Node": "n1", "Address": "10.0.0.9", "Service": {"Service": ")" + name +
                           R"(", "Tags": ["v1"]}, "Check": {"CheckID": "c-)" + name + R"(", "ServiceID": ")" +
                           name + R"(", "Status": ")" + status + R"("}})";
  REQUIRE(world.ask("PUT", "/v1/catalog/register", body).status == 200);
}

TEST_CASE("a page sees what there is, and then what changes, over one connection", "[sim]") {
  LiveWorld world;
  add(world, "web");
  Page page(world, {"1 services - ", "2 key - a", "7 counts - "});
  REQUIRE(page.hears(R"("whole":true,"rows":{"consul":)"));
  REQUIRE(page.hears(R"("web":{"passing":1,"tags":["v1"]}})"));
  REQUIRE(page.hears(R"({"watch":2,"version":)"));
  REQUIRE(page.hears(R"("keys":0)"));

  page.forget();
  add(world, "web", "critical");
  REQUIRE(page.hears(R"("rows":{"web":{"critical":1,"since":)", 100ms));
  REQUIRE(page.heard().find("consul") == std::string::npos);  // which has not changed
  REQUIRE(world.ask("PUT", "/v1/kv/a", "x").status == 200);
  REQUIRE(page.hears(R"("Key":"a")", 100ms));
  REQUIRE(world.ask("PUT", "/v1/catalog/deregister", R"({"Node": "n1", "ServiceID": "web"})").status == 200);
  REQUIRE(page.hears(R"("rows":{},"gone":["web"])", 100ms));
}

TEST_CASE("a page at rest is told nothing but that the agent is there", "[sim]") {
  LiveWorld world;
  Page page(world, {"1 services - ", "2 nodes - ", "3 events - "});
  REQUIRE(page.hears(R"({"watch":3,)"));
  world.simulation.run_for(1min);
  page.forget();
  world.simulation.run_for(10min);
  REQUIRE(page.size() > 0);
  REQUIRE(page.heard().find('{') == std::string::npos);
  REQUIRE(page.size() <= 41 * 6);  // a chunk with a line break each 15 s
}

TEST_CASE("a page that comes back gets what it has missed", "[sim]") {
  LiveWorld world;
  for (int i = 0; i < 20; ++i) add(world, "s" + std::to_string(i));
  Page before(world, {"1 services - "});
  REQUIRE(before.hears("\"s19\""));
  const std::string version = before.version();
  before.go();
  add(world, "late");
  Page after(world, {"1 services " + version + " "});
  REQUIRE(after.hears("\"late\""));
  REQUIRE(after.heard().find("\"s19\"") == std::string::npos);
  REQUIRE(after.heard().find("\"whole\"") == std::string::npos);
  // Nobody keeps it for ever, and who asks for what is no more gets all of it.
  after.go();
  world.simulation.run_for(1min);
  Page late(world, {"1 services " + version + " "});
  REQUIRE(late.hears("\"whole\":true"));
}

TEST_CASE("what a page watches is changed as a whole, by the latest word", "[sim]") {
  LiveWorld world;
  Page page(world, {"1 key - a"});
  const std::string path = "/v1/internal/ui/live/" + page.id() + "?turn=";
  REQUIRE(world.ask("GET", path + "3&watch=" + escaped("2 key - b")).status == 204);
  REQUIRE(page.hears(R"({"watch":2,)"));
  REQUIRE(world.ask("GET", path + "2&watch=" + escaped("1 key - a")).status == 204);  // has been overtaken
  page.forget();
  REQUIRE(world.ask("PUT", "/v1/kv/a", "x").status == 200);
  REQUIRE(world.ask("PUT", "/v1/kv/b", "x").status == 200);
  REQUIRE(page.hears(R"("Key":"b")"));
  REQUIRE(page.heard().find(R"("Key":"a")") == std::string::npos);

  REQUIRE(world.ask("GET", "/v1/internal/ui/live/nobody?turn=2").status == 404);
  REQUIRE(world.ask("GET", path + "x").status == 400);
  REQUIRE(world.ask("GET", path + "9&watch=" + escaped("1 nonsense - a")).status == 400);
  REQUIRE(world.ask("GET", path + "9&watch=x").status == 400);
  std::string many = path + "9";
  for (int i = 0; i < 65; ++i) many += "&watch=" + escaped(std::to_string(i) + " key - a");
  REQUIRE(world.ask("GET", many).status == 400);
}

TEST_CASE("a filter that is none is told once, and does no harm", "[sim]") {
  LiveWorld world;
  Page page(world, {"1 services - Nonsense==a", "2 services - Service.Service==consul"});
  REQUIRE(page.hears(R"({"watch":1,"error":"Failed to create boolean expression evaluator)"));
  REQUIRE(page.hears(R"("rows":{"consul":)"));
  page.forget();
  world.simulation.run_for(1min);
  REQUIRE(page.heard().find('{') == std::string::npos);
}

TEST_CASE("a check is shown with what has become of it", "[sim]") {
  LiveWorld world;
  add(world, "web");
  Page page(world, {"1 check - n1\nc-web"});
  REQUIRE(page.hears(R"("Changes":[]})"));
  add(world, "web", "warning");
  REQUIRE(page.hears(R"("from":"passing","to":"warning")", 100ms));
}

TEST_CASE("events reach a page as they come", "[sim]") {
  LiveWorld world;
  REQUIRE(world.ask("PUT", "/v1/event/fire/early", "x").status == 200);
  Page page(world, {"1 events - "});
  REQUIRE(page.hears(R"("Name":"early")"));
  REQUIRE(page.heard().find("\"at\":") == std::string::npos);  // nobody knows when
  REQUIRE(world.ask("PUT", "/v1/event/fire/deploy", "v42").status == 200);
  REQUIRE(page.hears(R"("Name":"deploy")", 100ms));
  REQUIRE(page.hears(R"("at":)"));
}

TEST_CASE("a long list is sent whole, and its changes alone after that", "[sim]") {
  LiveWorld world;
  for (int i = 0; i < 500; ++i) add(world, "service-" + std::to_string(i));
  Page page(world, {"1 services - "});
  REQUIRE(page.hears("\"service-99\""));
  world.simulation.run_for(1s);
  REQUIRE(page.size() > 10'000);
  page.forget();
  add(world, "service-7", "critical");
  REQUIRE(page.hears(R"("service-7":{"critical":1)", 200ms));
  REQUIRE(page.size() < 300);
}

TEST_CASE("another interface is served from a directory, and nothing from beside it", "[sim]") {
  agent::Config config = with_ui();
  config.ui.dir = "/srv/ui";
  World world(1, config, AgentHost());
  REQUIRE(world.machine.files().make_directory("/srv/ui").ok());
  REQUIRE(world.machine.files().replace("/srv/ui/index.html", "<p>own</p>").ok());
  REQUIRE(world.machine.files().replace("/srv/ui/a.css", "p {}").ok());
  REQUIRE(world.machine.files().replace("/srv/secret", "secret").ok());
  REQUIRE(world.ask("GET", "/ui/dc1/services").body == "<p>own</p>");
  const auto style = world.ask("GET", "/ui/a.css");
  REQUIRE(style.body == "p {}");
  REQUIRE(style.header("Content-Type").starts_with("text/css"));
  for (const char* path :
       {"/ui/../secret", "/ui/%2e%2e/secret", "/ui/x/..%2f..%2f..%2fsecret", "/ui/./a.css/../../secret"}) {
    CAPTURE(path);
    REQUIRE(world.ask("GET", path).body.find("secret") == std::string::npos);
  }
}

TEST_CASE("without the interface there is no live connection, and no page", "[sim]") {
  World world;
  REQUIRE(world.ask("GET", "/v1/internal/ui/live").status == 404);
  REQUIRE(world.ask("GET", "/ui/").status == 404);
  REQUIRE(testing::has(world.ask("GET", "/"), "UI disabled"));
}

}  // namespace
}  // namespace discovery::node
