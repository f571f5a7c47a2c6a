// What `consul debug` and `go tool pprof` ask for. Profiles tell of whole threads, not of functions, and hold
// nothing of what is in memory.

#include <map>
#include <string>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/foundation/deflate/gzip.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/threads.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
namespace {

using Samples = std::map<std::string, std::uint64_t>;
using ThreadTimes = std::map<std::string, std::chrono::nanoseconds>;

constexpr std::int64_t kLongestProfile = 600;  // seconds
constexpr Duration kTraceStep = std::chrono::milliseconds(100);

/// A message whose fields are these numbers, from 1 on.
std::string numbers(std::initializer_list<std::uint64_t> values) {
  std::string message;
  unsigned field = 0;
  for (const std::uint64_t value : values) codec::ProtobufWriter(message).number(++field, value);
  return message;
}

/// https://github.com/google/pprof/blob/main/proto/profile.proto; a sample's name, function and location have
/// one number.
void send_profile(Reply reply, std::string_view type, std::string_view unit, const Samples& samples) {
  constexpr unsigned kType = 1, kSample = 2, kLocation = 4, kLine = 4, kFunction = 5, kString = 6;
  std::string profile;
  codec::ProtobufWriter writer(profile);
  for (const std::string_view text : {std::string_view(""), type, unit}) writer.bytes(kString, text);
  writer.bytes(kType, numbers({1, 2}));
  std::uint64_t id = 2;
  for (const auto& [name, value] : samples) {
    std::string location = numbers({++id});
    codec::ProtobufWriter(location).bytes(kLine, numbers({id}));
    writer.bytes(kString, name);
    writer.bytes(kFunction, numbers({id, id}));
    writer.bytes(kLocation, location);
    writer.bytes(kSample, numbers({id, value}));
  }
  http1::Response response = reply.response();
  response.headers.add("Content-Type", "application/octet-stream");
  response.body = base::gzip(profile);
  std::move(reply).send_as_is(std::move(response));
}

/// What threads have spent since `before`, which is now then.
Samples spent_since(ThreadTimes& before) {
  Samples spent;
  for (const auto& [name, time] : os::thread_times())
    spent[name] = static_cast<std::uint64_t>((time - std::exchange(before[name], time)).count());
  return spent;
}

/// The same step by step, as counters of the Trace Event Format, which Perfetto shows.
void trace(Context& context, Reply reply, Duration left, ThreadTimes before, std::string events) {
  if (left <= Duration::zero()) return std::move(reply).json(events + "]");
  context.later.run_after(kTraceStep, [&context, left, reply = std::move(reply), before = std::move(before),
                                       events = std::move(events)]() mutable {
    const std::string now = std::to_string(context.env.clock().monotonic() / std::chrono::microseconds(1));
    events += events.empty() ? '[' : ',';
    events += R"({"name":"cpu ns","ph":"C","pid":1,"ts":)" + now + R"(,"args":)" +
              codec::to_json(spent_since(before)) + "}";
    trace(context, std::move(reply), left - kTraceStep, std::move(before), std::move(events));
  });
}

/// The profiler of Go's runtime.
void debug_pprof(Request& request, Reply reply) {
  const std::string_view name = request.context.options.enable_debug ? request.tail : "";
  if (name == "heap") {
    const os::HeapUse heap = os::heap_use();
    return send_profile(std::move(reply), "space", "bytes", {{"in use", heap.used}, {"free", heap.free}});
  }
  if (name == "goroutine") {
    Samples threads;
    for (const auto& [thread, time] : os::thread_times()) threads[thread] = 1;
    return send_profile(std::move(reply), "threads", "count", threads);
  }
  if (name != "profile" && name != "trace") {
    http1::Response response{.status = 404};
    response.headers.add("Vary", "Accept-Encoding");
    return std::move(reply).send(std::move(response));
  }
  const auto asked = base::parse_go_atoi(request.params.has("seconds") ? request.params.get("seconds")
                                         : name == "trace"             ? "1"
                                                                       : "30");
  if (!asked.ok() || *asked < 1 || *asked > kLongestProfile)
    return std::move(reply).text(400, "seconds must be 1 to 600");
  const Duration duration = std::chrono::seconds(*asked);
  if (name == "trace") return trace(request.context, std::move(reply), duration, os::thread_times(), {});
  request.context.later.run_after(duration,
                                  [reply = std::move(reply), before = os::thread_times()]() mutable {
                                    send_profile(std::move(reply), "cpu", "nanoseconds", spent_since(before));
                                  });
}

constexpr Route kDebugRoutes[] = {
    {"/debug/pprof/", kAny, debug_pprof, kOperator},
};

}  // namespace

std::span<const Route> debug_routes() { return kDebugRoutes; }

}  // namespace discovery::http::v1
