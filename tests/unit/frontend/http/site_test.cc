#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/deflate/gzip.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http {
namespace {

Options with_ui(std::string path = "/ui/") {
  Options options = testing::default_options();
  options.ui = {.enabled = true, .path = std::move(path)};
  options.response_headers = {{"X-Own", "1"}};
  return options;
}

/// An API with an interface of two files.
struct SiteWorld {
  const std::string script = base::gzip("let a = 1;");
  const SiteBundle::File files[2] = {
      {"index.html", "text/html", "<a href='{{path}}{{version}}'>{{datacenter}}</a>", false},
      {"app.js", "text/javascript", script, true}};
  testing::FakeBackend backend;
  testing::FakeAgent agent;
  testing::FakeEnv env;
  Api api;

  explicit SiteWorld(Options options = with_ui())
      : api(backend, agent, env, std::move(options), {.site = {"v7", files}}) {}

  std::unique_ptr<testing::Kept> ask(std::string_view target, std::string_view method = "GET",
                                     std::vector<http1::Header> headers = {}) {
    auto kept = std::make_unique<testing::Kept>();
    http1::Request request;
    request.method = method;
    request.target = target;
    request.headers = headers;
    api.handle(request, http1::Responder(*kept));
    return kept;
  }
};

}  // namespace

TEST_CASE("all addresses of the interface are one page") {
  SiteWorld world;
  for (const char* path : {"/ui/", "/ui/dc1/services/web", "/ui/dc1/kv/app/edit", "/ui/x?y=z",
                           "/ui/dc1/checks/n1/http:%2F%2Fweb"}) {
    CAPTURE(path);
    const auto page = world.ask(path);
    CHECK(page->status() == 200);
    CHECK(page->body() == "<a href='/ui/v7'>dc1</a>");
    CHECK(page->header("Content-Security-Policy").find("default-src 'none'") == 0);
    CHECK(page->header("Set-Cookie") == "-");
    CHECK(page->header("X-Own") == "1");
  }
  CHECK(world.ask("/")->status() == 301);
  CHECK(world.ask("/")->header("Location") == "/ui/");
  CHECK(world.ask("/ui")->header("Location") == "/ui/");
  CHECK(world.ask("/other")->status() == 404);
  CHECK(world.ask("/ui/", "PUT")->status() == 405);
  CHECK(world.ask("/v1/nope")->status() == 404);
}

TEST_CASE("what the page is made of is compressed, and kept for good") {
  SiteWorld world;
  const auto packed = world.ask("/ui/assets/v7/app.js", "GET", {{"Accept-Encoding", "gzip"}});
  CHECK(packed->header("Content-Encoding") == "gzip");
  CHECK(packed->body() == world.script);
  CHECK(packed->header("Cache-Control").find("immutable") != std::string::npos);
  const auto plain = world.ask("/ui/assets/v7/app.js");
  CHECK(plain->header("Content-Encoding") == "-");
  CHECK(plain->body() == "let a = 1;");
  CHECK(world.ask("/ui/assets/v6/app.js")->status() == 404);
  CHECK(world.ask("/ui/assets/v7/other.js")->status() == 404);
}

TEST_CASE("the interface lies where it is told to") {
  SiteWorld world(with_ui("/a/b/"));
  CHECK(world.ask("/a/b/dc1/nodes")->body() == "<a href='/a/b/v7'>dc1</a>");
  CHECK(world.ask("/")->header("Location") == "/a/b/");
  CHECK(world.ask("/ui/")->status() == 404);
}

TEST_CASE("a program without the interface says so") {
  testing::World world(with_ui());
  const auto page = world.ask("/ui/");
  CHECK(page->status() == 404);
  CHECK(page->body().find("built without the web interface") != std::string::npos);
}

}  // namespace discovery::http
