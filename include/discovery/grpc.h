#pragma once

/// \file
/// A balanced, retrying client for gRPC C++. Header-only and opt-in: link gRPC yourself.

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
#include <discovery/resolver.h>
#include <discovery/status.h>

namespace discovery::inline v0 {

/// The options of a GrpcClient.
struct GrpcClientOptions {
  /// Required; grpc::InsecureChannelCredentials() for plain text.
  std::shared_ptr<::grpc::ChannelCredentials> credentials{};
  ::grpc::ChannelArguments arguments{};  ///< for each instance's channel
};

/// Makes each call on the stub of one instance, with channels that follow the watch. `Stub` is a generated
/// stub, or any type that is constructed from a channel.
///
/// Each attempt gets a new ClientContext with the call's deadline. UNAVAILABLE is retried at another
/// instance. gRPC also reports it when a connection breaks during a call, so use a resolver with one attempt
/// for methods that must not run twice. Routing::stop cancels the attempt in progress.
///
/// Threads: safe. Copies share the channels. Only call() blocks.
template <class Stub>
class GrpcClient {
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
  ::grpc::Status call(Function&& function, const Routing& routing = {}) const {
    std::optional<::grpc::Status> last;
    const Status status = channels_.call(
        [&](Channel& channel, Duration left) {
          last.reset();
          Attempt attempt(left, routing.stop, {});
          return from_grpc(last.emplace(function(channel.stub, attempt.context)));
        },
        routing);
    return last ? *last : ::grpc::Status(to_grpc(status.code()), status.message());
  }

  /// As Resolver::call_async(), for gRPC's callback API. `function(Stub&, grpc::ClientContext&, Reply&,
  /// std::function<void(grpc::Status)> done)` starts an attempt, and must own the request, for example by
  /// capturing it by value. The operation completes on a thread of gRPC. The message of a failure starts with
  /// "gRPC status" and gRPC's number.
  template <class Reply, class Function>
  Async<Reply> call_async(Function function, const Routing& routing = {}) const {
    return channels_.call_async(attempts<Reply>(std::move(function), routing.stop), routing);
  }

  /// As Resolver::call_hedged(), with the function of call_async().
  template <class Reply, class Function>
  Async<Reply> call_hedged(Function function, Duration delay, const Routing& routing = {}) const {
    return channels_.call_hedged(attempts<Reply>(std::move(function), routing.stop), delay, routing);
  }

  Resolver& resolver() const noexcept { return channels_.resolver(); }

 private:
  struct Channel {
    explicit Channel(std::shared_ptr<::grpc::Channel> opened) : stub(std::move(opened)) {}
    Stub stub;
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
    if (!options.credentials) return invalid_argument("GrpcClientOptions::credentials must be set");
    ::grpc::ChannelArguments arguments = options.arguments;
    // A shared subchannel would pass its reconnection backoff on to a new instance at the same address.
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    const bool ipv6 = instance.address.find(':') != std::string::npos;
    const std::string host = ipv6 ? "[" + instance.address + "]" : instance.address;
    const std::string target = "dns:///" + host + ":" + std::to_string(instance.port);
    return std::shared_ptr<Channel>(
        new Channel(::grpc::CreateCustomChannel(target, options.credentials, arguments)), close);
  }

  struct Cancel {
    ::grpc::ClientContext* context;
    void operator()() const { context->TryCancel(); }
  };
  struct Attempt {
    Attempt(Duration left, const std::stop_token& caller, const std::stop_token& operation)
        : by_caller(caller, Cancel{&context}), by_operation(operation, Cancel{&context}) {
      if (left > Duration::zero())
        context.set_deadline(std::chrono::system_clock::now() +
                             std::chrono::ceil<std::chrono::system_clock::duration>(left));
    }
    ::grpc::ClientContext context;
    std::stop_callback<Cancel> by_caller, by_operation;
  };

  template <class Reply, class Function>
  static auto attempts(Function function, const std::stop_token& caller) {
    struct Pending {
      std::optional<Attempt> attempt;
      Reply reply;
      typename Async<Reply>::Callback done;
    };
    return [function = std::move(function), caller](Channel& channel, Duration left) mutable {
      const std::stop_source stop;
      const auto start = [&function, &channel, left, caller, token = stop.get_token()](auto done) {
        channel.had_callbacks = true;
        const auto pending = std::make_shared<Pending>();
        pending->done = std::move(done);
        function(channel.stub, pending->attempt.emplace(left, caller, token).context, pending->reply,
                 std::function<void(::grpc::Status)>([pending](const ::grpc::Status& status) {
                   pending->attempt.reset();  // The context must not be the channel's last owner.
                   std::exchange(pending->done, nullptr)(status.ok()
                                                             ? Result<Reply>(std::move(pending->reply))
                                                             : Result<Reply>(from_grpc(status)));
                 }));
      };
      return Async<Reply>::stoppable(start, stop);
    };
  }

  static constexpr std::pair<::grpc::StatusCode, Code> kCodes[] = {
      {::grpc::CANCELLED, Code::kCancelled},
      {::grpc::INVALID_ARGUMENT, Code::kInvalidArgument},
      {::grpc::OUT_OF_RANGE, Code::kInvalidArgument},
      {::grpc::DEADLINE_EXCEEDED, Code::kDeadlineExceeded},
      {::grpc::NOT_FOUND, Code::kNotFound},
      {::grpc::ABORTED, Code::kConflict},
      {::grpc::ALREADY_EXISTS, Code::kConflict},
      {::grpc::PERMISSION_DENIED, Code::kPermissionDenied},
      {::grpc::UNAUTHENTICATED, Code::kUnauthenticated},
      {::grpc::RESOURCE_EXHAUSTED, Code::kResourceExhausted},
      {::grpc::FAILED_PRECONDITION, Code::kFailedPrecondition},
      {::grpc::UNIMPLEMENTED, Code::kFailedPrecondition},
      {::grpc::UNAVAILABLE, Code::kUnavailable},
      {::grpc::DATA_LOSS, Code::kDataLoss},
  };

  static Status from_grpc(const ::grpc::Status& status) {
    if (status.ok()) return {};
    Code code = Code::kInternal;
    for (const auto& [theirs, ours] : kCodes)
      if (theirs == status.error_code()) code = ours;
    return {code, "gRPC status " + std::to_string(status.error_code()) + ": " + status.error_message()};
  }

  static ::grpc::StatusCode to_grpc(Code code) {
    for (const auto& [theirs, ours] : kCodes)
      if (ours == code) return theirs;
    return ::grpc::INTERNAL;
  }

  Connections<Channel> channels_;
};

}  // namespace discovery::inline v0
