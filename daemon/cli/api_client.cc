#include "daemon/cli/api_client.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/env.h"
#include "lib/model/errors.h"
#include "lib/net/dial/opening.h"
#include "lib/net/http1/client.h"
#include "lib/net/tls/connection.h"

namespace discovery::cli {
namespace {

constexpr std::chrono::seconds kConnectTimeout{30};
constexpr std::chrono::minutes kAnswerTimeout{11};
constexpr Duration kForever = std::chrono::hours(24 * 365);  // for streams
constexpr int kMovedPermanently = 301;

void append_query(std::string& target, const Query& query) {
  for (const auto& [name, value] : query) {
    target += target.find('?') == std::string::npos ? '?' : '&';
    target += base::percent_encode(name);
    if (!value.empty()) target += "=" + base::percent_encode(value);
  }
}

bool fits_header(std::string_view text) {
  return std::none_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return (byte < 0x20 && c != '\t') || byte == 0x7F;
  });
}

Status check_readable(const std::string& path, const char* what) {
  if (path.empty() || std::ifstream(path).good()) return {};
  return invalid_argument(std::string("Error loading ") + what + ": cannot read " + path);
}

std::string host_and_port(const ApiClientConfig& config) {
  if (!config.unix_socket.empty()) return "localhost";
  const bool v6 = config.host.find(':') != std::string::npos;
  return (v6 ? "[" + config.host + "]" : config.host) + ":" + std::to_string(config.port);
}

std::string absolute(const std::string& path) {
  std::error_code error;
  const std::filesystem::path full = std::filesystem::absolute(path, error);
  return error ? path : full.string();
}

/// The failure of a connection, with what to do.
Status not_there(const Status& cause) {
  return {cause.code(),
          std::string(cause.message()) +
              "; is an agent running there? Set its address with -http-addr or CONSUL_HTTP_ADDR"};
}

/// One request on a connection of its own, from dialling to the end of the answer. Threads: the loop's.
class Exchange {
 public:
  using Outcome = Result<http1::ClientResponse>;

  /// All that is given outlives this.
  Exchange(env::Env& env, const ApiClientConfig& config, const std::shared_ptr<const tls::Context>& context,
           const http1::EncodedRequest& request, const ApiClient::Sink& sink)
      : env_(env), config_(config), context_(context), request_(request), sink_(sink), dialer_(env) {}

  void begin(base::ChunkSource body) {
    body_ = std::move(body);
    health::Route route{.host = config_.host,
                        .port = static_cast<std::uint16_t>(config_.port),
                        .tls = config_.tls,
                        .tls_server_name = config_.tls_server_name,
                        .proxy = config_.proxy};
    if (!config_.unix_socket.empty()) {
      route.host = absolute(config_.unix_socket);
      route.port = 0;
      if (route.tls_server_name.empty()) route.tls_server_name = host_and_port(config_);
    }
    opening_.emplace(
        env_, dialer_, context_, route, kConnectTimeout,
        [this](Result<std::unique_ptr<env::Stream>> stream) { on_connected(std::move(stream)); });
  }
  void end(Outcome outcome) {
    if (!outcome_) outcome_ = std::move(outcome);
  }
  std::optional<Outcome>& outcome() noexcept { return outcome_; }

 private:
  void on_connected(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok() && !opening_->has_dialed() && !config_.proxy) return end(not_there(stream.status()));
    ask(std::move(stream));
  }

  void ask(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) return end(stream.status());
    connection_ = std::make_unique<http1::ClientConnection>(env_, *std::move(stream));
    connection_->set_body_source(std::move(body_));
    if (sink_) connection_->on_body(sink_);
    const http1::ClientLimits limits{.timeout = sink_ ? kForever : Duration(kAnswerTimeout),
                                     .max_body_bytes = kMaxResponseBytes};
    connection_->round_trip(request_, limits, [this](Outcome outcome) { end(std::move(outcome)); });
  }

  env::Env& env_;
  const ApiClientConfig& config_;
  const std::shared_ptr<const tls::Context>& context_;
  const http1::EncodedRequest& request_;
  const ApiClient::Sink& sink_;
  base::ChunkSource body_;
  health::Dialer dialer_;
  std::optional<health::Opening> opening_;
  std::unique_ptr<http1::ClientConnection> connection_;
  std::optional<Outcome> outcome_;
};

/// Why the agent redirects `path` to a normalized one; ok if there is no such reason.
Status check_normalized(const std::string& path) {
  const auto has = [&](std::string_view part) { return (path + "/").find(part) != std::string::npos; };
  const bool slashes = path.find("//") != std::string::npos;
  if (!slashes && !has("/./") && !has("/../")) return {};
  return invalid_argument("a key or name cannot contain " +
                          std::string(slashes ? "two slashes in a row (//)" : "a . or .. segment") + ": " +
                          path);
}

http1::ClientRequest to_message(const ApiClientConfig& config, const ApiRequest& request) {
  http1::ClientRequest message;
  message.method = request.method;
  message.host = host_and_port(config);
  message.target = config.base_path + request.path;
  Query defaults = config.query;
  for (const auto& own : request.query)
    std::erase_if(defaults, [&](const auto& each) { return each.first == own.first && !own.second.empty(); });
  append_query(message.target, defaults);
  append_query(message.target, request.query);
  if (config.stale && request.method == "GET") append_query(message.target, {{"stale", ""}});
  if (!config.token.empty()) message.headers.add("X-Consul-Token", config.token);
  if (!config.username.empty()) {
    message.headers.add("Authorization",
                        "Basic " + base::encode_base64(config.username + ":" + config.password));
  }
  message.chunked = request.body_source != nullptr;
  if (!request.body.empty() || message.chunked) message.headers.add("Content-Type", request.content_type);
  if (config.proxy && !config.tls) {  // forwarded, not tunnelled
    message.target.insert(0, "http://" + message.host);
    if (!config.proxy->authorization.empty())
      message.headers.add("Proxy-Authorization", config.proxy->authorization);
  }
  message.body = request.body;
  return message;
}

}  // namespace

class ApiClient::Impl {
 public:
  Impl(ApiClientConfig config, std::unique_ptr<env::AsioEnv> env, std::shared_ptr<const tls::Context> context)
      : config_(std::move(config)), context_(std::move(context)), env_(std::move(env)) {}

  Result<ApiResponse> send(const ApiRequest& request, const Sink& sink) {
    const http1::ClientRequest message = to_message(config_, request);
    const Result<http1::EncodedRequest> encoded = http1::encode(message);
    if (!encoded.ok()) return encoded.status();
    exchange_ = std::make_unique<Exchange>(*env_, config_, context_, *encoded, sink);
    if (cancelled_) {
      end_cancelled();
    } else {
      exchange_->begin(request.body_source);
    }
    while (!exchange_->outcome()) env_->run_some(std::chrono::minutes(1));
    Result<http1::ClientResponse> response = *std::move(std::exchange(exchange_, nullptr)->outcome());
    if (!response.ok()) return failure(message, response.status());
    if (response->truncated) {
      return failure(message, {Code::kResourceExhausted, "the response is too large"});
    }
    if (response->status == kMovedPermanently) {
      if (Status status = check_normalized(request.path); !status.ok()) return status;
    }
    return ApiResponse{.status = response->status,
                       .body = std::move(response->body),
                       .index = std::string(response->header("X-Consul-Index")),
                       .hash = std::string(response->header("X-Consul-Contenthash")),
                       .left_out = std::string(response->header("X-Discovery-Left-Out"))};
  }

  void cancel() {
    cancelled_ = true;
    env_->post([this] { end_cancelled(); });
  }

 private:
  void end_cancelled() {
    if (exchange_) exchange_->end(Status(Code::kCancelled, "cancelled"));
  }

  Status failure(const http1::ClientRequest& request, const Status& cause) const {
    std::string method = request.method;  // "Get", "Put" as in the messages of Go's HTTP client
    std::transform(method.begin() + 1, method.end(), method.begin() + 1,
                   [](char c) { return static_cast<char>(c | 0x20); });
    const bool is_unix = !config_.unix_socket.empty();
    const std::string base = is_unix ? "unix://" + config_.unix_socket + ":"
                                     : (config_.tls ? "https://" : "http://") + host_and_port(config_);
    const bool keeps_code = cause.code() == Code::kCancelled || cause.code() == Code::kResourceExhausted;
    return {keeps_code ? cause.code() : Code::kUnavailable,
            method + " " +
                base::go_quote(request.target.starts_with('/') ? base + request.target : request.target) +
                ": " + std::string(cause.message())};
  }

  const ApiClientConfig config_;
  const std::shared_ptr<const tls::Context> context_;  // null without TLS
  std::unique_ptr<env::AsioEnv> env_;
  std::unique_ptr<Exchange> exchange_;  // of the loop's thread, which is the one that sends
  std::atomic<bool> cancelled_ = false;
};

ApiClient::ApiClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ApiClient::ApiClient(ApiClient&&) noexcept = default;
ApiClient& ApiClient::operator=(ApiClient&&) noexcept = default;
ApiClient::~ApiClient() = default;

Result<ApiClient> ApiClient::create(ApiClientConfig config) {
  if (!fits_header(config.token)) {
    return invalid_argument("the token contains characters that cannot be sent in a header");
  }
  for (const auto& [path, what] :
       {std::pair(config.ca_file, "CA File"), std::pair(config.ca_path, "CA Path"),
        std::pair(config.client_cert, "client certificate"), std::pair(config.client_key, "client key")}) {
    if (const Status status = check_readable(path, what); !status.ok()) return status;
  }
  std::shared_ptr<const tls::Context> context;
  if (config.tls || (config.proxy && config.proxy->tls)) {
    Result<std::shared_ptr<const tls::Context>> made = tls::Context::create({.verify = config.tls_verify,
                                                                             .ca_file = config.ca_file,
                                                                             .ca_path = config.ca_path,
                                                                             .cert_file = config.client_cert,
                                                                             .key_file = config.client_key});
    if (!made.ok()) return made.status();
    context = *std::move(made);
  }
  Result<std::unique_ptr<env::AsioEnv>> env = env::AsioEnv::create({});
  if (!env.ok()) return env.status();
  return ApiClient(std::make_unique<Impl>(std::move(config), *std::move(env), std::move(context)));
}

Result<ApiResponse> ApiClient::send(const ApiRequest& request) { return impl_->send(request, nullptr); }

Result<ApiResponse> ApiClient::stream(const ApiRequest& request, const Sink& sink) {
  return impl_->send(request, sink);
}

Result<std::string> ApiClient::call(const ApiRequest& request) {
  Result<ApiResponse> response = send(request);
  if (!response.ok()) return response.status();
  if (response->status != 200) return unexpected_response(*response);
  return std::move(response->body);
}

void ApiClient::cancel() { impl_->cancel(); }

Status unexpected_response(const ApiResponse& response) {
  // Each agent that forwards a request puts this before the server's message.
  std::string_view message = base::trim(response.body);
  while (message.starts_with(model::kRelayedFailure)) message.remove_prefix(model::kRelayedFailure.size());
  return base::reworded(
      model::parse_failure(std::string(message), Code::kFailedPrecondition),
      "Unexpected response code: " + std::to_string(response.status) + " (" + std::string(message) + ")");
}

std::string escape_path(std::string_view path) { return base::percent_encode(path, "$&+,/:;=@"); }

}  // namespace discovery::cli
