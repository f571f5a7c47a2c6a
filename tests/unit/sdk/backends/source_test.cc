#include <atomic>
#include <stdexcept>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/resolver.h>
#include <discovery/source.h>
#include <discovery/testing/simulation.h>

namespace discovery {
namespace {

using Ports = std::vector<int>;

Instances on_ports(const Ports& ports, Health health = Health::kPassing) {
  Instances instances;
  for (const int port : ports) {
    instances.push_back(std::make_shared<const Instance>(Instance{.id = std::to_string(port),
                                                                  .address = "192.0.2.1",
                                                                  .port = static_cast<std::uint16_t>(port),
                                                                  .health = health}));
  }
  return instances;
}

Ports ports_of(const View<Instances>& view) {
  Ports ports;
  for (const auto& instance : *view.value) ports.push_back(instance->port);
  return ports;
}

struct OwnSource final : InstanceSource {
  Watch<Instances> watch(const std::string& service, const Lookup&) override {
    if (service == "throws") throw std::runtime_error("broken");
    const auto owned = std::make_shared<int>();
    alive = owned;
    return publisher.watch(owned);
  }
  InstancePublisher publisher;
  std::weak_ptr<int> alive;
};

struct TwoSources {
  std::shared_ptr<OwnSource> first = std::make_shared<OwnSource>(), second = std::make_shared<OwnSource>();
  const Status down{Code::kUnavailable, "down"};
};

TEST_CASE("a publisher's watch is stale after a failure, and ends with its last publisher") {
  std::optional<InstancePublisher> publisher(std::in_place);
  Watch<Instances> watch = publisher->watch();
  CHECK(publisher->watch().first().get().status().code() == Code::kFailedPrecondition);
  publisher->publish(on_ports({1, 2}));
  Resolver resolver(watch, round_robin());
  CHECK(resolver.pick());
  CHECK(watch.next().get()->view.meta.live);
  publisher->fail({Code::kUnavailable, "down"});
  CHECK(watch.next().get().status().code() == Code::kUnavailable);
  CHECK_FALSE(watch.next().get()->view.meta.live);
  CHECK(ports_of(watch.latest()) == Ports{1, 2});
  publisher->publish({nullptr});
  CHECK((watch.latest().meta.live && watch.latest().value->empty()));
  publisher.reset();
  CHECK_FALSE(watch.latest().meta.live);
  CHECK(watch.next().get().status().code() == Code::kCancelled);
}

TEST_CASE("a callback may publish, throw, and end its watch") {
  InstancePublisher publisher;
  std::optional watch(publisher.watch());
  std::vector<Ports> seen;
  watch->on_change([&](const Result<Update<Instances>>& update) {
    seen.push_back(ports_of(update->view));
    if (seen.size() == 1) publisher.publish(on_ports({2}));
    if (seen.size() == 2) throw std::runtime_error("ignored");
    if (seen.size() == 3) watch.reset();
  });
  for (const int port : {1, 3, 4}) publisher.publish(on_ports({port}));
  CHECK(seen == std::vector<Ports>{{1}, {2}, {3}});
}

TEST_CASE_METHOD(TwoSources,
                 "merged sources wait for all, drop duplicates and keep a failing source's instances") {
  Watch<Instances> watch = merge_sources({first, second})->watch("web");
  first->publisher.publish(on_ports({1, 2}));
  CHECK(watch.latest().meta.index == 0);
  second->publisher.publish(on_ports({2, 3}, Health::kWarning));
  CHECK(ports_of(watch.latest()) == Ports{1, 2, 3});
  CHECK((watch.latest().meta.live && watch.latest().value->at(1)->health == Health::kPassing));
  second->publisher.fail(down);
  CHECK(watch.next().get().status() == down);
  first->publisher.publish(on_ports({1}));
  CHECK(ports_of(watch.latest()) == Ports{1, 2, 3});
  CHECK_FALSE(watch.latest().meta.live);
  second->publisher.publish({});
  CHECK((watch.latest().meta.live && ports_of(watch.latest()) == Ports{1}));
  watch.cancel();
  CHECK((first->alive.expired() && second->alive.expired()));
}

TEST_CASE_METHOD(TwoSources, "a fallback is used while the first source is empty, unhealthy or down") {
  Watch<Instances> watch = fall_back_sources({first, second})->watch("web");
  second->publisher.publish(on_ports({2}));
  CHECK(watch.latest().meta.index == 0);
  for (const Instances& unusable : {Instances(), on_ports({1}, Health::kCritical)}) {
    first->publisher.publish(unusable);
    CHECK(ports_of(watch.latest()) == Ports{2});
    first->publisher.publish(on_ports({1}));
    CHECK(ports_of(watch.latest()) == Ports{1});
  }
  first->publisher.fail(down);
  CHECK((watch.next().get()->view.meta.live && ports_of(watch.latest()) == Ports{2}));
  second->publisher.fail(down);
  CHECK((!watch.latest().meta.live && ports_of(watch.latest()) == Ports{1}));
}

TEST_CASE_METHOD(TwoSources, "a combination without any view fails with the cause") {
  const auto combine = GENERATE(&merge_sources, &fall_back_sources);
  CHECK(combine({})->watch("web").first().get().status().code() == Code::kInvalidArgument);
  CHECK(combine({first, nullptr})->watch("web").first().get().status().code() == Code::kInvalidArgument);
  CHECK(combine({first})->watch("throws").first().get().status().code() == Code::kInternal);
  first->publisher.fail(down);
  second->publisher.fail(down);
  CHECK(combine({first, second})->watch("web").first().get().status() == down);
}

TEST_CASE_METHOD(TwoSources, "sources on several threads never overlap callbacks, which may end the watch") {
  std::optional watch(merge_sources({first, second})->watch("web"));
  std::atomic<int> running = 0, overlaps = 0, calls = 0;
  const int last = GENERATE(-1, 1);
  watch->on_change([&](const Result<Update<Instances>>&) {
    overlaps += running++;
    std::this_thread::yield();
    --running;
    if (++calls == last) watch.reset();
  });
  const auto churn = [](OwnSource& source, int base) {
    for (int i = 0; i <= 500; ++i) source.publisher.publish(on_ports({base + i}));
  };
  std::thread other(churn, std::ref(*second), 1000);
  churn(*first, 0);
  other.join();
  CHECK(overlaps == 0);
  CHECK((watch ? ports_of(watch->latest()) == Ports{500, 1500} : calls == last));
}

TEST_CASE("an agent's registry is a source") {
  testing::Simulation world;
  const auto agent = world.start();
  const auto registration = world.wait((*agent)->registry().add({.name = "web", .port = 80}));
  const auto own = std::make_shared<OwnSource>();
  own->publisher.publish(on_ports({1}));
  const Watch<Instances> watch = merge_sources({source_of((*agent)->registry()), own})->watch("web");
  const auto view = world.wait(watch.first());
  REQUIRE(view.ok());
  CHECK(ports_of(*view) == Ports{80, 1});
}

}  // namespace
}  // namespace discovery
