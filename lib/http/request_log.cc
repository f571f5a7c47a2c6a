#include "lib/http/request_log.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/base/go_format.h"
#include "lib/env/log_tap.h"
#include "lib/http/path.h"

namespace discovery::http {
namespace {

constexpr std::string_view kUnit = "agent.http";

/// A request's target, its token left out.
std::string without_token(std::string_view target) {
  const auto [path, query] = split_target(target);
  std::string url(path);
  Params params;
  if (query.empty() || params.parse(query) != Params::Problem::kNone) return url;
  char separator = '?';
  for (const Params::Param& param : params) {
    url += std::exchange(separator, '&');
    append_query_escaped(url, param.name);
    if (param.value.empty()) continue;
    url += '=';
    if (param.name == "token") {
      url += "<hidden>";
    } else {
      append_query_escaped(url, param.value);
    }
  }
  return url;
}

/// Passes an answer on and ends with it. Texts are made when there is something to tell, which is rare.
class LoggedExchange final : public http1::Exchange {
 public:
  LoggedExchange(const http1::Request& request, http1::Responder responder, env::Env& env)
      : env_(env),
        method_(request.method),
        target_(request.target),
        address_(request.remote_address),
        port_(request.remote_port),
        began_(env.log().wants(Level::kDebug) ? std::optional(env.clock().monotonic()) : std::nullopt),
        responder_(std::move(responder)) {}

  void send(http1::Response&& response) override {
    if (response.status >= 400 && !response.body.empty() && method_ != "GET") {
      tell(Level::kError, "Request error", "error", response.body.view());
    }
    std::move(*responder_).send(std::move(response));
    end();
  }
  void start_stream(http1::Response&& head) override {
    stream_.emplace(std::move(*responder_).start_stream(std::move(head)));
  }
  void write(http1::Body&& piece, UniqueFunction<void(Status)> done) override {
    stream_->write(std::move(piece), std::move(done));
  }
  void finish() override {
    std::move(*stream_).finish();
    end();
  }
  void abandon() noexcept override { end(); }
  void on_disconnect(UniqueFunction<void()> callback) override {
    stream_ ? stream_->on_disconnect(std::move(callback)) : responder_->on_disconnect(std::move(callback));
  }
  bool disconnected() const noexcept override { return responder_->disconnected(); }
  bool on_connection_end(std::weak_ptr<http1::EndListener> listener) override {
    return responder_->on_connection_end(std::move(listener));
  }

 private:
  void end() noexcept {
    const std::unique_ptr<LoggedExchange> self(this);
    if (!began_) return;
    tell(Level::kDebug, "Request finished", "latency",
         base::format_go_duration(env_.clock().monotonic() - *began_));
  }
  void tell(Level level, std::string_view what, std::string_view key, std::string_view value) const {
    const std::string from = address_ + ":" + std::to_string(port_);
    env::log_event(env_.log(), level, kUnit, what,
                   {{"method", method_}, {"url", without_token(target_)}, {"from", from}, {key, value}});
  }

  env::Env& env_;
  const std::string method_;
  const std::string target_;
  const std::string address_;
  const std::uint16_t port_;
  const std::optional<Duration> began_;  ///< if the end is to be told
  std::optional<http1::Responder> responder_;
  std::optional<http1::ResponseStream> stream_;
};

}  // namespace

http1::Responder log_request(const http1::Request& request, http1::Responder responder, env::Env& env) {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (!env.log().wants(reads ? Level::kDebug : Level::kError)) return responder;
  return http1::Responder(*new LoggedExchange(request, std::move(responder), env));
}

}  // namespace discovery::http
