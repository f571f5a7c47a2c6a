// A user of the public API that the tests direct. It starts an agent from DISCOVERY_URL, reads one command
// per line from standard input, with tabs between its words, and answers each with "= JSON". Words of the
// form name=value are options.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <discovery/agent.h>
#include <discovery/leader.h>
#include <discovery/live_config.h>
#include <discovery/lock.h>
#include <discovery/resolver.h>
#include <discovery/shards.h>

namespace {

namespace d = discovery;
using std::chrono::milliseconds;

void say(const std::string& line) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  std::cout << line << std::endl;
}

std::string now() {
  return std::to_string(std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1));
}

// --- JSON; bytes are written as Latin-1 ---

using Fields = std::vector<std::pair<std::string, std::string>>;

std::string json(const std::string& text) {
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool plain = byte >= ' ' && byte < 0x7F && c != '"' && c != '\\';
    out += plain ? std::string(1, c)
                 : std::string("\\u00") + "0123456789abcdef"[byte >> 4] + "0123456789abcdef"[byte & 15];
  }
  return out + "\"";
}
std::string json(std::uint64_t number) { return std::to_string(number); }
std::string flag(bool value) { return value ? "true" : "false"; }
std::string json(d::Unit) { return "null"; }

std::string object(const Fields& fields) {
  std::string out;
  for (const auto& [name, value] : fields) out += (out.empty() ? "" : ",") + json(name) + ":" + value;
  return "{" + out + "}";
}

std::string json(const d::Status& status) {
  return object({{"code", json(std::string(to_string(status.code())))}, {"message", json(status.message())}});
}
std::string json(const d::TaggedAddress& at) { return json(at.address + ":" + std::to_string(at.port)); }
std::string json(const d::KvPair& pair) {
  return object({{"key", json(pair.key)}, {"value", json(pair.value)}, {"modified", json(pair.modified)}});
}
std::string json(const d::Leader& leader) {
  return object(
      {{"value", json(leader.value)}, {"session", json(leader.session)}, {"fence", json(leader.fence)}});
}
std::string json(const d::Shards& shards) { return json(shards.numbers.size()); }
std::string json(const std::shared_ptr<const d::Instance>& instance);

template <class T>
std::string json(const std::vector<T>& list) {
  std::string out;
  for (const T& each : list) out += (out.empty() ? "" : ",") + json(each);
  return "[" + out + "]";
}
template <class T, class Less>
std::string json(const std::map<std::string, T, Less>& map) {
  Fields fields;
  for (const auto& [name, value] : map) fields.emplace_back(name, json(value));
  return object(fields);
}
template <class T>
std::string json(const std::optional<T>& value) {
  return value ? json(*value) : "null";
}

std::string json(const std::shared_ptr<const d::Instance>& instance) {
  return object({{"id", json(instance->id)},
                 {"name", json(instance->name)},
                 {"node", json(instance->node)},
                 {"at", json(d::TaggedAddress{instance->address, instance->port})},
                 {"health", json(std::string(to_string(instance->health)))},
                 {"weight", json(instance->weight)},
                 {"tags", json(instance->tags)},
                 {"meta", json(instance->meta)},
                 {"tagged", json(instance->tagged_addresses)}});
}

template <class T>
std::string json(const d::View<T>& view) {
  const auto as_of = std::chrono::duration_cast<milliseconds>(view.meta.as_of.time_since_epoch()).count();
  return object({{"live", flag(view.meta.live)},
                 {"index", json(view.meta.index)},
                 {"epoch", json(view.meta.epoch)},
                 {"as_of", std::to_string(as_of)},
                 {"value", json(*view.value)}});
}

template <class T>
std::string json(const d::Result<T>& result) {
  return result.ok() ? object({{"code", "\"ok\""}, {"result", json(*result)}}) : json(result.status());
}

// --- commands ---

struct Words {
  std::vector<std::string> plain;
  std::map<std::string, std::string> options;

  explicit Words(const std::string& line) {
    std::istringstream in(line);
    for (std::string word; std::getline(in, word, '\t');) {
      const std::size_t equals = word.find('=');
      equals == std::string::npos ? plain.push_back(word)
                                  : void(options[word.substr(0, equals)] = word.substr(equals + 1));
    }
  }
  std::string operator[](std::size_t at) const { return at < plain.size() ? plain[at] : ""; }
  std::string text(const std::string& name) const { return options.contains(name) ? options.at(name) : ""; }
  bool has(const std::string& name) const { return options.contains(name); }
  std::uint64_t number(const std::string& name, std::uint64_t absent = 0) const {
    return has(name) ? std::stoull(text(name)) : absent;
  }
  d::Duration time(const std::string& name, std::uint64_t absent = 0) const {
    return milliseconds(number(name, absent));
  }
  d::Call call() const {
    return {.token = text("token"), .datacenter = text("datacenter"), .timeout = time("timeout")};
  }
  d::Read read() const {
    return {.consistency = has("stale")        ? d::Consistency::kStale
                           : has("consistent") ? d::Consistency::kConsistent
                                               : d::Read().consistency,
            .filter = text("filter"),
            .call = call()};
  }
  d::Lookup lookup() const {
    d::Lookup lookup{.passing_only = !has("all"),
                     .near = text("near"),
                     .read = read(),
                     .connect = has("connect"),
                     .peer = text("peer")};
    if (has("tag")) lookup.tags = {text("tag")};
    return lookup;
  }
};

class Log final : public d::LogSink {
  void write(d::Level level, std::string_view, std::string_view message) noexcept override {
    if (level >= d::Level::kWarn) say("log " + std::string(message));
  }
};

class Actor {
 public:
  explicit Actor(d::Agent& agent) : agent_(agent), registry_(agent.registry()), kv_(agent.kv()) {}

  std::string run(const Words& words) {
    for (const auto group :
         {&Actor::discover, &Actor::enlist, &Actor::store, &Actor::lock, &Actor::recipe, &Actor::other}) {
      if (std::string reply = (this->*group)(words); !reply.empty()) return reply;
    }
    return json(d::invalid_argument("the actor has no command " + words[0]));
  }

 private:
  /// Keeps a watch, and all errors that it has reported.
  template <class T>
  std::string keep(const std::string& name, d::Watch<T> started) {
    struct Seen {
      std::mutex mutex;
      std::vector<d::Status> errors;
      std::uint64_t views = 0;
    };
    const auto watch = std::make_shared<d::Watch<T>>(std::move(started));
    const auto seen = std::make_shared<Seen>();
    watch->on_change([seen](const d::Result<d::Update<T>>& update) {
      const std::lock_guard lock(seen->mutex);
      update.ok() ? void(++seen->views) : seen->errors.push_back(update.status());
    });
    watches_[name] = [watch, seen] {
      const std::lock_guard lock(seen->mutex);
      return object(
          {{"view", json(watch->latest())}, {"errors", json(seen->errors)}, {"views", json(seen->views)}});
    };
    return json(watch->first().get());
  }

  std::string discover(const Words& w) {
    if (w[0] == "find") return json(registry_.find(w[1], w.lookup()).get());
    if (w[0] == "watch") return keep(w[1], registry_.watch(w[2], w.lookup()));
    if (w[0] == "latest") return watches_.at(w[1])();
    if (w[0] == "unwatch") return json(watches_.erase(w[1]));
    if (w[0] == "services") return json(registry_.services(w.read()).get());
    if (w[0] == "ready") return json(agent_.ready(w.call()).get());
    if (w[0] == "resolve") {
      d::Resolver resolver(registry_.watch(w[1]), d::round_robin());
      std::vector<d::TaggedAddress> picks;
      d::Status status;
      for (int i = 0; i < 12 && status.ok(); ++i) {
        status = resolver.call([&](const d::Instance& at) {
          picks.push_back({at.address, at.port});
          return at.address == w.text("down") ? d::Status(d::Code::kUnavailable, "down") : d::Status();
        });
      }
      return status.ok() ? json(d::Result(picks)) : json(status);
    }
    if (w[0] != "observe") return {};
    // For the benchmark: when each new address arrived.
    const auto watch = std::make_shared<d::Watch<d::Instances>>(registry_.watch(w[1]));
    watch->on_change([](const d::Result<d::Update<d::Instances>>& update) {
      const std::string time = now();
      if (!update.ok() || !update->previous) return;
      const auto changes = update->changes();
      for (const auto* list : {&changes.added, &changes.updated}) {
        for (const auto& instance : *list) say("seen " + instance->address + " " + time);
      }
    });
    watches_[w[1]] = [watch] { return json(watch->latest().value->size()); };
    return json(watch->first().get().status());
  }

  d::ServiceSpec spec_of(const Words& w, const std::string& id) {
    d::ServiceSpec spec{.name = w.text("name"),
                        .id = id,
                        .address = w.text("address"),
                        .port = static_cast<std::uint16_t>(w.number("port")),
                        .weight = static_cast<std::uint16_t>(w.number("weight", 1)),
                        .lease = w.time("lease", 30'000),
                        .connect_native = w.has("native")};
    if (w.has("tag")) spec.tags = {w.text("tag")};
    if (w.has("zone")) spec.meta["zone"] = w.text("zone");
    const milliseconds interval(100);
    if (w.has("ttl"))
      spec.checks.push_back(
          {.probe = d::TtlCheck{w.time("ttl")}, .deregister_after = w.time("remove_after")});
    if (w.has("tcp"))
      spec.checks.push_back({.probe = d::TcpCheck{.address = w.text("tcp"), .interval = interval}});
    if (w.has("http"))
      spec.checks.push_back(
          {.probe =
               d::HttpCheck{.url = w.text("http"), .interval = interval, .expected_body = w.text("body")}});
    if (w.has("function"))
      spec.checks.push_back(
          {.probe = d::CallCheck{.probe = [well = well_] { return well->load(); }, .interval = interval}});
    return spec;
  }

  std::string enlist(const Words& w) {
    if (w[0] == "add") {
      auto added = registry_.add(spec_of(w, w[1]), w.call()).get();
      if (added.ok()) registrations_[w[1]] = std::move(*added);
      return json(added.status());
    }
    if (w[0] == "add_two") {
      std::vector specs = {spec_of(w, w[1]), spec_of(w, w[2])};
      specs.back().name = w.text("second_name");
      auto added = registry_.add_all(specs, w.call()).get();
      for (std::size_t i = 0; added.ok() && i < 2; ++i) registrations_[w[i + 1]] = std::move((*added)[i]);
      return json(added.status());
    }
    if (w[0] == "report")
      return json(registrations_.at(w[1]).report(static_cast<d::Health>(w.number("health"))));
    if (w[0] == "function") return flag(well_->exchange(w[1] == "passes"));
    if (w[0] == "maintain") return json(registrations_.at(w[1]).set_maintenance(w[2] == "on").get());
    if (w[0] == "deregister") return json(registrations_.at(w[1]).deregister().get());
    if (w[0] != "keep") return {};
    registrations_.at(w[1]).release();
    return json(d::Status());
  }

  /// Each operation is VERB:KEY[:VALUE[:INDEX]].
  static d::KvOperation operation_of(const std::string& text) {
    std::istringstream in(text);
    std::string verb, key, value, index;
    for (std::string* part : {&verb, &key, &value, &index}) std::getline(in, *part, ':');
    const std::optional<d::Index> at =
        index.empty() ? std::nullopt : std::optional<d::Index>(std::stoull(index));
    if (verb == "put") return d::Put{.key = key, .value = value, .if_modified = at};
    if (verb == "erase" || verb == "tree")
      return d::Erase{.key = key, .prefix = verb == "tree", .if_modified = at};
    return at ? d::Require{key, *at} : d::Require{key, value};
  }

  /// Does not wait. Prints each failure, and "puts ended" after the last.
  std::string begin_puts(const Words& w) {
    const auto left = std::make_shared<std::atomic<std::uint64_t>>(w.number("count"));
    for (std::uint64_t i = 0; i < w.number("count"); ++i) {
      kv_.put({w[1] + json(i), std::string(w.number("size"), 'x')}, w.call())
          .then([left](const auto& result) {
            if (!result.ok()) say("put failed " + json(result.status()));
            if (--*left == 0) say("puts ended");
          });
    }
    return json(d::Status());
  }

  std::string store(const Words& w) {
    const auto condition = w.has("index") ? std::optional<d::Index>(w.number("index")) : std::nullopt;
    const d::KvPage page{w.text("after"), w.number("limit")};
    if (w[0] == "get") return json(kv_.get(w[1], w.read()).get());
    if (w[0] == "list") return json(kv_.list_page(w[1], page, w.read()).get());
    if (w[0] == "keys") return json(kv_.keys_page(w[1], w[2], page, w.read()).get());
    if (w[0] == "watch_key") return keep(w[1], kv_.watch_key(w[2], w.read()));
    if (w[0] == "watch_prefix") return keep(w[1], kv_.watch(w[2], w.read()));
    if (w[0] == "erase") return json(kv_.erase({w[1], w.has("prefix"), condition}, w.call()).get());
    if (w[0] == "put") {
      const std::string value = w.has("size") ? std::string(w.number("size"), 'x') : w[2];
      d::Put put{w[1], value, w.number("flags"), condition};
      if (w.has("expire_after")) put.expire_after = milliseconds(w.number("expire_after"));
      return json(kv_.put(put, w.call()).get());
    }
    if (w[0] == "begin_puts") return begin_puts(w);
    if (w[0] != "commit") return {};
    std::vector<d::KvOperation> operations;
    std::transform(w.plain.begin() + 1, w.plain.end(), std::back_inserter(operations), operation_of);
    return json(kv_.commit(operations, w.call()).get());
  }

  std::string lock(const Words& w) {
    if (w[0] == "session") {
      auto opened =
          agent_
              .open_session(
                  {.ttl = w.time("ttl", 15'000), .lock_delay = w.time("delay", 1000), .node = w.text("node")})
              .get();
      if (!opened.ok()) return json(opened.status());
      return json(d::Result(session_.emplace(*std::move(opened)).id()));
    }
    if (w[0] == "close") return json(session_->close().get());
    if (w[0] == "leader") return keep(w[1], d::LeaderElection::observe(kv_, w[2]));
    if (w[0] == "permit") return json(d::Semaphore(*session_, w[1], 2).try_acquire().get().status());
    if (w[0] == "unlock") return json(held_.extract(w[1]).mapped().release().get());
    if (w[0] == "holds") {
      const d::Held& held = held_.at(w[1]);
      return object({{"alive", flag(held.alive())}, {"lost", flag(held.lost().stop_requested())}});
    }
    if (w[0] == "compete") compete(w[1], w.has("witness"));
    if (w[0] != "lock" && w[0] != "try") return {};
    d::Lock lock(*session_, w[1], w[2]);
    auto held = (w[0] == "lock" ? lock.acquire(w.call()) : lock.try_acquire(w.call())).get();
    if (!held.ok()) return json(held.status());
    return json(d::Result(held_.insert_or_assign(w[1], *std::move(held)).first->second.fence()));
  }

  /// Campaigns until the process is killed. Each "leads" has a time that was taken before alive() said yes.
  [[noreturn]] void compete(const std::string& key, bool writes_witness) {
    for (;; std::this_thread::sleep_for(milliseconds(100))) {
      const auto session = agent_.open_session({.name = "ours", .ttl = std::chrono::seconds(3)}).get();
      if (!session.ok()) continue;
      const auto held = d::LeaderElection(*session, key, "ours").campaign().get();
      if (!held.ok()) continue;
      const std::string term = json(held->fence()) + " " + session->id();
      if (writes_witness) {
        if (const auto index = kv_.put("witness", term).get(); index.ok())
          say("witness " + term + " " + json(*index));
      }
      for (std::string time = now(); held->alive(); time = now()) {
        say("leads " + term + " " + time);
        std::this_thread::sleep_for(milliseconds(20));
      }
    }
  }

  std::string recipe(const Words& w) {
    if (w[0] == "config") {
      return keep(w[1], d::watch_config<std::uint64_t>(kv_, w[2], [](std::string_view text) {
                    return std::uint64_t{std::stoull(std::string(text))};
                  }));
    }
    if (w[0] == "shards")
      return keep(w[1], d::watch_shards(registry_, {w[2], 64, w.text("id"), w.text("node")}));
    if (w[0] == "finished") return json(leadership_->finished().get());
    if (w[0] != "lead") return {};
    auto started = d::lead(agent_, {.key = w[1], .fast_failover = w.has("fast")}, [](const d::Term& term) {
      say("term " + json(term.fence()));
      while (term.sleep_for(milliseconds(100))) {
      }
    });
    if (started.ok()) leadership_ = std::move(*started);
    return json(started.status());
  }

  std::string other(const Words& w) {
    if (w[0] == "token") return json(agent_.set_token(w[1]).get());
    if (w[0] == "leave") return json(agent_.leave({.timeout = std::chrono::seconds(20)}).get());
    if (w[0] == "reload") return json(agent_.reload().get());
    if (w[0] != "consul_only") return {};
    return object({{"nodes", json(registry_.nodes().get().status())},
                   {"checks", json(registry_.checks().get().status())},
                   {"datacenters", json(registry_.datacenters().get().status())},
                   {"execute", json(registry_.execute("query").get().status())},
                   {"watch_query", json(registry_.watch_query("query").first().get().status())},
                   {"queries", json(registry_.queries().get().status())},
                   {"remove_external", json(registry_.remove_external("node", "id").get().status())},
                   {"protections", json(registry_.protections().get().status())},
                   {"history", json(kv_.history_policies().get().status())},
                   {"enable_history", json(kv_.enable_history({.prefix = "a/"}).get().status())},
                   {"fire", json(agent_.events().fire({.name = "event"}).get().status())},
                   {"request", json(agent_.request({.path = "/v1/agent/self"}).get().status())},
                   {"snapshot", json(agent_.save_snapshot().get().status())},
                   {"cluster", json(agent_.watch_cluster().first().get().status())},
                   {"token", json(agent_.set_token("secret").get().status())}});
  }

  d::Agent& agent_;
  d::Registry registry_;
  d::KVStore kv_;
  std::map<std::string, std::function<std::string()>> watches_;
  std::map<std::string, d::Registration> registrations_;
  std::shared_ptr<std::atomic<bool>> well_ = std::make_shared<std::atomic<bool>>(true);
  std::optional<d::Session> session_;
  std::map<std::string, d::Held> held_;
  std::optional<d::Leadership> leadership_;
};

struct ChangePrinter final : d::Observer {
  void state_changed(const d::StateChange& change) override {
    say("change " + std::to_string(static_cast<int>(change.kind)) + " " + change.subject);
  }
};

}  // namespace

int main(int argc, char** argv) {
  auto options = d::options_from_environment(std::getenv);
  if (options.ok() && argc > 1) options->data_dir = argv[1];
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs yet
  if (options.ok() && std::getenv("PRINT_CHANGES") != nullptr)
    options->observer = std::make_shared<ChangePrinter>();
  const auto agent =
      options.ok() ? d::Agent::start(*options, {.log = std::make_shared<Log>()}) : options.status();
  say("= " + json(agent.status()));
  if (!agent.ok()) return 1;
  Actor actor(**agent);
  for (std::string line; std::getline(std::cin, line);) say("= " + actor.run(Words(line)));
}
