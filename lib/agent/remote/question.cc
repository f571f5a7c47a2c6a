#include "lib/agent/remote/question.h"

#include <algorithm>
#include <functional>
#include <mutex>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/staleness.h"

namespace discovery::remote {
namespace {

/// Those who wait for an agent to come back do not come all at once.
constexpr Duration kSpread = std::chrono::milliseconds(50);

/// What tells an answer from the one before. Prepared queries find the same in another order each time: that
/// is no news.
std::size_t digest_of(const std::string& body, const model::Value& value) {
  const std::hash<std::string_view> hash;
  const auto* executions = std::get_if<model::QueryExecutions>(&value);
  if (executions == nullptr) return hash(body);
  std::size_t sum = executions->size();
  for (const model::QueryExecutionPtr& found : *executions) {
    for (const model::CheckServiceNode& node : found->nodes) sum += hash(codec::to_json(node));
  }
  return sum;
}

}  // namespace

void Question::World::forget_if_denied(const Status& failure, const std::string& name,
                                       const std::string& token) const {
  if (files == nullptr || !acl::is_denial(failure)) return;
  const bool has_others = token.empty() || token == link.options().token || files->has_token(token);
  if (failure.code() == Code::kUnauthenticated && has_others) return files->clear();
  files->remove(name);
}

Question::Question(World world, std::string name, model::Query query, model::Read read)
    : world_(world),
      name_(std::move(name)),
      query_(std::make_shared<const model::Query>(std::move(query))),
      read_(std::move(read)),
      timer_(env().make_timer()),
      grace_(env().make_timer()) {}

Question::~Question() { world_.link.forget(*this); }

void Question::start() {
  world_.link.observe(*this);
  if (!world_.link.up()) {
    phase_ = Phase::kAwaitingLink;
    return trouble(world_.link.why_down());
  }
  grace_->start(limits().grace, [this] { show_kept(); });
  ask();
}

void Question::add(const WatchingPtr& watching) {
  watchers_.push_back(watching);
  const bool was_idle = first_reads_.is_idle();
  watching->first_read = first_reads_.request();
  if (watchers_.size() == 1) return start();
  if (was_idle && trouble_.ok() && phase_ != Phase::kDecoding && phase_ != Phase::kAwaitingLink) return ask();

  const std::lock_guard lock(watching->mutex);
  if (watching->sink != nullptr && latest_ && !latest_->meta.live) watching->sink->on_answer(last_known());
  if (watching->sink != nullptr && !trouble_.ok() && !trouble_deferred_) watching->sink->on_error(trouble_);
}

model::Answer Question::last_known() const {
  model::Answer last = *latest_;
  last.meta.live = false;
  last.meta.as_of = heard_at_;
  model::update_age(last.meta, env().clock().wall() - heard_at_);
  return last;
}

bool Question::remove(const WatchingPtr& watching) {
  std::erase(watchers_, watching);
  return watchers_.empty();
}

/// Open watches get no changes until the read ends, so a slow one is an outage.
void Question::await_first_read() {
  grace_->start(limits().grace, [this] {
    if (!latest_ || !latest_->meta.live) return;
    grace_->start(model::kMaxLag - std::min(limits().grace, model::kMaxLag), [this] {
      if (trouble_.ok()) trouble({Code::kUnavailable, "the agent has not confirmed the result in time"});
    });
    tell([last = last_known()](Watching& watching) {
      if (watching.is_new) watching.sink->on_answer(last);
    });
  });
}

void Question::ask() {
  timer_->cancel();
  if (ticket_ && wait_index_ > 0)
    parked_ = {std::move(ticket_), request_, wait_index_, digest_, asked_at_, wait_};
  ticket_.reset();
  if (first_reads_.is_due() && latest_ && latest_->meta.live) await_first_read();
  first_reads_.begin();
  if (first_reads_.is_running()) wait_index_ = 0;
  model::Read read = read_;
  const std::string& datacenter =
      read.call.datacenter.empty() ? world_.link.options().datacenter : read.call.datacenter;
  Result<http1::ClientRequest> message = spell(*query_, read, datacenter);
  if (!message.ok()) return fail(message.status());
  const bool is_declined = declined_at_ && now() - *declined_at_ < WatchStream::kRetryInterval;
  if (!is_declined && world_.stream.accepts(*query_, message->target))
    return subscribe(std::move(message->target));

  subscription_.reset();
  phase_ = Phase::kAsking;
  const bool waits = wait_index_ > 0;
  is_resumed_ = waits && resume_parked();
  if (is_resumed_) return;
  wait_ = !waits ? Duration::zero() : world_.link.connections().crowded() ? Limits::kTurn : limits().wait;
  if (waits && latest_) wait_ = model::wait_after(latest_->meta, wait_);
  read.min_index = wait_index_;
  read.wait = wait_;
  if (waits) message = spell(*query_, read, datacenter);
  asked_at_ = now();
  // One that waits is not repeated by itself: another agent's indexes are others.
  Request request{.message = *std::move(message),
                  .repeatable = !waits,
                  .waits = waits,
                  .timeout = limits().call_timeout,
                  .traffic = Traffic::kWatch};
  if (waits) request.timeout = patience(wait_);
  request_ = ++requests_;
  ticket_ = world_.link.send(std::move(request), read_.call.token, [this, number = request_](Ending ending) {
    // The next blocking query returns what a parked one has missed.
    number == request_ ? on_ending(std::move(ending)) : parked_.reset();
  });
}

bool Question::resume_parked() {
  std::optional<Parked> parked = std::exchange(parked_, std::nullopt);
  // An index can rise without a change that would end the query.
  if (!parked || parked->wait_index > wait_index_ || parked->digest != digest_) return false;
  ticket_ = std::move(parked->ticket);
  request_ = parked->request;
  asked_at_ = parked->asked_at;
  wait_ = parked->wait;
  return true;
}

void Question::subscribe(std::string target) {
  phase_ = Phase::kStreaming;
  parked_.reset();
  wait_index_ = 0;
  if (!subscription_) {
    const std::size_t max_json = world_.files == nullptr ? 0 : limits().max_cached_bytes;
    subscription_ =
        std::make_unique<Subscription>(world_.stream, world_.decoding,
                                       Subscription::Spec{query_, std::move(target), read_.call.token,
                                                          max_json, latest_ && latest_->meta.live},
                                       static_cast<Subscription::Observer&>(*this));
  }
  subscription_->start();
}

void Question::on_update(Subscription::Update update) {
  // An agent that has no record of this watch starts it like a new one.
  if (const Status outdated = model::check_current(model::Answer{update.meta, update.result}, shown_index());
      !outdated.ok()) {
    digest_.reset();  // further edits apply to this result
    return trouble(outdated);
  }
  const std::optional<std::size_t> digest =
      update.whole ? std::optional(digest_of(*update.json, update.result->value())) : std::nullopt;
  const Step step = accept({update.meta, true}, digest, update.edited, update.first && update.whole);
  save({model::confirmed_at(update.meta, env().clock().wall()), update.meta.index, 200,
        std::move(update.json), update.meta.filtered_by_acls});
  if (latest_ && latest_->shared != update.result) latest_->shared->supersede();
  latest_ = {step.meta, std::move(update.result)};
  if (first_reads_.is_due()) ask();
  show(step);
}

void Question::on_failure(const Status& why, bool ended) {
  if (!ended) return trouble(why);
  // Each attempt would send the overlong result again, ahead of other watches' changes.
  if (why.code() == Code::kResourceExhausted) declined_at_ = now();
  subscription_.reset();
  fail(why);
}

void Question::on_lost(const Status& why) {
  lost_ = why;
  phase_ = Phase::kAwaitingLink;
  ++losses_;
}

void Question::on_declined() {
  declined_at_ = now();
  ask();
}

void Question::pause(Duration delay) {
  phase_ = Phase::kPausing;
  timer_->start(delay, [this] { ask(); });
}

void Question::on_ending(Ending ending) {
  ticket_.reset();
  if (ending.interrupted) return ask();
  if (!ending.response.ok()) {
    // After that the agent may be another: what it has is asked for, not what is new.
    parked_.reset();
    wait_index_ = 0;
    lost_ = ending.response.status();
    const bool about_the_agent =
        lost_.code() == Code::kUnavailable || lost_.code() == Code::kDeadlineExceeded;
    if (!about_the_agent) return fail(lost_);
    phase_ = Phase::kAwaitingLink;
    ++losses_;
    return;
  }
  http1::ClientResponse& response = *ending.response;
  AnswerHead head = read_head(response);
  head.has_index = head.has_index && can_wait(*query_);
  const bool is_answer = response.status == 404 && may_be_missing(*query_);
  if (const Status failure = failure_of(response, false); !failure.ok() && !is_answer) return fail(failure);
  if (is_resumed_ && head.meta.index < shown_index()) {
    wait_index_ = 0;  // a new read tells a delayed answer from a restore
    return ask();
  }
  if (const Status outdated = model::check_current(head.meta, shown_index()); !outdated.ok())
    return fail(outdated);
  phase_ = Phase::kDecoding;
  KeptAnswer raw{model::confirmed_at(head.meta, env().clock().wall()), head.meta.index, response.status,
                 std::make_shared<const std::string>(std::move(response.body)), head.meta.filtered_by_acls};
  const auto body = raw.body;
  const int status = raw.status;
  world_.decoding.decode(query_, status, body,
                         lifetime_.guard([this, head, raw = std::move(raw)](auto decoded) mutable {
                           on_decoded(head, std::move(raw), std::move(decoded));
                         }));
}

Question::Step Question::accept(const AnswerHead& head, std::optional<std::size_t> digest, bool changed,
                                bool is_fresh) {
  grace_->cancel();
  failures_ = 0;
  causes_.note_success();
  losses_ = 0;
  const bool recovers = !std::exchange(trouble_, {}).ok();
  const Index before = shown_index();
  // With the same index, the rows differ if the caller's permissions have changed.
  const bool differs = !latest_ || (digest ? digest != digest_ : changed);
  const bool known_to_differ = differs && (!latest_ || digest_);
  if (differs) digest_ = digest;

  Step step{head.meta, false, false, false, first_reads_.finish()};
  if (!head.has_index) {
    step.meta.index = !differs && before > 0 ? before : before + 1;
  } else if (step.meta.index < before || (step.meta.index == before && known_to_differ && is_fresh)) {
    step.fell = true;  // it is from another agent, or from one that has lost its state
    ++epoch_;
  }
  step.meta.epoch = epoch_;
  step.moved = differs || step.fell || step.meta.index > before;
  step.is_due = step.moved || recovers || !latest_->meta.live ||
                model::is_outdated(step.meta) != model::is_outdated(latest_->meta) ||
                step.meta.filtered_by_acls != latest_->meta.filtered_by_acls;
  return step;
}

/// Without a body, the result is too large to save.
void Question::save(KeptAnswer raw) {
  heard_at_ = raw.at;
  if (world_.files == nullptr) return;
  world_.files->note_token(read_.call.token);
  raw.body ? world_.files->keep(name_, std::move(raw)) : world_.files->remove(name_);
}

void Question::on_decoded(const AnswerHead& head, KeptAnswer raw,
                          Result<std::shared_ptr<const model::SharedAnswer>> decoded) {
  if (!decoded.ok()) return fail(decoded.status());
  const bool was_first_read = first_reads_.is_running();
  const Step step = accept(head, digest_of(*raw.body, (*decoded)->value()), false, wait_ == Duration::zero());
  save(std::move(raw));
  if (step.moved && latest_) latest_->shared->supersede();
  latest_ = {step.meta, step.is_due ? *std::move(decoded) : latest_->shared};
  // Asked first: who is shown the answer may take its time.
  if (first_reads_.is_due()) {
    ask();
  } else if (head.has_index) {
    wait_index_ = step.fell ? 0 : step.meta.index;
    go_on(step.fell, step.moved || was_first_read);
  } else {
    pause(limits().poll + env().random().below(limits().poll / 8 + Duration(1)));
  }
  show(step);
}

/// Asks on: at once after news or a wait, else the later the more often it told nothing new.
void Question::go_on(bool fell, bool progress) {
  const bool waited = wait_ > Duration::zero() && now() - asked_at_ >= wait_ / 2;
  if (fell) fell_at_ = now();
  if ((progress && !fell) || waited) {
    // Where indexes rise and fall in turn, two agents answer; rising again is nothing new then.
    if (now() - fell_at_ > 2 * limits().max_retry) stalls_ = 0;
    return ask();
  }
  // At a restore, Consul ends a query early with the rows and the index of the replaced state.
  if (wait_ > Duration::zero()) wait_index_ = 0;
  pause(world_.link.retry_delay(stalls_++));
}

/// The agent has answered that it cannot, or nonsense.
void Question::fail(const Status& why) {
  wait_index_ = 0;
  if (why.code() == Code::kUnauthenticated ||
      (why.code() == Code::kUnavailable && world_.stream.note_outage()))
    declined_at_.reset();
  pause(world_.link.retry_delay(failures_++));
  world_.forget_if_denied(why, name_, read_.call.token);
  trouble(why);
  if (acl::is_denial(why)) latest_.reset();
}

void Question::on_up() {
  if (phase_ != Phase::kAwaitingLink) return;
  if (losses_ < 2) return pause(env().random().below(kSpread));
  pause(world_.link.retry_delay(losses_));  // it answers others, but not this
  trouble(lost_);
}

void Question::on_down(const Status& why) {
  if (phase_ == Phase::kPausing) {  // it would only fail
    timer_->cancel();
    phase_ = Phase::kAwaitingLink;
  }
  wait_index_ = 0;
  parked_.reset();
  declined_at_.reset();
  trouble(why);
}

void Question::trouble(const Status& cause) {
  const bool unreachable = base::is_outage(cause);
  const Status why =
      unreachable ? base::failure(Code::kUnavailable, base::reason_of(cause), cause.message()) : cause;
  // The stream and a blocking query report one limit in different words.
  const bool news =
      (causes_.note_failure(why) && why.code() != Code::kResourceExhausted) || trouble_.code() != why.code();
  trouble_ = why;
  if (unreachable) show_kept();
  // A caller that waits for the first view must get the saved one, not this error.
  trouble_deferred_ = unreachable && loading_kept_ && !latest_;
  if (latest_ && latest_->meta.live) show_last_known(last_known());
  // After the stale view, because a view replaces an error that its watch has not delivered yet.
  if (news && !trouble_deferred_) tell([&](Watching& watching) { watching.sink->on_error(why); });
}

void Question::finish_loading() {
  loading_kept_ = false;
  if (std::exchange(trouble_deferred_, false) && !trouble_.ok())
    tell([why = trouble_](Watching& watching) { watching.sink->on_error(why); });
}

void Question::show_kept() {
  if (latest_ || world_.files == nullptr || std::exchange(kept_asked_for_, true)) return;
  loading_kept_ = true;
  world_.files->load(name_, lifetime_.guard([this](Result<KeptAnswer> loaded) {
    if (!loaded.ok()) return finish_loading();
    const auto body = loaded->body;
    const int status = loaded->status;
    auto publish = [this, kept = *std::move(loaded)](auto decoded) {
      if (latest_ || !decoded.ok()) return finish_loading();
      Meta meta{.index = kept.index,
                .epoch = epoch_,
                .live = false,
                .as_of = kept.at,
                .filtered_by_acls = kept.filtered_by_acls};
      heard_at_ = kept.at;
      digest_ = digest_of(*kept.body, (*decoded)->value());
      show_last_known({meta, *std::move(decoded)});
      finish_loading();
    };
    world_.decoding.decode(query_, status, body, lifetime_.guard(std::move(publish)));
  }));
}

void Question::show(const Step& step) {
  if (!latest_ || !latest_->meta.live) return;  // the next query has already failed
  tell([&step, shown = *latest_](Watching& watching) {
    if (watching.first_read > step.read) return;
    if (std::exchange(watching.is_new, false) || step.is_due) watching.sink->on_answer(shown);
  });
}

void Question::show_last_known(model::Answer answer) {
  latest_ = answer;
  tell([&, denied = acl::is_denial(trouble_)](Watching& watching) {
    if (!denied || !watching.is_new) watching.sink->on_answer(answer);
  });
}

template <class Tell>
void Question::tell(Tell tell) {
  const std::vector<WatchingPtr> told = watchers_;
  for (const WatchingPtr& watching : told) {
    const std::lock_guard lock(watching->mutex);
    if (watching->sink != nullptr) tell(*watching);
  }
}

}  // namespace discovery::remote
