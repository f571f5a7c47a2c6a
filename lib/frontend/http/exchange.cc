#include "lib/frontend/http/exchange.h"

#include <algorithm>
#include <chrono>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/rendering.h"
#include "lib/model/backend.h"

namespace discovery::http {
namespace {

/// One pass over the headers; the lengths of their names tell almost all of them apart.
Request::Headers known_headers(std::span<const http1::Header> headers) {
  Request::Headers known;
  const auto take = [](std::string_view& slot, const http1::Header& header, std::string_view name) {
    if (slot.empty() && base::equal_ignoring_case(header.name, name)) slot = header.value;
  };
  for (const http1::Header& header : headers) {
    switch (header.name.size()) {
      case 6:
        take(known.accept, header, "Accept");
        break;
      case 13:
        take(known.authorization, header, "Authorization");
        take(known.cache_control, header, "Cache-Control");
        break;
      case 14:
        take(known.token, header, "X-Consul-Token");
        break;
      case 15:
        take(known.accept_encoding, header, "Accept-Encoding");
        break;
      case 18:
        take(known.name_space, header, "X-Consul-Namespace");
        take(known.partition, header, "X-Consul-Partition");
        break;
      default:
        break;
    }
  }
  return known;
}

/// The token of `Bearer <token>`; what follows it is not looked at.
std::string_view bearer_token(std::string_view authorization) {
  const std::size_t space = authorization.find(' ');
  if (space == std::string_view::npos) return {};
  if (!base::equal_ignoring_case(authorization.substr(0, space), "bearer")) return {};
  const std::string_view rest = base::trim(authorization.substr(space + 1));
  return base::trim(rest.substr(0, rest.find(' ')));
}

}  // namespace

Method parse_method(std::string_view name) noexcept {
  if (name == "GET") return Method::kGet;
  if (name == "PUT") return Method::kPut;
  if (name == "POST") return Method::kPost;
  if (name == "DELETE") return Method::kDelete;
  if (name == "OPTIONS") return Method::kOptions;
  return Method::kOther;
}

Request::Request(Context& for_context, http1::Request& for_message)
    : context(for_context),
      message(for_message),
      method(parse_method(for_message.method)),
      headers(known_headers(for_message.headers)) {}

std::string Request::token() const {
  if (const std::string_view token = params.get("token"); !token.empty()) return std::string(token);
  if (!headers.token.empty()) return std::string(headers.token);
  if (const std::string_view token = bearer_token(headers.authorization); !token.empty())
    return std::string(token);
  const model::AgentControl* control = context.around.control;
  return context.options.acl_enabled && control != nullptr ? control->default_token() : std::string();
}

Call Request::call() const {
  const std::string_view spelled_out = params.get("datacenter");
  return {.token = token(), .datacenter = std::string(spelled_out.empty() ? params.get("dc") : spelled_out)};
}

// --- reply -------------------------------------------------------------------------------------------------

std::uint32_t Reply::microseconds() const {
  const Duration now = context_->around.metrics->clock().monotonic();
  return static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

void Reply::time_into(std::uint16_t row) {
  timing_ = row;
  began_ = microseconds();
}

void Reply::note_time() const {
  if (timing_ == kUntimed) return;
  constexpr double kMicrosPerMilli = 1000;
  context_->around.metrics->add(context_->timings[timing_], (microseconds() - began_) / kMicrosPerMilli);
}

http1::ResponseStream Reply::stream(http1::Response head) && {
  note_time();
  return std::move(responder_).start_stream(std::move(head));
}

void Reply::send(http1::Response&& response) && {
  if (!takes_gzip_ || response.body.size() < kMinGzipSize)
    return std::move(*this).send_as_is(std::move(response));
  if (response.body.size() > kLongGzip && context_->env.on_loop()) {
    http1::Body body = std::move(response.body);
    Renderings& renderings = *context_->renderings;
    renderings.compress(std::move(body), [reply = std::move(*this), response = std::move(response)](
                                             http1::Body made, bool compressed) mutable {
      response.body = std::move(made);
      if (compressed) response.headers.add("Content-Encoding", "gzip");
      std::move(reply).send_as_is(std::move(response));
    });
    return;
  }
  if (std::string compressed = base::gzip(response.body.view()); !compressed.empty()) {
    response.body = std::move(compressed);
    response.headers.add("Content-Encoding", "gzip");
  }
  std::move(*this).send_as_is(std::move(response));
}

void Reply::send_as_is(http1::Response&& response) && {
  note_time();
  if (context_->env.on_loop()) return std::move(responder_).send(std::move(response));
  context_->env.post([responder = std::move(responder_), response = std::move(response)]() mutable {
    std::move(responder).send(std::move(response));
  });
}

void Reply::json(std::string json) && {
  http1::Response answer = response();
  answer.headers.add("Content-Type", kJsonType);
  end_json(json);
  answer.body = std::move(json);
  std::move(*this).send(std::move(answer));
}

void Reply::text(int status, std::string text) && {
  http1::Response answer = response(status);
  set_text(answer, std::move(text));
  std::move(*this).send(std::move(answer));
}

void Reply::over_limit(int status, std::string_view limit, std::string text) && {
  if (metrics::Registry* registry = context_->around.metrics; registry != nullptr) {
    registry->add(
        registry->series(metrics::Kind::kCounter, "api.http.over_limit", {{"limit", std::string(limit)}}));
  }
  std::move(*this).text(status, std::move(text));
}

void Reply::empty(int status) && {
  http1::Response answer = response(status);
  std::move(*this).send(std::move(answer));
}

bool Reply::drop_if_gone(const Status& failure) {
  if (failure.code() != Code::kCancelled || !context_->env.on_loop() || !responder_.disconnected())
    return false;
  note_time();
  const http1::Responder dropped = std::move(responder_);
  return true;
}

void Reply::fail(const Status& failure, const FailureStatus& statuses) && {
  if (drop_if_gone(failure)) return;
  const int status = http_status(failure, statuses);
  std::string text(failure.message());
  if (failure.code() == Code::kResourceExhausted)
    return std::move(*this).over_limit(status, "work", std::move(text));
  std::move(*this).text(status, std::move(text));
}

int http_status(const Status& failure, const FailureStatus& statuses) {
  if (failure.message().ends_with(model::kTooManyWrites)) return 503;
  return model::exceeds_filter_limit(failure) ? 400 : http_status(failure.code(), statuses);
}

int http_status(Code code, const FailureStatus& statuses) noexcept {
  switch (code) {
    case Code::kInvalidArgument:
      return statuses.invalid_argument;
    case Code::kNotFound:
      return statuses.not_found;
    case Code::kPermissionDenied:
    case Code::kUnauthenticated:
      return 403;
    case Code::kResourceExhausted:
      return 429;
    default:
      return 500;
  }
}

void set_text(http1::Response& response, std::string text) {
  // Go finds the type by looking at the body, and so finds none where there is no body.
  if (!text.empty()) response.headers.add("Content-Type", "text/plain; charset=utf-8");
  response.body = std::move(text);
}

// --- write -------------------------------------------------------------------------------------------------

void apply(Request& request, Reply reply, model::Command&& command, Call call, Outcomes outcomes) {
  request.context.backend.apply(std::move(command), std::move(call))
      .then([reply = std::move(reply), outcomes](Result<model::Outcome> outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::move(reply).json(outcomes == Outcomes::kDone || outcome->result ? "true" : "false");
      });
}

std::string show_id(std::string_view id, codec::JsonStyle style) {
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.field("ID", id);
  writer.end_object();
  return json;
}

void fail_applied(Reply reply, const Status& failure, std::string_view prefix) {
  // What the leader has told another server has its words in it.
  const bool relayed = failure.message().starts_with(model::kRelayedFailure);
  if (relayed || failure.code() != Code::kFailedPrecondition) return std::move(reply).fail(failure);
  std::move(reply).text(500, std::string(prefix) + std::string(failure.message()));
}

Status decode_failure(const Status& failure) {
  std::string message = "Request decode failed: " + std::string(failure.message());
  if (failure.message() == "json: unknown field \"Namespace\"") {
    message += " - Namespaces are a Consul Enterprise feature";
  }
  return invalid_argument(std::move(message));
}

bool refuse_large_body(const Request& request, Reply& reply, std::uint64_t limit, std::string_view hint) {
  if (!request.message.body_too_large && request.message.body.size() <= limit) return false;
  std::string text = "Request body";
  if (const auto length = request.message.content_length) text += "(" + std::to_string(*length) + " bytes)";
  text += " too large, max size: " + std::to_string(limit) + " bytes.";
  text += hint;
  std::move(reply).over_limit(413, "body", std::move(text));
  return true;
}

}  // namespace discovery::http
