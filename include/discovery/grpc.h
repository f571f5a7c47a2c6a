#pragma once

/// \file
/// A balanced, retrying client for gRPC C++. Header-only and opt-in: link gRPC yourself.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <grpcpp/grpcpp.h>

#include <discovery/async.h>
#include <discovery/connections.h>
#include <discovery/grpc_attempt.h>
#include <discovery/resolver.h>
#include <discovery/status.h>

namespace discovery::inline v0 {

/// The options of a GrpcClient.
struct GrpcClientOptions {
  /// Required without `make_channel`; grpc::InsecureChannelCredentials() for plain text.
  std::shared_ptr<::grpc::ChannelCredentials> credentials{};
  ::grpc::ChannelArguments arguments{};  ///< for each instance's channel
  /// Creates an instance's channel from its target and arguments, for example with interceptors. It must not
  /// block. Null: grpc::CreateCustomChannel() with `credentials`.
  std::function<std::shared_ptr<::grpc::Channel>(const std::string& target, const ::grpc::ChannelArguments&)>
      make_channel{};
};

/// Creates the context of an attempt, for example with grpc::ClientContext::FromServerContext(). Its deadline
/// is kept if it is earlier than the attempt's. A null function or result stands for a default context.
using GrpcContextFactory = std::function<std::unique_ptr<::grpc::ClientContext>()>;

/// Makes each call on the stub of one instance, with channels that follow the watch. `Stub` is a generated
/// stub, or any type that is constructed from a channel.
///
/// Each attempt gets a new ClientContext with its deadline. UNAVAILABLE is retried at another instance. gRPC
/// also reports it when a connection breaks during a call, so set RetryPolicy::idempotent to false for
/// methods that must not run twice; only connecting is then retried. Routing::stop cancels the attempt in
/// progress.
///
/// Threads: safe. Copies share the channels. Only call() and lease() block.
template <class Stub>
class GrpcClient {
  struct Channel;

 public:
  GrpcClient(Resolver resolver, GrpcClientOptions options)
      : channels_(std::move(resolver), [options = std::move(options)](const Instance& instance) {
          return open(instance, options);
        }) {}
  /// With the default policy and retries.
  GrpcClient(Watch<Instances>&& watch, GrpcClientOptions options)
      : GrpcClient(Resolver(std::move(watch)), std::move(options)) {}

  /// Calls `function(Stub&, grpc::ClientContext&)`, which returns a grpc::Status. Returns the status of the
  /// last attempt, or else the error of Resolver::call() with the corresponding gRPC code.
  template <class Function>
  ::grpc::Status call(Function&& function, const Routing& routing = {},
                      const GrpcContextFactory& make_context = {}) const {
    std::optional<::grpc::Status> last;
    const Status status = channels_.call(
        [&](Channel& channel, CallAttempt& attempt) {
          last.reset();
          detail::GrpcAttempt rpc(channel.connector, attempt, make_context ? make_context() : nullptr,
                                  {routing.stop, {}});
          rpc.start();
          return rpc.finish(last.emplace(function(channel.stub, rpc.context())));
        },
        routing);
    return last ? *last : ::grpc::Status(detail::to_grpc(status.code()), status.message());
  }

  /// As Resolver::call_async(), for gRPC's callback API. `function(Stub&, grpc::ClientContext&, Reply&,
  /// std::function<void(grpc::Status)> done)` starts an attempt, and must own the request, for example by
  /// capturing it by value. The operation completes on a thread of gRPC. The message of a failure starts with
  /// "gRPC status" and gRPC's number; Routing::final_attempt has the whole grpc::Status.
  template <class Reply, class Function>
  Async<Reply> call_async(Function function, const Routing& routing = {},
                          const GrpcContextFactory& make_context = {}) const {
    return channels_.call_async(attempts<Reply>(std::move(function), routing.stop, make_context), routing);
  }

  /// As Resolver::call_hedged(), with the function of call_async().
  template <class Reply, class Function>
  Async<Reply> call_hedged(Function function, Duration delay, const Routing& routing = {},
                           const GrpcContextFactory& make_context = {}) const {
    return channels_.call_hedged(attempts<Reply>(std::move(function), routing.stop, make_context), delay,
                                 routing);
  }

  /// A connected stub, for one RPC. Threads: one at a time.
  class Lease {
   public:
    /// Valid as long as the lease.
    Stub& stub() const noexcept { return channel_->stub; }
    const Instance& instance() const noexcept { return *lease_; }
    /// As Resolver::Lease::done(). Call it after the first message of a long stream, so that the stream's
    /// duration does not count as latency. Later calls are ignored.
    void done(const ::grpc::Status& status) { lease_.done(detail::record_grpc(lease_.attempt(), status)); }

   private:
    friend class GrpcClient;
    Lease(Resolver::Lease lease, std::shared_ptr<Channel> channel)
        : lease_(std::move(lease)), channel_(std::move(channel)) {}
    Resolver::Lease lease_;
    std::shared_ptr<Channel> channel_;
  };

  /// Connects to an instance, with retries, for a stream or another RPC that you make with `context`. That
  /// RPC is not retried. `routing` and the context's deadline limit connecting. The context gets the
  /// observer's headers and is otherwise unchanged. Fails as Resolver::call() does.
  Result<Lease> lease(::grpc::ClientContext& context, Routing routing = {}) const {
    routing.deadline = std::min(context.deadline(), routing.deadline.value_or(context.deadline()));
    routing.retry.idempotent = false;
    std::shared_ptr<Channel> channel;
    const auto connect = [&](CallAttempt& attempt) -> Status {
      auto opened = channels_.get(*attempt.instance);
      if (!opened.ok()) return opened.status();
      channel = *std::move(opened);
      detail::GrpcAttempt connecting(channel->connector, attempt, nullptr, {routing.stop, {}});
      ::grpc::Status cancelled = ::grpc::Status::CANCELLED;
      return connecting.start() ? Status() : connecting.finish(cancelled);
    };
    auto picked = resolver().lease(connect, routing);
    if (!picked.ok()) return picked.status();
    detail::add_metadata(context, picked->attempt().headers);
    channel->had_callbacks = true;  // The caller may use that API.
    return Lease(*std::move(picked), std::move(channel));
  }

  Resolver& resolver() const noexcept { return channels_.resolver(); }

 private:
  struct Channel {
    explicit Channel(const std::shared_ptr<::grpc::Channel>& opened)
        : stub(std::shared_ptr(opened)), connector(opened) {}
    Stub stub;
    detail::GrpcConnector connector;  // Its thread uses the stub, so it ends first.
    std::atomic<bool> had_callbacks = false;
  };

  /// Destroying the last channel that had callbacks joins gRPC's callback threads, and this may be one of
  /// them.
  static void close(Channel* channel) noexcept {
    if (!channel->had_callbacks) return delete channel;
    try {
      std::thread([channel] { delete channel; }).detach();
    } catch (const std::exception&) {  // Without a thread, only leaking the channel is safe.
    }
  }

  static Result<std::shared_ptr<Channel>> open(const Instance& instance, const GrpcClientOptions& options) {
    if (!options.credentials && !options.make_channel)
      return invalid_argument("GrpcClientOptions::credentials must be set");
    ::grpc::ChannelArguments arguments = options.arguments;
    // A shared subchannel would pass its reconnection backoff on to a new instance at the same address.
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    const bool ipv6 = instance.address.find(':') != std::string::npos;
    const std::string host = ipv6 ? "[" + instance.address + "]" : instance.address;
    const std::string target = "dns:///" + host + ":" + std::to_string(instance.port);
    const auto channel = options.make_channel
                             ? options.make_channel(target, arguments)
                             : ::grpc::CreateCustomChannel(target, options.credentials, arguments);
    if (!channel) return invalid_argument("GrpcClientOptions::make_channel returned null");
    return std::shared_ptr<Channel>(new Channel(channel), close);
  }

  /// An attempt with the callback API.
  template <class Reply>
  struct Pending : std::enable_shared_from_this<Pending<Reply>> {
    template <class Function>
    void send(Function& function, Stub& stub) {
      try {
        function(stub, rpc->context(), reply,
                 std::function<void(::grpc::Status)>(
                     [self = this->shared_from_this()](::grpc::Status status) { self->finish(status); }));
      } catch (const std::exception& error) {
        fail(error.what());
      } catch (...) {
        fail("of an unknown type");
      }
    }

    void finish(::grpc::Status& status) {
      if (ended.exchange(true)) return;
      const Status result = rpc->finish(status);
      rpc.reset();  // The context must not be the channel's last owner.
      std::exchange(done, nullptr)(result.ok() ? Result<Reply>(std::move(reply)) : Result<Reply>(result));
    }

    /// The RPC may have started, so the context is kept.
    void fail(const std::string& what) {
      if (!ended.exchange(true)) done(Status(Code::kInternal, "exception: " + what));
    }

    typename Async<Reply>::Callback done;
    std::optional<detail::GrpcAttempt> rpc;
    Reply reply;
    std::atomic<bool> ended = false;
  };

  template <class Reply, class Function>
  static auto attempts(Function given, const std::stop_token& caller,
                       const GrpcContextFactory& make_context) {
    return [function = std::make_shared<Function>(std::move(given)), caller, make_context](
               Channel& channel, CallAttempt& attempt) {
      const std::stop_source stop;
      const auto start = [&, stops = detail::GrpcConnector::Stops{caller, stop.get_token()}](auto done) {
        channel.had_callbacks = true;
        const auto pending = std::make_shared<Pending<Reply>>();
        pending->done = std::move(done);
        pending->rpc.emplace(channel.connector, attempt, make_context ? make_context() : nullptr, stops);
        pending->rpc->start([pending, function, &stub = channel.stub] { pending->send(*function, stub); });
      };
      return Async<Reply>::stoppable(start, stop);
    };
  }

  Connections<Channel> channels_;
};

}  // namespace discovery::inline v0
