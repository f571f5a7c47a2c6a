// A member of a pool for tests with other people's programs: it takes commands, a line each, from its
// standard input, and says what it hears on its standard output.
//
//   gossip_member NAME PORT KEY [TAG=VALUE...]      on 127.0.0.1, with Serf's timings for one machine; KEY is
//   in
//                                                   base64, or - for none
//   join ADDRESS | event NAME PAYLOAD | query NAME PAYLOAD | tags TAG=VALUE... | status NAME | leave
//
// It answers each query with its own name. It ends with its input, or once it has left.
#include <cstdlib>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include "lib/cluster/gossip/pool.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/env/asio_env.h"

namespace {

using namespace discovery;          // NOLINT(google-build-using-namespace): a program of one file
using namespace discovery::gossip;  // NOLINT(google-build-using-namespace)

void say(const std::string& line) { std::cout << line << std::endl; }

base::Labels read_tags(std::istream& words) {
  base::Labels tags;
  for (std::string word; words >> word;) {
    const std::size_t equals = word.find('=');
    tags.set(word.substr(0, equals), equals == std::string::npos ? "" : word.substr(equals + 1));
  }
  return tags;
}

std::string describe_member(const Member& member) {
  static const char* const kNames[] = {"none", "alive", "leaving", "left", "failed"};
  std::string text = member.name + " " + kNames[static_cast<std::size_t>(member.status)];
  for (const auto& [tag, value] : member.tags()) text += " " + tag + "=" + value;
  return text;
}

class Program {
 public:
  Status start(env::AsioEnv& env, const std::string& name, std::uint16_t port, const std::string& key,
               bool local, base::Labels tags) {
    PoolOptions options;
    options.bind = {"127.0.0.1", port};
    if (local) options.serf.swim = SwimOptions::local();
    options.serf.swim.name = name;
    options.serf.tags = std::move(tags);
    if (key != "-") {
      Result<std::string> bytes = base::decode_base64(key);
      if (!bytes.ok()) return bytes.status();
      options.keys = {*std::move(bytes)};
    }
    auto pool = Pool::start(env, std::move(options), [this](const SerfEvent& event) {
      std::visit([this](const auto& what) { hear(what); }, event);
    });
    if (!pool.ok()) return pool.status();
    pool_ = *std::move(pool);
    return {};
  }

  void obey(const std::string& line) {
    std::istringstream words(line);
    std::string command, name, payload;
    words >> command;
    if (command == "tags") {
      const base::Labels tags = read_tags(words);
      return report("tags", act([&](Serf& serf, Time now) { return serf.set_tags(now, tags); }));
    }
    words >> name;
    std::getline(words >> std::ws, payload);
    if (command == "join") {
      pool_->join({name}, false,
                  [this](const Result<std::size_t>& joined) { report("join", joined.status()); });
    } else if (command == "event") {
      report("event",
             act([&](Serf& serf, Time now) { return serf.fire(now, name, payload, true).status(); }));
    } else if (command == "query") {
      report("query", act([&](Serf& serf, Time now) {
               return serf.query(now, name, payload, {.ack = true}).status();
             }));
    } else if (command == "status") {
      const auto member = pool_->serf().members().find(name);
      say("status " +
          (member == pool_->serf().members().end() ? name + " none" : describe_member(member->second)));
    } else if (command == "leave") {
      (void)act([](Serf& serf, Time now) { return serf.leave(now), Status(); });
    }
  }

 private:
  template <class Call>
  Status act(Call&& call) {
    return pool_->act(std::forward<Call>(call));
  }
  void report(const std::string& command, const Status& status) {
    say(command + (status.ok() ? " ok" : " failed: " + status.message()));
  }

  void hear(const MemberEvent& event) {
    static const char* const kNames[] = {"join", "leave", "failed", "update", "reap"};
    say(std::string("member ") + kNames[static_cast<std::size_t>(event.kind)] + " " +
        describe_member(event.member));
  }
  void hear(const UserEventMessage& event) { say("heard " + event.name + " " + event.payload); }
  void hear(const Query& query) {
    say("asked " + query.name + " " + query.payload);
    (void)act([&](Serf& serf, Time now) { return serf.respond(now, query, "I am " + serf.self().name); });
  }
  void hear(const QueryAnswer& answer) {
    say((answer.is_ack ? "ack " : "answer ") + answer.from + " " + answer.payload);
  }
  void hear(const HasLeft& /*event*/) {
    say("left");
    std::_Exit(0);
  }
  template <class Other>
  void hear(const Other& /*event*/) {}

  std::unique_ptr<Pool> pool_;
};

}  // namespace

int main(int count, char** arguments) {
  if (count < 5) return 2;
  auto env = env::AsioEnv::create({});
  if (!env.ok()) return 1;
  std::stringstream tags;
  for (int i = 5; i < count; ++i) tags << arguments[i] << ' ';
  Program program;
  const auto port = static_cast<std::uint16_t>(std::atoi(arguments[2]));
  if (const Status status = program.start(**env, arguments[1], port, arguments[3],
                                          arguments[4] == std::string_view("local"), read_tags(tags));
      !status.ok()) {
    std::cerr << status.to_string() << '\n';
    return 1;
  }
  std::thread reader([&] {
    for (std::string line; std::getline(std::cin, line);) {
      (*env)->post([&program, line] { program.obey(line); });
    }
    std::_Exit(0);  // as a process that is killed: without a word to the pool
  });
  say("ready");
  (*env)->run();
  reader.join();
}
