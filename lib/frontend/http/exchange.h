#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/frontend/http/context.h"
#include "lib/frontend/http/path.h"
#include "lib/model/command.h"
#include "lib/net/http1/message.h"

namespace discovery::http {

/// The methods that an endpoint can have.
enum class Method : std::uint8_t { kGet, kPut, kPost, kDelete, kOptions, kOther };

/// The method of that name; they compare with their case.
Method parse_method(std::string_view name) noexcept;

/// A request on its way to an endpoint: taken apart, decoded, matched with a route. All views end with the
/// call that it was handed in by. Threads: not shared.
struct Request {
  /// The headers that the API knows; empty where they are missing.
  struct Headers {
    std::string_view token;          ///< X-Consul-Token
    std::string_view authorization;  ///< Authorization
    std::string_view name_space;     ///< X-Consul-Namespace
    std::string_view partition;      ///< X-Consul-Partition
    std::string_view cache_control;
    std::string_view accept_encoding;
    std::string_view accept;
  };

  Request(Context& for_context, http1::Request& for_message);

  Context& context;
  http1::Request& message;  ///< the body may be taken
  const Method method;
  const Headers headers;
  std::string_view path{};  ///< decoded
  std::string_view tail{};  ///< what of the path follows the route's prefix: a key, a name
  Params params{};

  /// The token: the first of `?token`, X-Consul-Token, `Authorization: Bearer` and the agent's default one
  /// that is there.
  std::string token() const;
  /// Who asks, and with `?datacenter` or `?dc` where.
  Call call() const;
};

// --- reply -------------------------------------------------------------------------------------------------

/// Which statuses a failed call gets beyond the common ones. Handlers refuse what is wrong with a request
/// with 400; what the backend finds wrong later is 500, as Consul's servers' validation.
struct FailureStatus {
  int invalid_argument = 500;
  int not_found = 404;
};

/// The right and the duty to answer one request: an http1::Responder that knows how this API's answers look.
/// Small and move-only; endpoints keep it as long as the answer takes. Destroying it unanswered answers 500.
/// Threads: used by one at a time, from any: the answer goes to the loop.
class Reply {
 public:
  Reply(const Context& context, http1::Responder responder, bool pretty, bool takes_gzip)
      : context_(&context), responder_(std::move(responder)), pretty_(pretty), takes_gzip_(takes_gzip) {}

  /// Measures the time from now until the answer is given, for a row of Context::timings.
  void time_into(std::uint16_t row);

  /// An answer to fill in, with the headers that all endpoints' answers have.
  http1::Response response(int status = 200) const {
    return {.status = status, .headers = context_->common_headers};
  }
  codec::JsonStyle style() const { return pretty_ ? codec::JsonStyle::kPretty : codec::JsonStyle::kCompact; }
  bool pretty() const { return pretty_; }
  bool takes_gzip() const { return takes_gzip_; }
  /// Ends a JSON text: pretty ones have a newline at their end.
  void end_json(std::string& json) const {
    if (pretty_) json += '\n';
  }

  /// Calls `callback` on the loop if the client goes before the answer. Threads: the loop's.
  void on_disconnect(UniqueFunction<void()> callback) { responder_.on_disconnect(std::move(callback)); }

  /// Tells `listener` of the connection's end, also long after the answer (http1::Responder). Threads: the
  /// loop's.
  bool on_connection_end(std::weak_ptr<http1::EndListener> listener) {
    return responder_.on_connection_end(std::move(listener));
  }

  /// Answers in pieces (http1::ResponseStream). Threads: the loop's.
  http1::ResponseStream stream(http1::Response head) &&;
  /// Answers, with a long body compressed if the client takes that.
  void send(http1::Response&& response) &&;
  /// Answers with a body that is compressed already, or not to be.
  void send_as_is(http1::Response&& response) &&;
  /// Answers with a JSON text that is not ended yet.
  void json(std::string json) &&;
  /// Answers with a text for people.
  void text(int status, std::string text) &&;
  /// The same because a limit was hit, which is counted under its name.
  void over_limit(int status, std::string_view limit, std::string text) &&;
  /// Answers without a body.
  void empty(int status = 200) &&;
  /// Answers 400 with what is wrong.
  void refuse(const Status& problem) && { std::move(*this).text(400, std::string(problem.message())); }
  /// A call that ended because its client has gone is not answered: lets go of the request, and returns true.
  bool drop_if_gone(const Status& failure);
  /// Answers with what a call failed of, unless drop_if_gone(). kResourceExhausted counts as the limit
  /// "work".
  void fail(const Status& failure, const FailureStatus& statuses = {}) &&;

 private:
  static constexpr std::uint16_t kUntimed = 0xffff;
  void note_time() const;
  /// Of a clock that begins anew after an hour, so that a Reply stays small: it is kept in callbacks.
  std::uint32_t microseconds() const;

  const Context* context_;
  http1::Responder responder_;
  bool pretty_;
  bool takes_gzip_;
  std::uint16_t timing_ = kUntimed;
  std::uint32_t began_ = 0;
};

/// The status that a failure is answered with.
int http_status(Code code, const FailureStatus& statuses = {}) noexcept;
/// The same, also for failures that only their message tells apart.
int http_status(const Status& failure, const FailureStatus& statuses = {});

/// Adds the headers and the body of a text for people.
void set_text(http1::Response& response, std::string text);

/// What is said where the API has no endpoint.
inline constexpr const char* kNoEndpoint = "Invalid URL path: not a recognized HTTP API endpoint\n";

inline constexpr std::string_view kJsonType = "application/json";

// --- write -------------------------------------------------------------------------------------------------

/// What the answer to a write says.
enum class Outcomes {
  kDone,   ///< "true" once it was applied
  kResult  ///< whether it won its comparison
};

/// Has a command applied and answers "true" or "false".
void apply(Request& request, Reply reply, model::Command&& command, Call call,
           Outcomes outcomes = Outcomes::kDone);

/// The id of what was made, as an object.
std::string show_id(std::string_view id, codec::JsonStyle style);

/// Answers with what a command failed of; before what the state refused stands `prefix`.
void fail_applied(Reply reply, const Status& failure, std::string_view prefix);

/// The message for a body that could not be decoded. kInvalidArgument.
Status decode_failure(const Status& failure);

/// Fills `out` from the JSON object in a request's body; unknown fields are refused. kInvalidArgument.
template <class T>
Status decode_body(const Request& request, T& out) {
  const Status status = codec::from_json(request.message.body, out);
  return status.ok() ? status : decode_failure(status);
}

/// Answers 413 if the body is over `limit`, read or not; returns whether it is. `hint` ends the message.
bool refuse_large_body(const Request& request, Reply& reply, std::uint64_t limit, std::string_view hint = {});

}  // namespace discovery::http
