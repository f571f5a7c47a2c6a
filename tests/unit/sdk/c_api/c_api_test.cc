// The C API, with an embedded agent and with a remote one that talks to it.

#include <chrono>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/c.h>
#include <discovery/version.h>

namespace {

template <class Handle>
using Owned = std::unique_ptr<Handle, void (*)(Handle*)>;

/// Converts to a null-terminated array.
struct Strings {
  Strings(std::initializer_list<const char*> items) : list(items) { list.push_back(nullptr); }
  operator const char* const*() const { return list.data(); }  // NOLINT: implicit by design
  std::vector<const char*> list;
};

void succeeds(discovery_code code) {
  INFO(discovery_last_error());
  REQUIRE(code == DISCOVERY_OK);
}

bool refused(discovery_code code, std::string_view text) {
  UNSCOPED_INFO(code << ": " << discovery_last_error());
  return code == DISCOVERY_INVALID_ARGUMENT &&
         std::string_view(discovery_last_error()).find(text) != std::string_view::npos;
}

template <class Handle, class Function, class... Arguments>
Owned<Handle> own(void (*destroy)(Handle*), Function function, const Arguments&... arguments) {
  Handle* handle = nullptr;
  succeeds(function(arguments..., &handle));
  return {handle, destroy};
}

Owned<discovery_agent> start(const Strings& options) {
  return own(discovery_agent_free, discovery_agent_start, options, nullptr, nullptr, nullptr);
}

Owned<discovery_call> within(uint32_t timeout_ms) {
  return own(discovery_call_free, discovery_call_new, timeout_ms);
}

/// Runs a test case once in each mode.
struct Agents {
  Agents() {
    if (GENERATE(false, true)) {
      remote = start({("url=" + std::string(discovery_agent_http_address(embedded.get()))).c_str()});
      agent = remote.get();
    }
    succeeds(discovery_agent_ready(agent, within(0).get()));
  }

  Owned<discovery_registration> add(const Strings& options) const {
    return own(discovery_registration_free, discovery_register, agent, "web", options, nullptr);
  }
  Owned<discovery_session> session() const {
    return own(discovery_session_free, discovery_session_open, agent, Strings{"lock_delay_ms=0"}, nullptr);
  }

  Owned<discovery_agent> embedded = start({"mode=embedded", "node=n1", "http_listen=127.0.0.1:0"});
  Owned<discovery_agent> remote{nullptr, discovery_agent_free};
  discovery_agent* agent = embedded.get();
};

/// The next view that has `size` elements.
Owned<discovery_view> next_of_size(const Owned<discovery_watch>& watch, size_t size) {
  while (true) {
    auto view = own(discovery_view_free, discovery_watch_next, watch.get(), nullptr);
    if (discovery_view_size(view.get()) == size) return view;
  }
}

std::string value_in(const Owned<discovery_view>& view) {
  const discovery_entry* entry = discovery_view_entry(view.get(), 0);
  REQUIRE(entry != nullptr);
  return {entry->value, entry->value_size};
}

TEST_CASE("a service is registered, reported, put in maintenance and drained") {
  const Agents agents;
  const auto watch = own(discovery_watch_free, discovery_service_watch, agents.agent, "web", nullptr);
  const auto service = agents.add({"id=web-1", "address=127.0.0.2", "port=80", "tag=a", "tag=b", "meta=k=v=w",
                                   "weight=3", "check.ttl_ms=60000", "check.id=alive"});
  const auto find = [&](const Strings& options) {
    return own(discovery_view_free, discovery_service_find, agents.agent, "web", options, nullptr);
  };
  CHECK(discovery_view_size(find({}).get()) == 0);
  CHECK(discovery_view_size(find({"passing_only=false", "tag=c"}).get()) == 0);
  CHECK(discovery_view_size(find({"passing_only=false", "tag=a"}).get()) == 1);

  CHECK(refused(discovery_registration_report(service.get(), nullptr, 4, nullptr), "health"));
  succeeds(discovery_registration_report(service.get(), "alive", DISCOVERY_PASSING, nullptr));
  const auto view = next_of_size(watch, 1);
  const discovery_instance& instance = *discovery_view_instance(view.get(), 0);
  CHECK(std::vector<std::string>{instance.id, instance.name, instance.node, instance.address,
                                 instance.tags[0], instance.tags[1], instance.meta[0]} ==
        std::vector<std::string>{"web-1", "web", "n1", "127.0.0.2", "a", "b", "k=v=w"});
  CHECK((instance.tags[2] == nullptr && instance.meta[1] == nullptr));
  CHECK((instance.port == 80 && instance.weight == 3 && instance.health == DISCOVERY_PASSING));
  CHECK((discovery_view_live(view.get()) == 1 && discovery_view_index(view.get()) > 0));
  CHECK(discovery_view_instance(view.get(), 1) == nullptr);
  CHECK(discovery_view_entry(view.get(), 0) == nullptr);

  succeeds(discovery_registration_maintenance(service.get(), 1, "upgrade", nullptr));
  next_of_size(watch, 0);
  succeeds(discovery_registration_maintenance(service.get(), 0, nullptr, nullptr));
  next_of_size(watch, 1);
  succeeds(discovery_registration_drain(service.get(), 1, nullptr));
  CHECK(discovery_view_size(find({"passing_only=false"}).get()) == 0);
  CHECK(discovery_registration_deregister(service.get(), nullptr) == DISCOVERY_FAILED_PRECONDITION);
  CHECK(discovery_registration_drain(agents.add({}).get(), 60'000, within(1).get()) ==
        DISCOVERY_UNKNOWN_OUTCOME);
}

TEST_CASE("HTTP and TCP checks make a service passing") {
  const Agents agents;
  const std::string address = discovery_agent_http_address(agents.embedded.get());
  const auto service =
      agents.add({("check.tcp=" + address).c_str(), "check.interval_ms=1000", "check.timeout_ms=5000",
                  ("check.http=http://" + address + "/v1/status/leader").c_str(), "check.interval_ms=1000"});
  const auto watch = own(discovery_watch_free, discovery_service_watch, agents.agent, "web", nullptr);
  next_of_size(watch, 1);
  succeeds(discovery_registration_deregister(service.get(), nullptr));
  next_of_size(watch, 0);
}

TEST_CASE("a resolver follows its policy and the reported outcomes") {
  const Agents agents;
  const auto first = agents.add({"id=a"}), second = agents.add({"id=b"});
  // The instances that 20 picks go to. Requests to `broken` fail.
  const auto picked = [](const Owned<discovery_resolver>& resolver, std::string_view broken = {}) {
    std::set<std::string> ids;
    for (int i = 0; i < 20; ++i) {
      const auto pick = own(discovery_pick_free, discovery_resolver_pick, resolver.get(), "key", 3U, nullptr);
      const std::string id = discovery_pick_instance(pick.get())->id;
      succeeds(discovery_pick_report(pick.get(), id != broken));
      CHECK(discovery_pick_report(pick.get(), 1) == DISCOVERY_FAILED_PRECONDITION);
      ids.insert(id);
    }
    return ids;
  };
  const auto resolver = [&](const char* name, const Strings& options) {
    return own(discovery_resolver_free, discovery_resolver_new, agents.agent, name, options);
  };
  CHECK(picked(resolver("web", {"policy=consistent_hash"})).size() == 1);
  const auto in_turn = resolver("web", {"policy=round_robin"});
  CHECK(picked(in_turn, "a").size() == 2);
  CHECK(picked(in_turn) == std::set<std::string>{"b"});

  discovery_pick* pick = nullptr;
  CHECK(discovery_resolver_pick(resolver("none", {}).get(), nullptr, 0, nullptr, &pick) ==
        DISCOVERY_UNAVAILABLE);
}

TEST_CASE("keys hold binary values, with compare-and-set, listings and watches") {
  const Agents agents;
  discovery_agent* const agent = agents.agent;
  const std::string binary("a\0\xff", 3);
  const auto one = own(discovery_watch_free, discovery_kv_watch, agent, "app/a", nullptr);
  const auto all = own(discovery_watch_free, discovery_kv_watch_prefix, agent, "app/", nullptr);
  succeeds(discovery_kv_put(agent, "app/a", binary.data(), 3, Strings{"flags=7", "cas=0"}, nullptr));
  succeeds(discovery_kv_put(agent, "app/b/c", nullptr, 0, nullptr, nullptr));
  CHECK(discovery_kv_put(agent, "app/a", "x", 1, Strings{"cas=0"}, nullptr) == DISCOVERY_CONFLICT);
  CHECK(value_in(next_of_size(one, 1)) == binary);
  next_of_size(all, 2);

  const auto got = own(discovery_view_free, discovery_kv_get, agent, "app/a", nullptr, nullptr);
  CHECK(value_in(got) == binary);
  CHECK(discovery_view_entry(got.get(), 0)->flags == 7);
  const std::string cas = "cas=" + std::to_string(discovery_view_entry(got.get(), 0)->modify_index);
  succeeds(discovery_kv_put(agent, "app/a", "x", 1, Strings{cas.c_str()}, nullptr));
  CHECK(discovery_kv_delete(agent, "app/a", Strings{cas.c_str()}, nullptr) == DISCOVERY_CONFLICT);
  CHECK(value_in(own(discovery_view_free, discovery_kv_list, agent, "app/", nullptr, nullptr)) == "x");
  const auto keys =
      own(discovery_view_free, discovery_kv_keys, agent, "app/", Strings{"separator=/"}, nullptr);
  REQUIRE(discovery_view_size(keys.get()) == 2);
  CHECK(std::string(discovery_view_entry(keys.get(), 1)->key) == "app/b/");

  succeeds(discovery_kv_delete(agent, "app/", Strings{"recurse=true"}, nullptr));
  next_of_size(all, 0);
  const auto absent = own(discovery_view_free, discovery_kv_get, agent, "app/a", nullptr, nullptr);
  CHECK(discovery_view_size(absent.get()) == 0);
}

TEST_CASE("a lock excludes others until it is released or lost") {
  const Agents agents;
  const auto first = agents.session(), second = agents.session();
  const auto leader = own(discovery_watch_free, discovery_election_observe, agents.agent, "lead", nullptr);
  const auto held =
      own(discovery_lock_free, discovery_election_campaign, first.get(), "lead", "a", 1U, nullptr);
  const auto view = next_of_size(leader, 1);
  CHECK(value_in(view) == "a");
  CHECK(discovery_view_entry(view.get(), 0)->modify_index == discovery_lock_fence(held.get()));
  CHECK(std::string(discovery_view_entry(view.get(), 0)->session) == discovery_session_id(first.get()));

  discovery_lock* none = nullptr;
  CHECK(discovery_lock_try_acquire(second.get(), "lead", nullptr, 0, nullptr, &none) == DISCOVERY_CONFLICT);
  CHECK(discovery_lock_acquire(second.get(), "lead", nullptr, 0, within(20).get(), &none) ==
        DISCOVERY_DEADLINE_EXCEEDED);
  CHECK(discovery_lock_wait_lost(held.get(), within(1).get()) == DISCOVERY_DEADLINE_EXCEEDED);
  CHECK(discovery_lock_alive(held.get()) == 1);

  auto released = std::async(std::launch::async, discovery_lock_wait_lost, held.get(), nullptr);
  succeeds(discovery_lock_release(held.get(), nullptr));
  CHECK(released.get() == DISCOVERY_OK);
  CHECK(discovery_lock_alive(held.get()) == 0);
  CHECK(discovery_lock_release(held.get(), nullptr) == DISCOVERY_NOT_FOUND);

  const auto next = own(discovery_lock_free, discovery_lock_acquire, second.get(), "lead", "b", 1U, nullptr);
  CHECK(discovery_lock_fence(next.get()) > discovery_lock_fence(held.get()));
  auto lost = std::async(std::launch::async, discovery_lock_wait_lost, next.get(), nullptr);
  CHECK(discovery_session_alive(second.get()) == 1);
  succeeds(discovery_session_close(second.get(), nullptr));
  CHECK(lost.get() == DISCOVERY_OK);
  CHECK(discovery_session_alive(second.get()) == 0);
}

TEST_CASE("another thread cancels blocking calls, and the watch continues") {
  const Agents agents;
  const auto first = agents.session(), second = agents.session();
  const auto held = own(discovery_lock_free, discovery_lock_acquire, first.get(), "lock", "", 0U, nullptr);
  const auto watch = own(discovery_watch_free, discovery_kv_watch, agents.agent, "key", nullptr);
  next_of_size(watch, 0);
  discovery_view* view = nullptr;
  discovery_lock* lock = nullptr;
  CHECK(discovery_watch_next(watch.get(), within(1).get(), &view) == DISCOVERY_DEADLINE_EXCEEDED);

  const auto call = within(0);
  std::future<discovery_code> waiting[] = {
      std::async(std::launch::async, discovery_watch_next, watch.get(), call.get(), &view),
      std::async(std::launch::async, discovery_lock_wait_lost, held.get(), call.get()),
      std::async(std::launch::async, discovery_lock_acquire, second.get(), "lock", "", 0U, call.get(),
                 &lock)};
  CHECK(waiting[2].wait_for(std::chrono::milliseconds(20)) == std::future_status::timeout);
  discovery_call_cancel(call.get());
  for (auto& result : waiting) CHECK(result.get() == DISCOVERY_CANCELLED);

  CHECK(discovery_lock_release(held.get(), call.get()) == DISCOVERY_CANCELLED);
  CHECK(discovery_lock_alive(held.get()) == 1);
  succeeds(discovery_kv_put(agents.agent, "key", "v", 1, nullptr, nullptr));
  CHECK(value_in(next_of_size(watch, 1)) == "v");
}

TEST_CASE("a callback cannot block, and may free its watch") {
  const Agents agents;
  struct State {
    discovery_agent* agent;
    discovery_watch* watch = nullptr;
    std::promise<discovery_code> result{};
  };
  auto* const state = new State{agents.agent};  // the callback deletes it
  auto result = state->result.get_future();
  succeeds(discovery_kv_watch(agents.agent, "key", nullptr, &state->watch));
  const auto callback = [](void* user, discovery_code code, const discovery_view* view) {
    const std::unique_ptr<State> mine(static_cast<State*>(user));
    discovery_watch_free(mine->watch);
    const bool delivered = code == DISCOVERY_OK && discovery_view_live(view) == 1;
    mine->result.set_value(delivered ? discovery_kv_put(mine->agent, "key", "", 0, nullptr, nullptr) : -1);
  };
  succeeds(discovery_watch_on_change(state->watch, callback, state));
  CHECK(result.get() == DISCOVERY_FAILED_PRECONDITION);
}

TEST_CASE("handles outlive their agent") {
  Agents agents;
  const auto service = agents.add({});
  const auto session = agents.session();
  const auto lock = own(discovery_lock_free, discovery_lock_acquire, session.get(), "lock", "v", 1U, nullptr);
  const auto resolver = own(discovery_resolver_free, discovery_resolver_new, agents.agent, "web", nullptr);
  const auto pick = own(discovery_pick_free, discovery_resolver_pick, resolver.get(), nullptr, 0U, nullptr);
  const auto watch = own(discovery_watch_free, discovery_kv_watch, agents.agent, "lock", nullptr);
  const auto view = next_of_size(watch, 1);
  agents.remote.reset();
  agents.embedded.reset();

  discovery_view* next = nullptr;
  CHECK(discovery_watch_next(watch.get(), nullptr, &next) == DISCOVERY_CANCELLED);
  CHECK(discovery_registration_maintenance(service.get(), 1, nullptr, nullptr) == DISCOVERY_CANCELLED);
  CHECK(discovery_lock_wait_lost(lock.get(), nullptr) == DISCOVERY_OK);
  CHECK(discovery_lock_release(lock.get(), nullptr) != DISCOVERY_OK);
  CHECK(discovery_session_alive(session.get()) == 0);
  CHECK(value_in(view) == "v");
  CHECK(std::string(discovery_pick_instance(pick.get())->name) == "web");
  succeeds(discovery_pick_report(pick.get(), 1));
}

TEST_CASE("the environment overrides options, and the log reaches the callback") {
  const auto server = start({"mode=embedded", "http_listen=127.0.0.1:0"});
  std::string other = "CONSUL_HTTP_ADDRESS=x";
  std::string address = "CONSUL_HTTP_ADDR=" + std::string(discovery_agent_http_address(server.get()));
  char* const environment[] = {other.data(), address.data(), nullptr};
  const auto log = [](void* user, int32_t level, const char*, const char* message) {
    if (level == DISCOVERY_LOG_WARN) *static_cast<std::string*>(user) += message;
  };
  std::string warnings;
  auto agent = own(discovery_agent_free, discovery_agent_start,
                   Strings{"url=127.0.0.1:1", "dns_listen=127.0.0.1:0"}, environment, log, &warnings);
  succeeds(discovery_agent_ready(agent.get(), nullptr));
  succeeds(discovery_agent_leave(agent.get(), nullptr));
  agent.reset();
  CHECK(warnings.find("dns_listen") != std::string::npos);  // unused in remote mode
  CHECK(discovery_version() == discovery::version());
}

TEST_CASE("a failed pick is retried at another instance, up to the limit") {
  const Agents agents;
  const auto a = agents.add({"id=a"}), b = agents.add({"id=b"});
  discovery_resolver* invalid = nullptr;
  CHECK(refused(discovery_resolver_new(agents.agent, "web", Strings{"attempts=0"}, &invalid), "attempts"));
  const auto resolver = own(discovery_resolver_free, discovery_resolver_new, agents.agent, "web",
                            Strings{"attempts=2", "backoff_ms=1", "idempotent=true"});
  const auto first =
      own(discovery_pick_free, discovery_resolver_pick, resolver.get(), nullptr, size_t{0}, nullptr);
  CHECK(refused(discovery_pick_report_code(first.get(), 99), "code"));
  succeeds(discovery_pick_report_code(first.get(), DISCOVERY_RESOURCE_EXHAUSTED));
  const auto second = own(discovery_pick_free, discovery_pick_retry, first.get(), nullptr);
  CHECK(std::string(discovery_pick_instance(first.get())->id) != discovery_pick_instance(second.get())->id);
  discovery_pick* third = nullptr;
  CHECK(discovery_pick_retry(first.get(), nullptr, &third) == DISCOVERY_FAILED_PRECONDITION);
  CHECK(discovery_pick_retry(second.get(), nullptr, &third) == DISCOVERY_UNAVAILABLE);
  discovery_resolver* const resolvers[] = {resolver.get(), nullptr};
  const auto text = own(discovery_text_free, discovery_agent_metrics, agents.agent, resolvers, nullptr);
  CHECK_THAT(text.get(), Catch::Contains("discovery_resolver_retries{resolver=\"web\"} 1\n"));
}

TEST_CASE("a transaction applies all operations or none") {
  const Agents agents;
  const auto txn = own(discovery_txn_free, discovery_txn_new);
  succeeds(discovery_txn_delete(txn.get(), "old/", Strings{"recurse=true"}));
  succeeds(discovery_txn_require_index(txn.get(), "new", 0));
  succeeds(discovery_txn_put(txn.get(), "new", "a\0b", 3, nullptr));
  CHECK(refused(discovery_txn_put(txn.get(), "other", nullptr, 0, Strings{"token=x"}), "token"));
  CHECK(refused(discovery_txn_require_session(txn.get(), "other", nullptr), "session"));
  CHECK(refused(discovery_txn_require_session(txn.get(), "other", ""), "session"));
  for (const discovery_code expected : {DISCOVERY_OK, DISCOVERY_CONFLICT}) {
    succeeds(discovery_kv_put(agents.agent, "old/key", nullptr, 0, nullptr, nullptr));
    CHECK(discovery_kv_commit(agents.agent, txn.get(), nullptr, nullptr) == expected);
    const auto all = own(discovery_view_free, discovery_kv_list, agents.agent, "", nullptr, nullptr);
    CHECK(discovery_view_size(all.get()) == (expected == DISCOVERY_OK ? 1 : 2));
    CHECK(value_in(all) == std::string("a\0b", 3));
  }
}

TEST_CASE("a leader makes fenced writes during its term, which the metrics count") {
  const Agents agents;
  struct Job {
    discovery_agent* agent;
    Owned<discovery_txn> txn = own(discovery_txn_free, discovery_txn_new);
    std::promise<discovery_code> written{};
    discovery_code after_term = DISCOVERY_OK;
    uint64_t fence = 0;
  } job{agents.agent};
  const discovery_lead_fn work = [](void* user, const discovery_term* term) {
    Job& self = *static_cast<Job*>(user);
    self.fence = discovery_term_fence(term);
    discovery_txn_require_session(self.txn.get(), "leader", discovery_term_session(term));
    self.written.set_value(
        discovery_kv_commit(self.agent, self.txn.get(), nullptr, discovery_term_call(term)));
    while (discovery_term_sleep(term, 60000) != 0) {
    }
    self.after_term = discovery_kv_commit(self.agent, self.txn.get(), nullptr, discovery_term_call(term));
  };
  succeeds(discovery_txn_put(job.txn.get(), "beat", "1", 1, nullptr));
  discovery_leadership* invalid = nullptr;
  CHECK(refused(discovery_lead(agents.agent, "leader", Strings{"ttl_ms=0"}, work, &job, &invalid), "ttl"));
  CHECK(refused(discovery_lead(agents.agent, "leader", nullptr, nullptr, &job, &invalid), "work"));
  const auto leadership = own(discovery_leadership_free, discovery_lead, agents.agent, "leader",
                              Strings{"value=me", "lock_delay_ms=0"}, work, &job);
  CHECK(job.written.get_future().get() == DISCOVERY_OK);
  CHECK(discovery_leadership_wait(leadership.get(), within(1).get()) == DISCOVERY_DEADLINE_EXCEEDED);
  discovery_leadership_stop(leadership.get());
  succeeds(discovery_leadership_wait(leadership.get(), nullptr));
  CHECK(job.fence > 0);
  CHECK(job.after_term == DISCOVERY_CANCELLED);
  CHECK(discovery_kv_commit(agents.agent, job.txn.get(), nullptr, nullptr) == DISCOVERY_CONFLICT);
  const auto text = own(discovery_text_free, discovery_agent_metrics, agents.agent, nullptr, nullptr);
  CHECK_THAT(text.get(), Catch::Contains("discovery_agent_state_changes{kind=\"term_ended\"} 1\n"));
}

TEST_CASE("an agent may be freed while a leader's function uses it") {
  struct Job {
    discovery_agent* agent = start({"mode=embedded"}).release();
    bool frees_agent = false;
    std::promise<void> started{}, freed{};
    discovery_code last_write = DISCOVERY_INTERNAL;
  } job{.frees_agent = GENERATE(false, true)};
  const discovery_lead_fn work = [](void* user, const discovery_term* term) {
    Job& self = *static_cast<Job*>(user);
    self.started.set_value();
    self.freed.get_future().wait();
    if (self.frees_agent) discovery_agent_free(self.agent);
    while (discovery_term_sleep(term, 60000) != 0) {
    }
    self.last_write = discovery_kv_put(self.agent, "last", nullptr, 0, nullptr, nullptr);
  };
  auto leadership = own(discovery_leadership_free, discovery_lead, job.agent, "leader", nullptr, work, &job);
  job.started.get_future().wait();
  if (!job.frees_agent) discovery_agent_free(job.agent);
  job.freed.set_value();
  CHECK(discovery_leadership_wait(leadership.get(), within(0).get()) == DISCOVERY_CANCELLED);
  leadership.reset();
  CHECK(job.last_write == DISCOVERY_OK);
}

TEST_CASE("a new token applies to later calls") {
  const auto agent = start({"mode=embedded", "token=root",
                            R"(config=acl { enabled = true, tokens { initial_management = "root" } })"});
  succeeds(discovery_agent_ready(agent.get(), nullptr));
  succeeds(discovery_agent_set_token(agent.get(), "unknown", nullptr));
  CHECK(discovery_kv_put(agent.get(), "key", nullptr, 0, nullptr, nullptr) == DISCOVERY_UNAUTHENTICATED);
  succeeds(discovery_agent_set_token(agent.get(), "root", nullptr));
  succeeds(discovery_kv_put(agent.get(), "key", nullptr, 0, nullptr, nullptr));
}

TEST_CASE("invalid arguments are named") {
  const auto owned = start({"mode=embedded"});
  discovery_agent* agent = owned.get();
  const auto add = [&](const Strings& options) {
    discovery_registration* service = nullptr;
    return discovery_register(agent, "web", options, nullptr, &service);
  };
  CHECK(refused(add({"port=65536"}), "\"port\" must be a number from 0 to 65535"));
  for (const char* port : {"port=", "port=-1", "port=8x", "port=99999999999999999999"})
    CHECK(refused(add({port}), "\"port\""));
  CHECK(refused(add({"tag=a", "port"}), "options[1]"));
  CHECK(refused(add({"prot=1"}), "\"prot\""));
  CHECK(refused(add({"meta=key"}), "\"meta\""));
  CHECK(refused(add({"check.id=a"}), "must follow"));
  CHECK(refused(add({"check.ttl_ms=1000", "check.interval_ms=1"}), "\"check.interval_ms\""));
  CHECK(refused(add({(std::string(5000, 'x') + "=1").c_str()}), "xxx"));
  CHECK(std::string(discovery_last_error()).size() == 1023);

  CHECK(refused(discovery_kv_put(nullptr, "k", "", 0, nullptr, nullptr), "agent"));
  CHECK(refused(discovery_kv_put(agent, nullptr, "", 0, nullptr, nullptr), "key"));
  CHECK(refused(discovery_kv_put(agent, "k", nullptr, 1, nullptr, nullptr), "value"));
  CHECK(refused(discovery_kv_put(agent, "k", "", SIZE_MAX, nullptr, nullptr), "size of value"));
  CHECK(refused(discovery_kv_delete(agent, "k", Strings{"recurse=yes"}, nullptr), "false, true"));
  CHECK(refused(discovery_kv_get(agent, "k", nullptr, nullptr, nullptr), "out"));
  CHECK(refused(discovery_registration_deregister(nullptr, nullptr), "registration"));
  CHECK(refused(discovery_watch_on_change(
                    nullptr, [](void*, discovery_code, const discovery_view*) {}, nullptr),
                "watch"));
  CHECK(refused(discovery_session_close(nullptr, nullptr), "session"));
  CHECK(refused(discovery_lock_wait_lost(nullptr, nullptr), "lock"));
  CHECK(refused(discovery_pick_report(nullptr, 1), "pick"));
  CHECK(refused(discovery_agent_start(Strings{"mode=local"}, nullptr, nullptr, nullptr, &agent), "\"mode\""));
  CHECK(agent == nullptr);
  CHECK(std::async(std::launch::async, [] { return std::string(discovery_last_error()); }).get().empty());
}

}  // namespace
