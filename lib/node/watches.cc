#include "lib/node/watches.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/background_task.h"
#include "lib/net/dial/web_request.h"
#include "lib/node/serving/local_request.h"

namespace discovery::node {
namespace {

constexpr Duration kBackOff = std::chrono::seconds(5);
/// Of a program's output, so much is logged.
constexpr std::size_t kMaxOutput = 4096;
/// A program that takes longer is ended.
constexpr Duration kScriptTimeout = std::chrono::minutes(10);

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
  ~Watch() { stop_.request_stop(); }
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
    request_locally(env_, api_, request, 0, stop_.get_token(), [this](http1::Response response) {
      // Not now: this may be inside the call that asks.
      timer_->start(Duration::zero(), [this, held = std::move(response)] { take(held); });
    });
  }

  void take(const http1::Response& response) {
    constexpr int kOk = 200;
    constexpr int kNotFound = 404;
    const bool is_nothing = response.status == kNotFound && !plan_.by_hash;
    if (response.status != kOk && !is_nothing) return fail(response);
    query_task_.report({});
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
    query_task_.report({Code::kUnavailable, "status " + std::to_string(response.status)});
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
    // Its output may hold values that a reader of the register may not see.
    handler_task_.report(level == Level::kError ? Status(Code::kUnavailable, "its last run failed")
                                                : Status());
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
      if (result->timed_out) return handled("killed after its timeout: " + output, Level::kError);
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
  env::BackgroundTask query_task_{env_, "watch", plan_.where};
  env::BackgroundTask handler_task_{env_, "watch", "the handler at " + plan_.where};
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Timer> handler_timer_;
  std::stop_source stop_;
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
