// Declarations that docs.py puts before the C++ fragments of the manual.
#pragma once

#include <chrono>
#include <coroutine>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <discovery/agent.h>
#include <discovery/grpc.h>
#include <discovery/raft_node.h>
#include <discovery/testing/simulation.h>

using namespace std::chrono_literals;

/// Functions that the manual leaves to the reader.
void fail(const discovery::Status& status);
std::string read_secret(const std::string& name);
std::optional<std::string> http_get(const std::string& address, std::uint16_t port);
discovery::Result<discovery::Instances> read_inventory(const std::string& service);
bool queue_is_short();
void write_to_storage(std::uint64_t fence);
void enqueue(std::function<void()> task);
bool on_main_thread();
template <class T>
void use(T value);

/// What the page on balancing assumes: the reader's clients, and the classes that protoc would generate.
extern std::function<void(const std::string&, std::uint16_t, discovery::Async<std::string>::Callback)> get;
extern std::function<discovery::Async<std::string>(const discovery::Instance&)> fetch;
extern discovery::Resolver resolver;
extern discovery::testing::Simulation world;
extern std::uint64_t replica_number;
struct CacheClient {
  CacheClient(const std::string& address, std::uint16_t port);
  discovery::Result<std::string> get(const std::string& key);
};
struct HelloRequest {};
struct HelloReply {};
struct Greeter {
  struct Stub {
    struct Callbacks {
      void SayHello(grpc::ClientContext*, const HelloRequest*, HelloReply*,
                    std::function<void(grpc::Status)>);
    };
    explicit Stub(const std::shared_ptr<grpc::ChannelInterface>& channel);
    grpc::Status SayHello(grpc::ClientContext*, const HelloRequest&, HelloReply*);
    Callbacks* async();
  };
};

/// What earlier blocks have made: a fragment is a function of these.
struct Made {
  discovery::Result<std::unique_ptr<discovery::Agent>> agent;
  discovery::Registry registry;
  discovery::Watch<discovery::Instances> watch;
  discovery::Result<discovery::Registration> registration;
  discovery::KVStore kv;
  discovery::Result<discovery::Session> session;
  discovery::Result<std::unique_ptr<discovery::RaftNode>> node;
};

/// What a fragment with co_await returns.
struct Coroutine {
  struct promise_type {
    Coroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};
