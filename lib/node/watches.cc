#include "lib/node/watches.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/net/dial/web_request.h"

namespace discovery::node {
namespace {

using hcl::Value;

/// The reader of one watch. Every key that is asked for counts as known.
class PlanReader {
 public:
  explicit PlanReader(const Value& value) : value_(value) {}

  Status read(WatchPlan& plan, bool has_handler) {
    plan.type = text("type");
    plan.token = text("token");
    const std::string datacenter = text("datacenter");
    const bool stale = flag("stale");
    if (has_handler) {
      if (Status status = read_handler(plan.handler); !status.ok()) return status;
    }
    if (Status status = read_target(plan); !status.ok()) return status;
    if (problem_.ok()) problem_ = refuse_others();
    plan.target += plan.target.find('?') == std::string::npos ? "?" : "&";
    if (!datacenter.empty()) plan.target += "dc=" + base::percent_encode(datacenter) + "&";
    if (stale) plan.target += "stale&";
    return problem_;
  }

 private:
  const Value* find(const char* key) {
    known_.emplace_back(key);
    const Value* const found = value_.find(key);
    return found == nullptr || found->is_null() ? nullptr : found;
  }

  std::string text(const char* key) { return text_in(find(key), key); }

  std::string text_in(const Value* found, const std::string& key) {
    if (found == nullptr) return {};
    if (const std::string* string = found->as_string()) return *string;
    problem_ = invalid_argument("Expecting " + key + " to be a string");
    return {};
  }

  bool flag(const char* key) {
    const Value* const found = find(key);
    if (found == nullptr) return false;
    if (const bool* data = found->as_bool()) return *data;
    problem_ = invalid_argument("Expecting " + std::string(key) + " to be a boolean");
    return false;
  }

  /// A list of texts, or one.
  std::vector<std::string> texts(const Value* found, const std::string& key) {
    std::vector<std::string> out;
    if (found == nullptr) return out;
    if (const Value::List* list = found->as_list()) {
      for (const Value& item : *list) out.push_back(text_in(&item, key));
    } else {
      out.push_back(text_in(found, key));
    }
    return out;
  }

  Status read_handler(WatchHandler& handler) {
    const std::string type = text("handler_type");
    const std::string command = text("handler");
    handler.args = texts(find("args"), "args");
    const Value* const http = find("http_handler_config");
    if (!type.empty() && type != "script" && type != "http") {
      return invalid_argument("Handler type '" + type + "' not recognized");
    }
    const int handlers =
        (command.empty() ? 0 : 1) + (handler.args.empty() ? 0 : 1) + (http == nullptr ? 0 : 1);
    if (handlers > 1) return invalid_argument("Only one watch handler allowed");
    if (handlers == 0 || (type == "http") != (http != nullptr)) {
      return invalid_argument("Must define a watch handler");
    }
    if (!command.empty()) handler.args = {"/bin/sh", "-c", command};
    return http == nullptr ? Status() : read_http(*http, handler);
  }

  Status read_http(const Value& config, WatchHandler& handler) {
    const Value* const object =
        config.as_list() != nullptr && config.as_list()->size() == 1 ? &config.as_list()->front() : &config;
    const std::string method = text_in(object->find("method"), "method");
    if (!method.empty()) handler.hook.method = method;
    if (const std::string timeout = text_in(object->find("timeout"), "timeout"); !timeout.empty()) {
      const auto parsed = base::parse_go_duration(timeout);
      if (!parsed.ok()) {
        return invalid_argument("Failed to parse handler_config timeout: " +
                                std::string(parsed.status().message()));
      }
      handler.hook.timeout = *parsed;
    }
    if (const Value* header = object->find("header"); header != nullptr && header->as_object() != nullptr) {
      for (const hcl::Member& member : *header->as_object()) {
        for (std::string& value : texts(&member.value, "header")) {
          handler.hook.headers.emplace_back(member.key, std::move(value));
        }
      }
    }
    if (const Value* const skip = object->find("tls_skip_verify"); skip != nullptr) {
      if (skip->as_bool() == nullptr) return invalid_argument("Expecting tls_skip_verify to be a boolean");
      handler.hook.tls_skip_verify = *skip->as_bool();
    }
    return read_url(text_in(object->find("path"), "path"), handler.hook);
  }

  static Status read_url(const std::string& text, health::WebTarget& hook) {
    if (text.empty()) return invalid_argument("Requires 'path' to be set");
    auto url = health::parse_url(text);
    // Why it is none may show a password.
    if (!url.ok()) return invalid_argument("'path' must be a URL of http or https");
    hook.url = *std::move(url);
    return {};
  }

  /// The one parameter that a type must have.
  Result<std::string> required(const char* key, const char* what) {
    std::string found = text(key);
    if (found.empty()) return invalid_argument("Must specify a single " + std::string(what) + " to watch");
    return found;
  }

  void add_filter(WatchPlan& plan) {
    const std::string filter = text("filter");
    if (filter.empty()) return;
    plan.target += plan.target.find('?') == std::string::npos ? "?" : "&";
    plan.target += "filter=" + base::percent_encode(filter);
  }

  Status read_target(WatchPlan& plan) {
    const auto set = [&plan](Result<std::string> name, const std::string& before, const std::string& after) {
      if (name.ok()) plan.target = before + base::percent_encode(*name, "/") + after;
      return name.status();
    };
    if (plan.type == "key") {
      plan.one_entry = true;
      return set(required("key", "key"), "/v1/kv/", "");
    }
    if (plan.type == "keyprefix") return set(required("prefix", "prefix"), "/v1/kv/", "?recurse");
    if (plan.type == "agent_service") {
      plan.by_hash = true;
      return set(required("service_id", "service_id"), "/v1/agent/service/", "");
    }
    if (plan.type == "service") {
      if (Status status = set(required("service", "service"), "/v1/health/service/", "?"); !status.ok())
        return status;
      for (const std::string& tag : texts(find("tag"), "tag"))
        plan.target += "tag=" + base::percent_encode(tag) + "&";
      if (flag("passingonly")) plan.target += "passing=1&";
      plan.target.pop_back();
    } else if (plan.type == "checks") {
      if (Status status = read_checks(plan); !status.ok()) return status;
    } else if (plan.type == "event") {
      plan.by_event = true;
      plan.event = text("name");
      plan.target = "/v1/event/list";
      if (!plan.event.empty()) plan.target += "?name=" + base::percent_encode(plan.event);
      return {};
    } else if (plan.type == "services" || plan.type == "nodes") {
      plan.target = "/v1/catalog/" + plan.type;
    } else if (plan.type == "connect_roots") {
      plan.target = "/v1/agent/connect/ca/roots";
    } else if (plan.type == "connect_leaf") {
      return set(required("service", "service"), "/v1/agent/connect/ca/leaf/", "");
    } else if (plan.type.empty()) {
      return invalid_argument("Watch type must be specified");
    } else {
      return invalid_argument("Unsupported watch type: " + plan.type);
    }
    add_filter(plan);
    return {};
  }

  Status read_checks(WatchPlan& plan) {
    const std::string service = text("service");
    const std::string state = text("state");
    if (!service.empty() && !state.empty()) return invalid_argument("Cannot specify service and state");
    plan.target = service.empty() ? "/v1/health/state/" + base::percent_encode(state.empty() ? "any" : state)
                                  : "/v1/health/checks/" + base::percent_encode(service, "/");
    return {};
  }

  Status refuse_others() const {
    std::string others;
    for (const hcl::Member& member : *value_.as_object()) {
      if (std::find(known_.begin(), known_.end(), member.key) != known_.end()) continue;
      others += (others.empty() ? "" : " ") + member.key;
    }
    return others.empty() ? Status() : invalid_argument("Invalid parameters: [" + others + "]");
  }

  const Value& value_;
  std::vector<std::string> known_;
  Status problem_;
};

}  // namespace

Result<WatchPlans> read_watches(const agent::Config& config) {
  WatchPlans out;
  for (const agent::Definition& watch : config.watches) {
    WatchPlan plan;
    plan.where = watch.where;
    if (Status status = PlanReader(watch.value).read(plan, true); !status.ok()) {
      return invalid_argument("Failed to parse watch (" + watch.where +
                              "): " + std::string(status.message()));
    }
    out.push_back(std::move(plan));
  }
  return out;
}

Result<WatchPlan> read_question(const hcl::Value& parameters) {
  WatchPlan plan;
  if (Status status = PlanReader(parameters).read(plan, false); !status.ok()) return status;
  return plan;
}

// --- watches -----------------------------------------------------------------------------------------------

namespace {

constexpr Duration kBackOff = std::chrono::seconds(5);
/// Of a program's output, so much is logged.
constexpr std::size_t kMaxOutput = 4096;
/// A program that takes longer is ended.
constexpr Duration kScriptTimeout = std::chrono::minutes(10);

/// The way of an answer from the API to a watch, without any connection.
class Answer final : public http1::Exchange {
 public:
  using Done = UniqueFunction<void(http1::Response&&)>;

  /// Asks; `done` is called once, unless cancel() comes before.
  static Answer* ask(http1::Handler& api, http1::Request& request, Done done) {
    auto* answer = new Answer(std::move(done));
    answer->inside_ = true;
    api.handle(request, http1::Responder(*answer));
    answer->inside_ = false;
    if (!answer->ended_) return answer;
    answer->finish_ending();
    return nullptr;
  }

  /// The watch is gone: so is the client. The answer that may still come deletes this.
  void cancel() {
    done_ = nullptr;
    gone_ = true;
    if (on_disconnect_) std::exchange(on_disconnect_, nullptr)();
  }

  void send(http1::Response&& response) override { end(std::move(response)); }
  void start_stream(http1::Response&&) override { end({.status = 500}); }
  void write(http1::Body&&, UniqueFunction<void(Status)>) override {}
  void finish() override {}
  void abandon() noexcept override { end({.status = 500}); }
  void on_disconnect(UniqueFunction<void()> callback) override { on_disconnect_ = std::move(callback); }
  bool on_connection_end(std::weak_ptr<http1::EndListener>) override { return false; }
  bool disconnected() const noexcept override { return gone_; }

 private:
  explicit Answer(Done done) : done_(std::move(done)) {}

  void end(http1::Response&& response) {
    response_ = std::move(response);
    ended_ = true;
    on_disconnect_ = nullptr;
    if (!inside_) finish_ending();
  }
  void finish_ending() {
    Done done = std::move(done_);
    http1::Response response = std::move(response_);
    delete this;
    if (done) done(std::move(response));
  }

  Done done_;
  http1::Response response_{};
  UniqueFunction<void()> on_disconnect_;
  bool inside_ = false, ended_ = false, gone_ = false;
};

/// The only entry of a list, as text of JSON.
std::string only_entry(std::string_view list) {
  const std::size_t begin = list.find('[');
  const std::size_t end = list.rfind(']');
  if (begin == std::string_view::npos || end == std::string_view::npos || end <= begin + 1) return "null";
  return std::string(list.substr(begin + 1, end - begin - 1));
}

}  // namespace

/// One watch.
class Watches::Watch {
 public:
  Watch(env::Env& env, http1::Handler& api, model::EventBus& events, const health::WebWorld& hooks,
        WatchPlan plan)
      : env_(env), api_(api), hooks_(hooks), plan_(std::move(plan)), timer_(env.make_timer()) {
    if (plan_.by_event) {
      listening_ = events.subscribe(plan_.event, [this](const model::UserEventPtr& event) { hear(event); });
    } else {
      timer_->start(Duration::zero(), [this] { ask(); });
    }
  }
  ~Watch() {
    if (asking_ != nullptr) asking_->cancel();
  }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

 private:
  void ask() {
    std::string target = plan_.target;
    if (!mark_.empty()) target += (plan_.by_hash ? "hash=" : "index=") + mark_;
    const http1::Header token{"X-Consul-Token", plan_.token};
    http1::Request request;
    request.method = "GET";
    request.target = target;
    if (!plan_.token.empty()) request.headers = {&token, 1};
    asking_ = nullptr;
    answered_ = false;
    Answer* const asking = Answer::ask(api_, request, [this](http1::Response&& response) {
      asking_ = nullptr;
      answered_ = true;
      // Not now: this may be inside the call that asks.
      timer_->start(Duration::zero(), [this, held = std::move(response)] { take(held); });
    });
    if (!answered_) asking_ = asking;
  }

  void take(const http1::Response& response) {
    constexpr int kOk = 200;
    constexpr int kNotFound = 404;
    const bool is_nothing = response.status == kNotFound && !plan_.by_hash;
    if (response.status != kOk && !is_nothing) return fail(response);
    failures_ = 0;
    const auto mark = response.headers.find(plan_.by_hash ? "X-Consul-Contenthash" : "X-Consul-Index");
    std::string found = is_nothing ? (plan_.one_entry ? "null" : "[]") : std::string(response.body.view());
    if (plan_.one_entry && !is_nothing) found = only_entry(found);
    const bool changed = !found_ || *found_ != found;
    mark_ = mark.value_or("");
    if (changed) {
      found_ = std::move(found);
      handle();
    }
    if (mark_.empty()) return back_off();
    ask();
  }

  void fail(const http1::Response& response) {
    mark_.clear();
    env_.log().write(Level::kError, "watch",
                     "the watch of type " + plan_.type + " (" + plan_.where +
                         ") failed: " + std::string(response.body.view().substr(0, kMaxOutput)));
    back_off();
  }

  void hear(const model::UserEventPtr& event) {
    if (heard_.size() == model::EventBus::kMaxEvents) heard_.pop_front();
    heard_.push_back(event);
    handle();
  }

  /// Takes what has been heard to be handed over.
  void gather_events() {
    found_.emplace();
    codec::JsonWriter writer(*found_, codec::JsonStyle::kCompact);
    writer.begin_array();
    for (const model::UserEventPtr& event : heard_) {
      writer.element();
      writer.value(*event);
    }
    writer.end_array();
    *found_ += '\n';
    mark_ = std::to_string(model::event_index(heard_.back()->id));
    heard_.clear();
  }

  void back_off() {
    ++failures_;
    const Duration wait =
        failures_ > 6 ? kMaxBackOff : std::min(kMaxBackOff, kBackOff * failures_ * failures_);
    timer_->start(wait, [this] { ask(); });
  }

  /// Hands over what was found; what comes while the handler is at work is handed over when it has ended.
  void handle() {
    if (handling_) {
      again_ = true;
      return;
    }
    handling_ = true;
    if (!heard_.empty()) gather_events();
    if (plan_.handler.args.empty()) {
      send();
    } else {
      run();
    }
  }

  void handled(const std::string& log_line, Level level) {
    handling_ = false;
    if (!log_line.empty()) {
      env_.log().write(level, "watch", "handler of the watch (" + plan_.where + "): " + log_line);
    }
    if (!std::exchange(again_, false)) return;
    handler_timer().start(Duration::zero(), [this] { handle(); });
  }

  env::Timer& handler_timer() {
    if (!handler_timer_) handler_timer_ = env_.make_timer();
    return *handler_timer_;
  }

  void run() {
    env::ProcessOptions options;
    options.arguments = plan_.handler.args;
    options.environment = {{"CONSUL_INDEX", mark_}};
    options.input = *found_;
    options.max_output = kMaxOutput;
    options.timeout = kScriptTimeout;
    process_ = env_.spawn(std::move(options), [this](Result<env::ProcessResult> result) {
      if (!result.ok())
        return handled("cannot run: " + std::string(result.status().message()), Level::kError);
      std::string output = result->output;
      std::replace(output.begin(), output.end(), '\n', ' ');
      if (result->timed_out) return handled("ended, since it took too long: " + output, Level::kError);
      if (result->exit_code == 0) return handled("output: " + output, Level::kDebug);
      handled("exit status " + std::to_string(result->exit_code) + ": " + output, Level::kError);
    });
  }

  void send() {
    http1::HeaderBlock headers;
    headers.add("Content-Type", "application/json");
    headers.add("X-Consul-Index", mark_);
    hook_ = std::make_unique<health::WebRequest>(
        hooks_, plan_.handler.hook, std::move(headers), *found_,
        [this](const Result<http1::ClientResponse>& answer) {
          if (!answer.ok()) return handled(std::string(answer.status().message()), Level::kError);
          const int status = answer->status;
          handled("status " + std::to_string(status), status / 100 == 2 ? Level::kTrace : Level::kError);
        });
  }

  env::Env& env_;
  http1::Handler& api_;
  const health::WebWorld& hooks_;
  const WatchPlan plan_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Timer> handler_timer_;
  Answer* asking_ = nullptr;  // who waits for the API
  bool answered_ = false;
  std::string mark_;  // the index or hash of what was found last
  std::optional<std::string> found_;
  std::deque<model::UserEventPtr> heard_;  // not handed over yet
  std::unique_ptr<model::EventBus::Subscription> listening_;
  int failures_ = 0;
  bool handling_ = false;
  bool again_ = false;  // something else was found while the handler was at work
  std::unique_ptr<env::Process> process_;
  std::unique_ptr<health::WebRequest> hook_;
};

Watches::Watches(env::Env& env, http1::Handler& api, model::EventBus& events,
                 std::shared_ptr<const tls::Context> tls, std::shared_ptr<const tls::Context> tls_unverified,
                 const http1::ProxySettings& proxies)
    : env_(env),
      api_(api),
      events_(events),
      dialer_(env),
      hooks_{env, dialer_, std::move(tls), std::move(tls_unverified), proxies} {}
Watches::~Watches() = default;

void Watches::replace(std::vector<WatchPlan> plans) {
  watches_.clear();
  for (WatchPlan& plan : plans)
    watches_.push_back(std::make_unique<Watch>(env_, api_, events_, hooks_, std::move(plan)));
}

}  // namespace discovery::node
