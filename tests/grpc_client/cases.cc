// discovery/grpc.h against real gRPC servers on loopback. The stub is written by hand, as protoc would.

// First, to show that it compiles alone.
#include <discovery/grpc.h>
// The rest.
#include <iostream>
#include <mutex>
#include <set>
#include <stdexcept>
#include <vector>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/support/client_interceptor.h>
#include <grpcpp/support/sync_stream.h>

#include "tests/unit/sdk/resolver/dead_host.h"

namespace {

using namespace std::chrono_literals;
using discovery::Code;
using grpc::ByteBuffer;

int failures = 0;
void expect(bool holds, const char* what) {
  std::cout << (holds ? "ok: " : "FAILED: ") << what << '\n';
  failures += holds ? 0 : 1;
}

bool eventually(const std::function<bool()>& holds) {
  for (int i = 0; i < 2000 && !holds(); ++i) std::this_thread::sleep_for(5ms);
  return holds();
}

ByteBuffer hello() {
  const grpc::Slice slice(std::string("hello"));
  return {&slice, 1};
}

/// Echoes a message, fails with `code`, or hangs until the call is cancelled.
struct Server : grpc::CallbackGenericService {
  struct Reactor : grpc::ServerGenericBidiReactor {
    explicit Reactor(Server& of) : server(of), hangs(of.hangs) { StartRead(&message); }
    void OnReadDone(bool /*ok*/) override {
      if (hangs) return;
      if (server.code != grpc::OK) return Finish({server.code, "as configured", "details"});
      StartWriteAndFinish(&message, {}, grpc::Status::OK);
    }
    void OnCancel() override {
      if (!hangs) return;
      ++server.cancelled;
      Finish(grpc::Status::CANCELLED);
    }
    void OnDone() override { delete this; }
    Server& server;
    const bool hangs;
    ByteBuffer message;
  };

  Server() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    running = builder.RegisterCallbackGenericService(this).BuildAndStart();
  }
  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override {
    const std::lock_guard lock(mutex);
    peers.insert(context->peer());
    ++calls;
    metadata.clear();
    for (const auto& [name, value] : context->client_metadata())
      metadata[{name.data(), name.size()}] = {value.data(), value.size()};
    deadline = context->deadline();
    if (pushback_ms != 0) context->AddTrailingMetadata("grpc-retry-pushback-ms", std::to_string(pushback_ms));
    if (on_call) on_call(*context);
    return new Reactor(*this);
  }

  std::atomic<grpc::StatusCode> code = grpc::OK;
  std::atomic<bool> hangs = false;
  std::atomic<int> calls = 0, cancelled = 0, pushback_ms = 0;
  std::mutex mutex;
  std::set<std::string> peers;
  discovery::Labels metadata;
  std::chrono::system_clock::time_point deadline;
  std::function<void(grpc::CallbackServerContext&)> on_call;
  int port = 0;
  std::unique_ptr<grpc::Server> running;
};

std::atomic<int> stubs = 0;
struct Stub {
  explicit Stub(const std::shared_ptr<grpc::ChannelInterface>& opened) : channel(opened), generic(opened) {
    ++stubs;
  }
  ~Stub() {
    generic = grpc::GenericStub(nullptr);
    channel.reset();
    --stubs;
  }
  std::shared_ptr<grpc::ChannelInterface> channel;
  grpc::GenericStub generic;
};
using Client = discovery::GrpcClient<Stub>;

grpc::Status echo(Stub& stub, grpc::ClientContext& context) {
  ByteBuffer reply;
  return grpc::internal::BlockingUnaryCall(stub.channel.get(),
                                           {"/test.Echo/Say", grpc::internal::RpcMethod::NORMAL_RPC},
                                           &context, hello(), &reply);
}

auto echo_async() {
  return [request = hello()](Stub& stub, grpc::ClientContext& context, ByteBuffer& reply, auto done) {
    stub.generic.UnaryCall(&context, "/test.Echo/Say", {}, &request, &reply, std::move(done));
  };
}

discovery::Resolver resolver_for(const std::vector<int>& ports,
                                 std::shared_ptr<discovery::Observer> observer = {}) {
  const auto view = std::make_shared<discovery::Instances>();
  for (const int port : ports) {
    view->push_back(std::make_shared<discovery::Instance>(discovery::Instance{
        .id = std::to_string(port), .address = "127.0.0.1", .port = static_cast<std::uint16_t>(port)}));
  }
  return discovery::Resolver(
      [view] {
        return discovery::View<discovery::Instances>{{}, view};
      },
      discovery::round_robin(), {.min_retries_per_second = 1000, .observer = std::move(observer)});
}

Client client_for(const std::vector<int>& ports) {
  discovery::GrpcClientOptions options{.credentials = grpc::InsecureChannelCredentials()};
  options.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return {resolver_for(ports), options};
}

void balancing_and_retries() {
  Server a, b;
  const Client client = client_for({a.port, b.port});
  const auto ten_succeed = [&] {
    int succeeded = 0;
    for (int i = 0; i < 5; ++i) succeeded += client.call(echo).ok() ? 1 : 0;
    for (int i = 0; i < 5; ++i) {
      const auto reply = client.call_async<ByteBuffer>(echo_async()).get();
      succeeded += reply.ok() && reply->Length() == 5 ? 1 : 0;
    }
    return succeeded == 10;
  };
  expect(ten_succeed() && a.calls == 5 && b.calls == 5, "calls are balanced");
  expect(a.peers.size() == 1 && b.peers.size() == 1 && stubs == 2, "one connection per instance");
  a.code = grpc::UNAVAILABLE;
  expect(ten_succeed(), "UNAVAILABLE is retried");
  a.running->Shutdown();
  expect(ten_succeed(), "a stopped server is avoided");

  const Client single = client_for({b.port});
  b.code = grpc::ALREADY_EXISTS;
  b.calls = 0;
  expect(single.call(echo).error_code() == grpc::ALREADY_EXISTS && b.calls == 1, "other codes are returned");
  expect(single.call_async<ByteBuffer>(echo_async()).get().status() ==
             discovery::Status(Code::kConflict, "gRPC status 6: as configured"),
         "and are translated");
}

void deadlines_and_hedging() {
  Server stuck, fine;
  stuck.hangs = true;
  const Client client = client_for({stuck.port, fine.port});
  for (int i = 0; i < 4; ++i)
    expect(client.call_hedged<ByteBuffer>(echo_async(), 200ms).get().ok(), "a hedge wins");
  expect(eventually([&] { return stuck.calls > 0 && stuck.cancelled == stuck.calls; }),
         "the losers are cancelled");

  const Client single = client_for({stuck.port});
  expect(single.call(echo, {.timeout = 50ms}).error_code() == grpc::DEADLINE_EXCEEDED,
         "the deadline applies");
  std::stop_source stop;
  const std::jthread stopper([&] {
    std::this_thread::sleep_for(50ms);
    stop.request_stop();
  });
  expect(single.call(echo, {.stop = stop.get_token()}).error_code() == grpc::CANCELLED,
         "a stop request cancels");
}

void errors() {
  expect(client_for({}).call(echo).error_code() == grpc::UNAVAILABLE, "no instance");
  expect(Client(resolver_for({1}), {}).call(echo).error_message() ==
             "GrpcClientOptions::credentials must be set",
         "credentials are required");
  const Client client = client_for({1});
  const auto throws = [](auto&&...) -> grpc::Status { throw std::runtime_error("boom"); };
  expect(client.call(throws).error_message() == "exception: boom", "an exception fails the call");
  expect(client.call_async<ByteBuffer>(throws).get().status().message() == "exception: boom",
         "also an asynchronous one");
}

void dead_hosts() {
  Server alive;
  const discovery::DeadHost dead;
  for (const int port : {dead.port(), Server().port}) {
    for (const auto idempotent : {std::optional<bool>(), std::optional(false)}) {
      const Client client = client_for({port, alive.port});
      const discovery::Routing routing{.timeout = 15s, .retry = {.idempotent = idempotent}};
      expect(client.call(echo, routing).ok() && client.call(echo, routing).ok(), "connecting is retried");
      expect(client.call_async<ByteBuffer>(echo_async(), routing).get().ok(), "also asynchronously");
    }
  }
  const Client client = client_for({dead.port()});
  for (const auto idempotent : {std::optional<bool>(), std::optional(false)}) {
    discovery::CallAttempt last;
    const auto status = client.call(
        echo, {.retry = {.connect_timeout = 20ms, .idempotent = idempotent}, .final_attempt = &last});
    expect(status.error_message().starts_with("cannot connect") && last.number == 3,
           "a connect timeout applies");
    expect(last.outcome == discovery::AttemptOutcome::kNotExecuted, "it leaves the RPC unsent");
    auto call = client.call_async<ByteBuffer>(echo_async(), {.retry = {.idempotent = idempotent}});
    std::stop_source stop = call.stop_source();
    auto result = call.future();
    stop.request_stop();
    expect(result.get().status().code() == Code::kCancelled, "connecting can be stopped");
  }
}

void idempotency_and_pushback() {
  Server server;
  const Client client = client_for({server.port});
  discovery::CallAttempt last;
  const auto sent = [&](grpc::StatusCode code, const discovery::RetryPolicy& policy = {}) {
    server.code = code;
    (void)client.call_async<ByteBuffer>(echo_async(), {.retry = policy, .final_attempt = &last}).get();
    return server.calls.exchange(0);
  };
  expect(sent(grpc::UNAVAILABLE, {.idempotent = false}) == 1, "a call that is not idempotent is sent once");
  expect(sent(grpc::RESOURCE_EXHAUSTED) == 1 && sent(grpc::RESOURCE_EXHAUSTED, {.idempotent = true}) == 3,
         "an idempotent one is retried after overload");
  expect(sent(grpc::UNIMPLEMENTED) == 1 && last.outcome == discovery::AttemptOutcome::kNeutral,
         "an error is no success");
  expect(sent(grpc::ABORTED) == 1 && last.response_code == grpc::ABORTED &&
             last.instance->port == server.port &&
             std::any_cast<grpc::Status>(last.response).error_details() == "details",
         "the status and the instance are available");
  server.pushback_ms = 5;
  expect(sent(grpc::RESOURCE_EXHAUSTED) == 3 && last.retry_after == 5ms, "pushback invites a retry");
  server.pushback_ms = -1;
  expect(sent(grpc::UNAVAILABLE) == 1, "or forbids it");
}

struct Tracer : discovery::Observer {
  void attempt_started(discovery::CallAttempt& attempt) override {
    attempt.headers = {{"TraceParent", "span"}, {"bad name", "x"}, {"bad-value", "\n"}};
  }
  void attempt_ended(const discovery::CallAttempt& /*attempt*/) override { ++ended; }
  std::atomic<int> ended = 0;
};

struct Tagger : grpc::experimental::ClientInterceptorFactoryInterface, grpc::experimental::Interceptor {
  Interceptor* CreateClientInterceptor(grpc::experimental::ClientRpcInfo* /*info*/) override {
    return new Tagger;
  }
  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    if (batch->QueryInterceptionHookPoint(
            grpc::experimental::InterceptionHookPoints::PRE_SEND_INITIAL_METADATA))
      batch->GetSendInitialMetadata()->emplace("intercepted", "yes");
    batch->Proceed();
  }
};

void contexts_interceptors_and_streams() {
  Server front, back;
  const auto make_channel = [](const std::string& target, grpc::ChannelArguments arguments) {
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> factories;
    factories.push_back(std::make_unique<Tagger>());
    return CreateCustomChannelWithInterceptors(target, grpc::InsecureChannelCredentials(), arguments,
                                               std::move(factories));
  };
  const auto tracer = std::make_shared<Tracer>();
  const Client client(resolver_for({Server().port, back.port}, tracer), {.make_channel = make_channel});
  front.on_call = [&](grpc::CallbackServerContext& parent) {
    client.call(echo, {.timeout = 9h},
                [&] { return grpc::ClientContext::FromCallbackServerContext(parent); });
  };
  client_for({front.port}).call(echo, {.deadline = std::chrono::system_clock::now() + 1h});
  expect(back.calls == 1 && back.deadline < std::chrono::system_clock::now() + 2h,
         "a server's deadline propagates");
  expect(back.metadata["intercepted"] == "yes" && back.metadata["traceparent"] == "span",
         "interceptors and observers add metadata");

  grpc::ClientContext context;
  context.AddMetadata("own", "yes");
  auto lease = client.lease(context);
  const auto stream = std::unique_ptr<grpc::ClientReaderWriter<ByteBuffer, ByteBuffer>>(
      grpc::internal::ClientReaderWriterFactory<ByteBuffer, ByteBuffer>::Create(
          lease->stub().channel.get(), {"/test.Echo/Chat", grpc::internal::RpcMethod::BIDI_STREAMING},
          &context));
  ByteBuffer reply;
  expect(stream->Write(hello()) && stream->Read(&reply) && lease->instance().port == back.port,
         "a stream runs on a lease");
  tracer->ended = 0;
  lease->done(stream->Finish());
  expect(back.metadata["own"] == "yes" && back.metadata["traceparent"] == "span" && tracer->ended == 1,
         "with the caller's context");

  const auto expired = [] {
    auto made = std::make_unique<grpc::ClientContext>();
    made->set_deadline(std::chrono::system_clock::now() - 1s);
    return made;
  };
  expect(client.lease(*expired()).status().code() == Code::kDeadlineExceeded &&
             client_for({back.port}).call(echo, {.timeout = 1h}, expired).error_code() ==
                 grpc::DEADLINE_EXCEEDED,
         "a context's deadline is kept");
  for (const bool idempotent : {true, false}) {
    discovery::CallAttempt last;
    client_for({back.port})
        .call(echo, {.retry = {.idempotent = idempotent}, .final_attempt = &last}, expired);
    expect(
        last.outcome == discovery::AttemptOutcome::kNeutral && last.response_code == grpc::DEADLINE_EXCEEDED,
        "one that had already passed is not the instance's fault");
  }
}

/// With no server in the process, this channel is the only user of gRPC's callback threads.
void channel_ends_in_callback() {
  const int closed = Server().port;
  bool all_ended = true;
  for (int i = 0; i < 3; ++i) {
    auto result = client_for({closed}).call_async<ByteBuffer>(echo_async()).future();
    all_ended &= result.get().status().code() == Code::kUnavailable && eventually([] { return stubs == 0; });
  }
  expect(all_ended, "a call may outlive its client");
}

}  // namespace

int main() {
  channel_ends_in_callback();
  balancing_and_retries();
  deadlines_and_hedging();
  errors();
  dead_hosts();
  idempotency_and_pushback();
  contexts_interceptors_and_streams();
  expect(eventually([] { return stubs == 0; }), "all channels are closed");
  return failures == 0 ? 0 : 1;
}
