#include "lib/cluster/rpc/sharing.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>
#include <vector>

#include "lib/cluster/rpc/methods.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/retry.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/first_reads.h"
#include "lib/model/staleness.h"

namespace discovery::rpc {
namespace {

/// When an answer comes at once and says nothing new, the next one is asked for only after this.
constexpr Duration kNothingNew = std::chrono::milliseconds(100);
constexpr Duration kPolling = std::chrono::seconds(1);
constexpr Duration kPauseTick = std::chrono::seconds(1);

/// By so much the other side may have begun a wait before its word of that is here.
constexpr Duration kHeadStart = std::chrono::milliseconds(100);

std::string flight_key(const model::Query& query, const model::Read& read) {
  return std::to_string(read.min_index) + ' ' + sharing_key(query, read);
}

/// What a prepared query has found, whatever the order.
std::set<std::string> findings(const model::Answer& answer) {
  std::set<std::string> rows;
  for (const model::QueryExecutionPtr& found : std::get<model::QueryExecutions>(answer.value())) {
    for (const model::CheckServiceNode& row : found->nodes) {
      std::string text = row.node->datacenter + "/" + row.node->name + "/" + row.service->id + "/" +
                         std::to_string(std::max(row.node->index.modify, row.service->index.modify));
      for (const model::CheckPtr& check : row.checks) text += "/" + std::to_string(check->index.modify);
      rows.insert(std::move(text));
    }
  }
  return rows;
}

/// Whether two answers with the same index have the same rows. A change of permissions or a restore can
/// make them differ.
bool same_rows(const model::Query& query, const model::Answer& a, const model::Answer& b) {
  if (model::value_rows(a.value()) != model::value_rows(b.value())) return false;
  const QueryMethod* const method = method_of(query);
  if (method == nullptr) return true;
  std::string first, second;
  method->write_reply(first, {{}, a.shared}, {});
  method->write_reply(second, {{}, b.shared}, {});
  return first == second;
}

/// Who sees the answers of a question. Threads: `sink` is guarded by `mutex`, which is held while it is
/// called; the other members are the loop's.
struct Watcher {
  explicit Watcher(model::Sink& watcher) : sink(&watcher) {}

  std::recursive_mutex mutex;
  model::Sink* sink;  ///< null: the watch has ended
  model::FirstReads::Number first_read = 0;
  bool is_new = true;  ///< it has had no answer of that read or a later one
  bool knows_failure = false;
};
using WatcherPtr = std::shared_ptr<Watcher>;

/// One question that is watched by any number of sinks: a blocking query that is asked again with each
/// answer's index.
///
/// Threads: the loop's. Blocks: never.
class WatchedQuestion {
 public:
  WatchedQuestion(env::Env& env, Ask ask, const WatchPermissions& permissions, model::Query query,
                  model::Read read);
  ~WatchedQuestion();
  WatchedQuestion(const WatchedQuestion&) = delete;
  WatchedQuestion& operator=(const WatchedQuestion&) = delete;

  /// See model::FirstReads. Not inside of Backend::watch().
  void add(const WatcherPtr& watcher);
  /// Returns whether nobody watches any more.
  bool remove(const WatcherPtr& watcher);

 private:
  void ask();
  void ask_in(Duration delay);
  void restart();
  void on_answer(Result<model::Answer> answer);
  void show_failure(const WatcherPtr& watcher);
  template <class Tell>
  void tell(Tell tell);

  env::Env& env_;
  const Ask ask_;
  const model::Query query_;
  model::Read read_;
  std::stop_source stop_;
  std::vector<WatcherPtr> watchers_;
  std::optional<model::Answer> latest_;
  model::FirstReads first_reads_;
  std::uint64_t epoch_ = 1;
  std::uint64_t failures_ = 0;  ///< in a row
  Status failure_;              ///< of the last query
  std::chrono::system_clock::time_point answered_at_{};
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<model::WatchHandle> permissions_;
  env::DelayedTasks later_{env_};
  base::Lifetime lifetime_;
};

WatchedQuestion::WatchedQuestion(env::Env& env, Ask ask, const WatchPermissions& permissions,
                                 model::Query query, model::Read read)
    : env_(env),
      ask_(std::move(ask)),
      query_(std::move(query)),
      read_(std::move(read)),
      timer_(env.make_timer()) {
  read_.compares_rows = true;
  if (permissions) permissions_ = permissions(read_.call.token, [this] { restart(); });
  restart();
}

void WatchedQuestion::restart() {
  std::exchange(stop_, std::stop_source()).request_stop();
  read_.min_index = 0;
  read_.call.stop = stop_.get_token();
  ask_in(Duration::zero());
}

WatchedQuestion::~WatchedQuestion() { stop_.request_stop(); }

void WatchedQuestion::add(const WatcherPtr& watcher) {
  watchers_.push_back(watcher);
  const bool was_idle = first_reads_.is_idle();
  watcher->first_read = first_reads_.request();
  if (!failure_.ok()) return show_failure(watcher);
  if (was_idle) restart();
}

/// Shows a new watcher the last known result and the error.
void WatchedQuestion::show_failure(const WatcherPtr& watcher) {
  watcher->knows_failure = true;
  if (latest_) model::update_age(latest_->meta, env_.clock().wall() - answered_at_);
  const std::lock_guard lock(watcher->mutex);
  if (watcher->sink != nullptr && latest_) watcher->sink->on_answer(*latest_);
  const auto report = [this, watcher] {
    const std::lock_guard again(watcher->mutex);
    if (watcher->sink != nullptr && !failure_.ok()) watcher->sink->on_error(failure_);
  };
  if (!latest_ || !model::is_outdated(latest_->meta)) return report();
  // As for the first watcher: a stream sends no result once it has an error.
  later_.run_after(model::kMaxLag, report);
}

bool WatchedQuestion::remove(const WatcherPtr& watcher) {
  std::erase(watchers_, watcher);
  return watchers_.empty();
}

void WatchedQuestion::ask_in(Duration delay) {
  timer_->start(delay, [this] { ask(); });
}

void WatchedQuestion::ask() {
  first_reads_.begin();
  model::Read read = read_;
  if (first_reads_.is_running()) read.min_index = 0;
  if (latest_) read.wait = model::wait_after(latest_->meta, read.wait);
  ask_(query_, read, lifetime_.guard([this, stop = read_.call.stop](Result<model::Answer> answer) {
    if (!stop.stop_requested()) on_answer(std::move(answer));
  }));
}

void WatchedQuestion::on_answer(Result<model::Answer> answer) {
  const bool was_first_read = first_reads_.is_running();
  const model::FirstReads::Number read = first_reads_.finish();
  if (answer.ok() && latest_) {
    if (Status status = model::check_current(*answer, latest_->meta.index); !status.ok()) {
      latest_->meta.last_contact = answer->meta.last_contact;
      latest_->meta.known_leader = answer->meta.known_leader;
      answer = std::move(status);
    }
  }
  const bool was_denied = acl::is_denial(std::exchange(failure_, answer.status()));
  if (!answer.ok()) {
    const bool denied = acl::is_denial(failure_);
    if (denied) latest_.reset();
    if (latest_ && std::exchange(latest_->meta.live, false)) latest_->meta.as_of = answered_at_;
    const bool is_news = failures_ == 0 || denied != was_denied;
    read_.min_index = 0;  // the end of an outage is news, whatever has changed
    ask_in(base::kRetryBackoff.jittered(failures_++, env_.random()));
    return tell([&](const WatcherPtr& watcher) {
      if (watcher->is_new && !watcher->knows_failure) return show_failure(watcher);
      if (is_news) watcher->sink->on_error(answer.status());
    });
  }
  answered_at_ = model::confirmed_at(answer->meta, env_.clock().wall());
  const bool recovered = std::exchange(failures_, 0) > 0;
  const Index before = latest_ ? latest_->meta.index : 0;
  const bool polls = std::holds_alternative<model::ExecutePreparedQuery>(query_);
  if (polls) answer->meta.index = before + (latest_ && findings(*latest_) == findings(*answer) ? 0 : 1);
  const Index index = answer->meta.index = std::max<Index>(answer->meta.index, 1);
  if (!polls) read_.min_index = index;
  const bool fell = index < before;
  if (fell) ++epoch_;  // the state was replaced
  const bool is_new = !latest_ || index != before || recovered ||
                      model::is_outdated(latest_->meta) != model::is_outdated(answer->meta) ||
                      (!polls && !same_rows(query_, *latest_, *answer));
  Duration delay = polls ? std::max(read_.pace, kPolling) : read_.pace;
  if (is_new) {
    answer->meta.epoch = epoch_;
    if (latest_) latest_->shared->supersede();
    latest_ = *std::move(answer);
  } else if (was_first_read) {
    latest_->meta.last_contact = answer->meta.last_contact;
    latest_->meta.known_leader = answer->meta.known_leader;
  } else {
    delay = std::max(delay, kNothingNew);
  }
  ask_in(first_reads_.is_due() ? Duration::zero() : delay);
  tell([shown = *latest_, read, is_new](const WatcherPtr& watcher) {
    if (watcher->first_read > read) return;
    if (std::exchange(watcher->is_new, false) || is_new) watcher->sink->on_answer(shown);
  });
}

template <class Tell>
void WatchedQuestion::tell(Tell tell) {
  const auto life = lifetime_.token();
  const std::vector<WatcherPtr> watchers = watchers_;
  for (const WatcherPtr& watcher : watchers) {
    if (life.expired()) return;
    const std::lock_guard lock(watcher->mutex);
    if (watcher->sink != nullptr) tell(watcher);
  }
}

}  // namespace

std::string sharing_key(const model::Query& query, const model::Read& read) {
  const Call& call = read.call;
  return std::to_string(call.datacenter.size()) + ':' + call.datacenter + std::to_string(call.token.size()) +
         ':' + call.token + std::to_string(static_cast<int>(read.consistency)) + canonical(query, read);
}

struct SharedWatches::Questions {
  env::Env& env;
  const Ask ask;
  const WatchPermissions permissions;
  std::map<std::string, std::unique_ptr<WatchedQuestion>> by_key{};
};

/// A sink at a question.
class SharedWatches::Handle final : public model::WatchHandle {
 public:
  Handle(const std::shared_ptr<Questions>& questions, model::Query query, model::Read read, model::Sink& sink)
      : env_(questions->env),
        questions_(questions),
        key_(sharing_key(query, read)),
        watcher_(std::make_shared<Watcher>(sink)) {
    env_.post([weak = questions_, key = key_, query = std::move(query), read = std::move(read),
               watcher = watcher_] {
      const auto all = weak.lock();
      if (!all) return;
      auto& question = all->by_key[key];
      if (!question)
        question = std::make_unique<WatchedQuestion>(all->env, all->ask, all->permissions, query, read);
      question->add(watcher);
    });
  }
  ~Handle() override {
    {
      // Waits for a running call, unless that is what ends the watch.
      const std::lock_guard lock(watcher_->mutex);
      watcher_->sink = nullptr;
    }
    env_.post([weak = std::move(questions_), key = std::move(key_), watcher = std::move(watcher_)] {
      const auto all = weak.lock();
      if (!all) return;
      const auto found = all->by_key.find(key);
      if (found != all->by_key.end() && found->second->remove(watcher)) all->by_key.erase(found);
    });
  }

 private:
  env::Env& env_;
  std::weak_ptr<Questions> questions_;
  std::string key_;
  WatcherPtr watcher_;
};

SharedWatches::SharedWatches(env::Env& env, Ask ask, WatchPermissions permissions)
    : questions_(std::make_shared<Questions>(Questions{env, std::move(ask), std::move(permissions)})) {}

std::unique_ptr<model::WatchHandle> SharedWatches::watch(model::Query query, model::Read read,
                                                         model::Sink& sink) {
  return std::make_unique<Handle>(questions_, std::move(query), std::move(read), sink);
}

void SharedWaits::wait(const model::Query& query, const model::Read& read,
                       Async<model::Answer>::Callback done) {
  const std::uint64_t number = ++last_number_;
  Waiter& waiter = waiters_[number];
  waiter.due = env_.clock().monotonic() + read.wait;
  waiter.done = std::move(done);
  waiter.stop.emplace(read.call.stop, [this, number, life = lifetime_.token()] {
    env_.post([this, number, life] {
      if (!life.expired()) give_up(number);
    });
  });
  board(number, flight_key(query, read), query, read);
}

void SharedWaits::board(std::uint64_t number, const std::string& key, const model::Query& query,
                        const model::Read& read) {
  detect_pause();
  if (!ticked_at_) tick_later();
  Waiter& waiter = waiters_.at(number);
  std::shared_ptr<Flight>& open = open_[key];
  const bool begins = !open || open->due > waiter.due || (read.compares_rows && !open->read.compares_rows);
  if (begins) open = std::make_shared<Flight>(Flight{key, query, read, waiter.due});
  const std::shared_ptr<Flight> flight = waiter.flight = open;
  flight->waiters.insert(number);
  flight->lingering.reset();
  if (!begins) return;
  flight->pauses = pauses_;
  flight->read.wait = std::max(flight->due - env_.clock().monotonic(), Duration(1));
  flight->read.call.stop = flight->stop.get_token();
  ask_(flight->query, flight->read,
       [this, flight](const Result<model::Answer>& answer, bool goes_on) { land(flight, answer, goes_on); });
}

void SharedWaits::land(const std::shared_ptr<Flight>& flight, const Result<model::Answer>& answer,
                       bool goes_on) {
  close(*flight);
  flight->lingering.reset();
  const Duration now = env_.clock().monotonic();
  const bool nothing_new = answer.ok() && answer->meta.index == flight->read.min_index && now >= flight->due;
  std::vector<Async<model::Answer>::Callback> answered;
  for (const std::uint64_t number : std::exchange(flight->waiters, {})) {
    if (nothing_new && waiters_.at(number).due > now) {
      board(number, flight->key, flight->query, flight->read);
    } else {
      answered.push_back(std::move(waiters_.extract(number).mapped().done));
    }
  }
  if (goes_on && answer.ok() && !answered.empty() && flight->pauses == pauses_) {
    go_on(flight, answer->meta.index);
  } else if (goes_on) {
    abandon(*flight);
  }
  for (auto& done : answered) done(answer);  // may end all of this
}

void SharedWaits::go_on(const std::shared_ptr<Flight>& flight, Index index) {
  flight->read.min_index = index;
  flight->key = flight_key(flight->query, flight->read);
  flight->due = env_.clock().monotonic() + flight->read.wait - kHeadStart;
  if (!open_.try_emplace(flight->key, flight).second) return abandon(*flight);
  flight->lingering = env_.make_timer();
  flight->lingering->start(kLinger, [this, &unwanted = *flight] { abandon(unwanted); });
}

/// After the process was paused, old replies may wait in the socket. New callers must not share them.
void SharedWaits::detect_pause() {
  const Duration now = env_.clock().monotonic();
  if (!ticked_at_ || now - *ticked_at_ < 2 * kPauseTick) return;
  ticked_at_ = now;
  ++pauses_;
  open_.clear();
}

void SharedWaits::tick_later() {
  ticked_at_ = env_.clock().monotonic();
  ticker_->start(kPauseTick, [this] {
    detect_pause();
    open_.empty() && waiters_.empty() ? ticked_at_.reset() : tick_later();
  });
}

void SharedWaits::give_up(std::uint64_t number) {
  auto waiter = waiters_.extract(number);
  if (waiter.empty()) return;
  Flight& flight = *waiter.mapped().flight;
  flight.waiters.erase(number);
  if (flight.waiters.empty()) abandon(flight);
  waiter.mapped().done(base::call_cancelled());
}

void SharedWaits::abandon(Flight& flight) {
  close(flight);
  flight.stop.request_stop();
}

void SharedWaits::close(const Flight& flight) {
  const auto open = open_.find(flight.key);
  if (open != open_.end() && open->second.get() == &flight) open_.erase(open);
}

}  // namespace discovery::rpc
