#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <list>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/agent/remote/world.h"

namespace discovery::remote {

/// What a scripted server does with a request.
struct Script {
  std::string bytes{};      ///< what it sends
  bool then_close = false;  ///< and then it closes
};

inline std::string http(int status, const std::string& body, const std::string& fields = {}) {
  return "HTTP/1.1 " + std::to_string(status) + " X\r\nContent-Length: " + std::to_string(body.size()) +
         "\r\n" + fields + "\r\n" + body;
}
inline std::string at_index(Index index) { return "X-Consul-Index: " + std::to_string(index) + "\r\n"; }

/// A machine that answers by a script, and a client.
struct OddWorld {
  using Answer = std::function<Script(const std::string& head)>;

  explicit OddWorld(bool use_stream = false) {
    serve(*listener);
    Options made;
    made.urls = {"http://" + server.address() + ":8500"};
    made.limits.max_answer_bytes = 1U << 20;
    made.use_stream = use_stream;
    backend = testing::connect(client, made);
  }

  void serve(env::Listener& port) {
    port.start([this](std::unique_ptr<env::Stream> stream) {
      auto& session = sessions_.emplace_back();
      session.stream = std::move(stream);
      read(session);
    });
  }

  template <class T>
  Result<T> wait_for(Async<T> operation) {
    auto result = std::make_shared<std::optional<Result<T>>>();
    std::move(operation).then([result](Result<T> got) { result->emplace(std::move(got)); });
    REQUIRE(world.run_until([&] { return result->has_value(); }, std::chrono::minutes(20)));
    return **result;
  }
  Result<model::Answer> get(const std::string& key) {
    return wait_for(backend->query(model::GetKey{key}, {}));
  }
  Result<model::Outcome> set(model::Verb verb = model::Verb::kSet) {
    return wait_for(backend->apply(model::KvOperation{verb, "k", "v", 0, 0}, {}));
  }
  /// Continues the response that began with `begun`.
  void continue_response(const std::string& begun, const std::string& bytes) {
    const auto session = std::ranges::find_if(
        sessions_, [&](const Session& each) { return std::ranges::count(each.out, begun) > 0; });
    REQUIRE(session != sessions_.end());
    send(*session, {bytes});
  }
  std::size_t connections() const { return sessions_.size(); }
  /// How often a path was asked for.
  std::size_t count(const std::string& path) const {
    std::size_t found = 0;
    for (const std::string& head : heads) found += head.find(path) != std::string::npos ? 1 : 0;
    return found;
  }

  env::Simulation world{1};
  env::SimEnv& server = world.add_env("server");
  env::SimEnv& client = world.add_env("client");
  std::unique_ptr<env::Listener> listener = std::move(*server.listen({server.address(), 8500}, {}));
  std::deque<std::string> heads;  // of all requests
  Answer answer = [](const std::string&) { return Script{http(200, "[]")}; };
  bool gives_signs_of_life = true;
  std::unique_ptr<RemoteBackend> backend;

 private:
  struct Session {
    std::unique_ptr<env::Stream> stream;
    std::array<char, 4096> buffer{};
    std::string in;
    std::deque<std::string> out;
  };

  void read(Session& session) {
    session.stream->read_some(session.buffer, [this, &session](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0) return session.stream->close();
      session.in.append(session.buffer.data(), *size);
      const std::size_t end = session.in.find("\r\n\r\n");
      if (end == std::string::npos) return read(session);
      const std::string head = session.in.substr(0, end + 4);
      session.in.clear();  // bodies come together with their heads here
      heads.push_back(head);
      const bool pulse = gives_signs_of_life && head.find("/v1/status/ready") != std::string::npos;
      send(session, pulse ? Script{http(404, "")} : answer(head));
      if (session.stream) read(session);
    });
  }
  void send(Session& session, const Script& script) {
    if (script.bytes.empty()) {
      if (script.then_close) session.stream.reset();
      return;
    }
    const std::string& bytes = session.out.emplace_back(script.bytes);
    const std::array<std::string_view, 1> pieces = {bytes};
    session.stream->write(pieces, [&session, close = script.then_close](const Status&) {
      if (close) session.stream->shutdown_send();
    });
  }

  std::list<Session> sessions_;
};

}  // namespace discovery::remote
