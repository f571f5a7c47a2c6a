// HTTP checks: the status of an answer
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#http-checks).

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "lib/agent/health/probe.h"
#include "lib/agent/probes/bounded_probe.h"
#include "lib/agent/probes/http2_round_trip.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/text.h"
#include "lib/foundation/filter/pattern.h"
#include "lib/net/dial/url.h"
#include "lib/net/dial/web_request.h"
#include "lib/net/http1/client.h"

namespace discovery::health {
namespace {

constexpr std::size_t kMaxResponseHead = std::size_t{1} << 20;
/// A pattern is searched in so many bytes at the end of a body.
constexpr std::size_t kMaxMatchedBody = std::size_t{64} << 10;

/// What few checks have.
struct Extras {
  std::string method;
  std::map<std::string, std::vector<std::string>> header;
  std::string body;
  std::string tls_server_name;
  bool tls_skip_verify = false;
  bool disable_redirects = false;
  std::vector<std::int64_t> expected_status{};
  std::string expected_body{};
  std::optional<filter::Pattern> pattern{};  // of expected_body; an invalid one matches nothing
};

/// What a check asks, as it stays from one run to the next.
struct HttpTarget {
  ProbeWorld& world;
  base::Text url;
  Duration timeout;
  std::size_t max_output;
  std::unique_ptr<const Extras> extras;  // null: nothing out of the ordinary

  // Prepared once for the common case, plain HTTP without a proxy; otherwise `host` is empty.
  http1::EncodedRequest request{};
  std::string host{};
  std::uint16_t port = 0;

  std::string_view method() const {
    return extras && !extras->method.empty() ? std::string_view(extras->method) : "GET";
  }
  bool matches_body() const { return extras && !extras->expected_body.empty(); }
  bool lists_status(int status) const {
    return extras && std::count(extras->expected_status.begin(), extras->expected_status.end(), status) > 0;
  }
};

/// The health that a response shows. Appends an unmet expectation to `output`.
Health judge_response(const HttpTarget& target, const http1::ClientResponse& response, std::string& output) {
  const bool has_list = target.extras && !target.extras->expected_status.empty();
  if (has_list ? !target.lists_status(response.status) : response.status / 100 != 2) {
    if (has_list) {
      output += " (expected status";
      for (const std::int64_t status : target.extras->expected_status)
        output += " " + std::to_string(status) + ",";
      output.back() = ')';
    }
    return response.status == 429 ? Health::kWarning : Health::kCritical;
  }
  if (!target.matches_body() || (target.extras->pattern && target.extras->pattern->found_in(response.body)))
    return Health::kPassing;
  output += response.body.size() < kMaxMatchedBody ? " (the body does" : " (the last 64 KiB of the body do";
  output += " not match " + base::go_quote(target.extras->expected_body) + ")";
  return Health::kCritical;
}

/// "Get" for GET: errors of Go's client begin like that.
std::string title(std::string_view method) {
  std::string text = base::to_lower(method);
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z') text[0] = static_cast<char>(text[0] - 'a' + 'A');
  return text;
}

/// Whether a text can be the name of a header field (RFC 9110, section 5.6.2).
bool is_token(std::string_view text) {
  constexpr std::string_view kOthers = "!#$%&'*+-.^_`|~";
  return !text.empty() && std::all_of(text.begin(), text.end(), [&](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           kOthers.find(c) != std::string_view::npos;
  });
}

/// Whether a field is the client's own affair, or would break the request.
bool is_left_out(std::string_view name) {
  return !is_token(name) || base::equal_ignoring_case(name, "Content-Length") ||
         base::equal_ignoring_case(name, "Transfer-Encoding") ||
         base::equal_ignoring_case(name, "Connection");
}

bool is_credential(std::string_view name) {
  const std::string lower = base::to_lower(name);
  return lower == "authorization" || lower == "proxy-authorization" || lower == "www-authenticate" ||
         lower == "cookie" || lower == "cookie2";
}

bool is_same_or_subdomain(std::string_view host, std::string_view parent) {
  if (base::equal_ignoring_case(host, parent)) return true;
  // The zone of an IPv6 address can be made to look like a domain.
  return host.find_first_of(":%") == std::string_view::npos &&
         base::to_lower(host).ends_with("." + base::to_lower(parent));
}

/// Which parts of the configured request are still sent. What a redirect drops stays dropped.
struct Retained {
  bool method = true, body = true, host = true, credentials = true;
};

/// Adds the fields that a check asks with.
void add_fields(const Extras* extras, const Url& url, const Retained& retained,
                http1::ClientRequest& request) {
  bool has_agent = false;
  bool has_accept = false;
  bool has_authorization = false;
  if (extras != nullptr) {
    for (const auto& [name, values] : extras->header) {
      if (base::equal_ignoring_case(name, "Host")) {
        if (retained.host && !values.empty()) request.host = values.front();
        continue;
      }
      if (is_left_out(name) || (!retained.credentials && is_credential(name))) continue;
      has_agent = has_agent || base::equal_ignoring_case(name, "User-Agent");
      has_accept = has_accept || base::equal_ignoring_case(name, "Accept");
      has_authorization = has_authorization || base::equal_ignoring_case(name, "Authorization");
      for (const auto& value : values) request.headers.add(name, value);
    }
  }
  if (!has_agent) request.headers.add("User-Agent", "Consul Health Check");
  if (!has_accept) request.headers.add("Accept", "text/plain, text/*, */*");
  if (!url.user_info.empty() && !has_authorization) {
    request.headers.add("Authorization", "Basic " + base::encode_base64(url.user_info));
  }
}

/// One request of a run.
struct Hop {
  Url url;
  std::optional<http1::Proxy> proxy{};
  http1::ClientRequest request{};
  http1::EncodedRequest encoded{};
};

/// Fills in the rest of `hop` from its URL.
Status prepare_hop(const HttpTarget& target, const Retained& retained, Hop& hop) {
  auto proxy = http1::select_proxy(target.world.proxies, hop.url.tls, hop.url.host, hop.url.port);
  if (!proxy.ok()) return proxy.status();
  hop.proxy = *std::move(proxy);
  if (retained.method) hop.request.method = target.method();
  if (retained.body && target.extras) hop.request.body = target.extras->body;
  hop.request.host = hop.url.authority;
  add_fields(target.extras.get(), hop.url, retained, hop.request);
  address_request(hop.url, hop.proxy, hop.request);
  auto encoded = http1::encode(hop.request);
  if (!encoded.ok()) return encoded.status();
  hop.encoded = *std::move(encoded);
  return {};
}

/// One request after another until there is an answer that is no redirection.
class HttpRun {
 public:
  using Done = Probe::Done;

  /// `owner` is where it will be kept while it runs; it takes itself from there at its end.
  HttpRun(const HttpTarget& target, std::unique_ptr<HttpRun>& owner, Done done)
      : target_(target), owner_(owner), deadline_(now() + target.timeout), done_(std::move(done)) {}

  void start() {
    if (!target_.host.empty()) return dial({target_.host, target_.port});
    const Result<Url> url = parse_url(target_.url);
    Status why = url.ok() ? visit(*url) : url.status();
    if (why.ok()) return;
    timer_ = target_.world.env.make_timer();
    timer_->start(Duration::zero(), [this, why = std::move(why)] { fail(std::string(why.message())); });
  }

 private:
  Duration now() const { return target_.world.env.clock().monotonic(); }
  Duration left() const { return std::max(deadline_ - now(), Duration(1)); }

  std::string_view method() const { return retained_.method ? target_.method() : "GET"; }

  Status visit(const Url& url) {
    fetch_.reset();  // it refers to the previous request
    hop_ = std::make_unique<Hop>(Hop{url});
    if (Status status = prepare_hop(target_, retained_, *hop_); !status.ok()) return status;
    dial({.host = url.host,
          .port = url.port,
          .tls = url.tls,
          .protocol = url.tls ? "h2,http/1.1" : "",
          .proxy = hop_->proxy});
    return {};
  }

  void dial(Route route) {
    route.refused = &refused_;
    const Extras* extras = target_.extras.get();
    if (extras != nullptr) {
      route.tls_skip_verify = extras->tls_skip_verify;
      route.tls_server_name = extras->tls_server_name;
    }
    opening_ = open_target(target_.world, std::move(route), left(),
                           [this](Result<std::unique_ptr<env::Stream>> stream) {
                             if (!stream.ok()) return fail(stream.status());
                             ask(*std::move(stream));
                           });
  }

  void ask(std::unique_ptr<env::Stream> stream) {
    const http1::ClientLimits limits{
        .timeout = left(),
        .max_header_bytes = kMaxResponseHead,
        .max_body_bytes = target_.matches_body() ? kMaxMatchedBody : target_.max_output,
        .keep_end = true,
        .keep_fields = false,
        .buffers = &target_.world.buffers,
        .best_effort_body = true};
    const auto done = [this](const Result<http1::ClientResponse>& response) {
      response.ok() ? on_response(*response) : fail(response.status());
    };
    if (hop_ && tls::negotiated_protocol(*stream) == "h2") {
      fetch_ = http2_round_trip(target_.world.env, std::move(stream), hop_->request, limits, done);
    } else {
      fetch_ = http1::round_trip(target_.world.env, std::move(stream), hop_ ? hop_->encoded : target_.request,
                                 limits, done);
    }
  }

  void on_response(const http1::ClientResponse& response) {
    const bool follow = target_.extras == nullptr || !target_.extras->disable_redirects;
    const std::string_view location = redirect_location(response);
    if (follow && !location.empty() && !target_.lists_status(response.status))
      return redirect(response.status, location);
    const int status = response.status;
    const std::string_view body =
        std::string_view(response.body)
            .substr(response.body.size() - std::min(response.body.size(), target_.max_output));
    const std::string_view method = target_.method();
    std::string output;
    output.reserve(method.size() + target_.url.size() + response.reason.size() + body.size() + 24);
    output.append("HTTP ").append(method).append(1, ' ').append(target_.url.view()).append(": ");
    output.append(std::to_string(status));
    if (!response.reason.empty()) output.append(1, ' ').append(response.reason);
    const Health health = judge_response(target_, response, output);
    output.append(" Output: ").append(body);
    end({health, status, std::move(output)});
  }

  void redirect(int status, std::string_view location) {
    if (redirects_ == kMaxRedirects) return fail("stopped after 10 redirects");
    const Url first = *parse_url(target_.url);  // it has been requested, so it is valid
    const Result<Url> url = resolve_url(hop_ ? hop_->url : first, location);
    if (!url.ok()) return fail("failed to parse Location header " + base::go_quote(location));
    ++redirects_;
    // The rules of Go's client.
    if (status != 307 && status != 308) {
      retained_.body = false;
      retained_.method = method() == "HEAD";
    }
    if (parse_url(location).ok() || url->authority != first.authority) retained_.host = false;
    if (!is_same_or_subdomain(url->host, first.host)) retained_.credentials = false;
    if (const Status begun = visit(*url); !begun.ok()) fail(begun);
  }

  void fail(const Status& status) {
    if (base::reason_of(status) == base::Reason::kNoResponse) {
      return fail("context deadline exceeded (Client.Timeout exceeded while awaiting headers)");
    }
    fail(std::string(status.message()));
  }
  void fail(const std::string& why) {
    const std::string where = redirects_ > 0 ? hop_->url.to_string() : target_.url.str();
    end({Health::kCritical, 0, title(method()) + " " + base::go_quote(where) + ": " + why});
  }

  void end(ProbeResult result) {
    result.refused = refused_;
    auto done = std::move(done_);
    const auto self = std::move(owner_);
    done(std::move(result));  // may destroy the owner
  }

  const HttpTarget& target_;
  std::unique_ptr<HttpRun>& owner_;
  const Duration deadline_;
  Done done_;
  std::unique_ptr<Hop> hop_;  // null: the prepared request of target_
  int redirects_ = 0;
  Refused refused_ = Refused::kNone;
  Retained retained_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<Opening> opening_;
  std::unique_ptr<http1::Fetch> fetch_;
};

class HttpProbe final : public Probe {
 public:
  explicit HttpProbe(HttpTarget target) : target_(std::move(target)) {}

  void start(Done done) override {
    run_ = std::make_unique<HttpRun>(target_, run_, std::move(done));
    run_->start();
  }

 private:
  const HttpTarget target_;
  std::unique_ptr<HttpRun> run_;
};

std::unique_ptr<const Extras> extras_of(const model::CheckSpec& spec) {
  const bool ordinary = (spec.method.empty() || spec.method == "GET") && spec.header.empty() &&
                        spec.body.empty() && spec.tls_server_name.empty() && !spec.tls_skip_verify &&
                        !spec.disable_redirects && spec.expected_status.empty() && spec.expected_body.empty();
  if (ordinary) return nullptr;
  auto extras = std::make_unique<Extras>(Extras{spec.method, spec.header, spec.body, spec.tls_server_name,
                                                spec.tls_skip_verify, spec.disable_redirects,
                                                spec.expected_status, spec.expected_body});
  if (spec.expected_body.empty()) return extras;
  if (auto pattern = filter::Pattern::compile(spec.expected_body); pattern.ok())
    extras->pattern = *std::move(pattern);
  return extras;
}

}  // namespace

std::unique_ptr<Probe> make_http_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                       std::size_t max_output) {
  HttpTarget target{world, spec.http, timeout_of(spec), max_output, extras_of(spec)};
  if (Result<Url> url = parse_url(target.url); url.ok() && !url->tls) {
    if (Hop hop{*std::move(url)}; prepare_hop(target, {}, hop).ok() && !hop.proxy) {
      target.request = std::move(hop.encoded);
      target.host = std::move(hop.url.host);
      target.port = hop.url.port;
    }
  }
  return std::make_unique<HttpProbe>(std::move(target));
}

}  // namespace discovery::health
