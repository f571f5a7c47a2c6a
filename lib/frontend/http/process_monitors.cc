#include "lib/frontend/http/process_monitors.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/model/kv/session.h"

namespace discovery::http {
namespace {

constexpr std::size_t kMaxProcessMonitors = 1024;
constexpr Duration kMonitorInterval = std::chrono::milliseconds(100);
constexpr Duration kMonitorLease = std::chrono::minutes(1);
constexpr Duration kProofTimeout = std::chrono::seconds(2);
constexpr Duration kCleanupRetry = std::chrono::milliseconds(500);
constexpr const char* kMonitoredAddress = "127.0.0.1";

/// Where a monitor is kept until it is verified. Only then does it replace the session's current one.
std::string unverified_name(const std::string& session) { return "unverified " + session; }

}  // namespace

class ProcessMonitors::Monitor {
 public:
  Monitor(ProcessMonitors& owner, Spec spec)
      : owner_(owner), env_(owner.env_), spec_(std::move(spec)), timer_(env_.make_timer()) {}

  /// False if `spec` describes another process.
  bool prolong(const Spec& spec) {
    if (spec.port != spec_.port || spec.proof != spec_.proof) return false;
    spec_ = spec;
    expiry_ = env_.clock().monotonic() + kMonitorLease;
    return true;
  }

  /// Checks that the port is the caller's. If the caller is elsewhere, it could be any other program's.
  void verify(Done done) {
    done_ = std::move(done);
    if (port_is_free())
      return refuse(Code::kFailedPrecondition, " is not in use: the process must run on the agent's host");
    auto socket = env_.bind({kMonitoredAddress, 0}, {.peer = endpoint()});
    if (!socket.ok()) return refuse(Code::kUnavailable, " cannot be queried: " + socket.status().message());
    socket_ = *std::move(socket);
    socket_->start([this](env::Datagram& reply) {
      if (reply.bytes == spec_.proof) timer_->start(Duration::zero(), [this] { accept(); });
    });
    socket_->send(endpoint(), "proof?");
    timer_->start(kProofTimeout, [this] { refuse(Code::kUnavailable, " did not reply with the proof"); });
  }

 private:
  env::Endpoint endpoint() const { return {kMonitoredAddress, spec_.port}; }
  bool port_is_free() { return env_.bind(endpoint(), {}).ok(); }
  bool expired() { return env_.clock().monotonic() >= expiry_; }
  void remove() { owner_.monitors_.erase(std::string(spec_.session)); }

  void refuse(Code code, const std::string& problem) {
    Done done = std::move(done_);
    Status status(code, "UDP port " + endpoint().to_string() + problem);
    owner_.monitors_.erase(unverified_name(spec_.session));
    done(std::move(status));
  }

  void accept() {
    owner_.monitors_[spec_.session] =
        std::move(owner_.monitors_.extract(unverified_name(spec_.session)).mapped());
    socket_.reset();
    expiry_ = env_.clock().monotonic() + kMonitorLease;
    timer_->start(kMonitorInterval, [this] { poll(); });
    std::exchange(done_, nullptr)(Status());
  }

  void poll() {
    if (expired()) return remove();
    if (!port_is_free()) return timer_->start(kMonitorInterval, [this] { poll(); });
    spec_.key.empty() ? destroy_session() : release_key();
  }

  void release_key() {
    model::KvOperation unlock;
    unlock.verb = model::Verb::kUnlock;
    unlock.key = spec_.key;
    unlock.flags = model::kLockFlags;
    unlock.session = spec_.session;
    apply(std::move(unlock), &Monitor::release_key, &Monitor::destroy_session);
  }

  void destroy_session() {
    model::SessionCommand destroy;
    destroy.verb = model::SessionVerb::kDestroy;
    destroy.session.id = spec_.session;
    apply(std::move(destroy), &Monitor::destroy_session, &Monitor::remove);
  }

  /// Continues with `again` after an outage, and otherwise with `next`.
  void apply(model::Command command, void (Monitor::*again)(), void (Monitor::*next)()) {
    auto proceed = lifetime_.guard([this, again, next](const Status& status) {
      const Code code = status.code();
      const bool outage = code == Code::kUnavailable || code == Code::kDeadlineExceeded ||
                          code == Code::kUnknownOutcome || code == Code::kResourceExhausted;
      if (outage && !expired()) return timer_->start(kCleanupRetry, [this, again] { (this->*again)(); });
      if (!status.ok() && code != Code::kNotFound) {
        const char* const action = again == &Monitor::release_key ? "release its key" : "destroy the session";
        env_.log().write(Level::kWarn, "http",
                         "the process of session " + spec_.session + " has exited, but the agent cannot " +
                             action + ": " + status.message());
      }
      (this->*next)();
    });
    owner_.backend_.apply(std::move(command), spec_.call)
        .then([&env = env_, proceed](const Result<model::Outcome>& outcome) {
          env.post([resume = proceed, status = outcome.status()]() mutable { resume(status); });
        });
  }

  ProcessMonitors& owner_;
  env::Env& env_;
  Spec spec_;
  Done done_;  // while verifying
  Duration expiry_{};
  std::unique_ptr<env::DatagramSocket> socket_;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

ProcessMonitors::ProcessMonitors(env::Env& env, model::Backend& backend) : env_(env), backend_(backend) {}

ProcessMonitors::~ProcessMonitors() = default;

bool ProcessMonitors::is_crowded() const { return monitors_.size() >= kMaxProcessMonitors / 4; }

void ProcessMonitors::add(Spec spec, Done done) {
  const auto current = monitors_.find(spec.session);
  if (current != monitors_.end() && current->second->prolong(spec)) return done({});
  const std::string name = unverified_name(spec.session);
  if (monitors_.contains(name))
    return done({Code::kUnavailable, "an earlier request for this session is still being verified"});
  if (current == monitors_.end() && monitors_.size() >= acl::limit_for(spec.share, kMaxProcessMonitors))
    return done({Code::kResourceExhausted, "Too many processes are monitored"});
  std::unique_ptr<Monitor>& monitor = monitors_[name];
  monitor = std::make_unique<Monitor>(*this, std::move(spec));
  monitor->verify(std::move(done));
}

}  // namespace discovery::http
