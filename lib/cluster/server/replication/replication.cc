#include "lib/cluster/server/replication/replication.h"

#include <algorithm>
#include <utility>

namespace discovery::server {
namespace {

constexpr Duration kRoundPace = std::chrono::milliseconds(200);
constexpr Duration kRoundRetry = std::chrono::seconds(2);
/// The longest wait for a change, after a complete round and after an incomplete one.
constexpr Duration kRoundWait = std::chrono::minutes(1);
constexpr Duration kIncompleteWait = std::chrono::seconds(10);

}  // namespace

Replication::Replication(env::Env& env, const state::Store& state, Source source, Propose propose,
                         std::unique_ptr<Replica> replica, std::vector<Table> tables)
    : env_(env),
      state_(state),
      source_(std::move(source)),
      propose_(std::move(propose)),
      replica_(std::move(replica)),
      progress_{std::move(tables)},
      behind_since_(env.clock().monotonic()),
      timer_(env.make_timer()) {
  begin_in({});
}

Duration Replication::lag() const {
  return idle_ && !progress_.failing ? Duration::zero() : env_.clock().monotonic() - behind_since_;
}

void Replication::wake() {
  woken_ = true;
  if (idle_) begin_in(kRoundPace);
}

void Replication::begin_in(Duration pause) {
  if (std::exchange(idle_, false) && !progress_.failing) behind_since_ = env_.clock().monotonic();
  std::exchange(round_, {}).request_stop();
  timer_->start(pause, [this] {
    woken_ = false;
    followed_.clear();
    replica_->compare(*this);
  });
}

Call Replication::call() const {
  return {
      .token = source_.options.replication_token, .datacenter = source_.primary, .stop = round_.get_token()};
}

void Replication::probe(model::Query query, UniqueFunction<void(const Result<model::Answer>&)> next,
                        model::Read read) {
  read.call = call();
  source_.everywhere.query(std::move(query), std::move(read))
      .then(
          [round = round_.get_token(), next = std::move(next)](const Result<model::Answer>& answer) mutable {
            if (!round.stop_requested()) next(answer);
          });
}

void Replication::ask(model::Query query, OnAnswer next) {
  model::Read read;
  read.consistency = Consistency::kConsistent;
  auto answered = [this, next = std::move(next)](const Result<model::Answer>& answer) mutable {
    answer.ok() ? next(*answer) : fail(answer.status().message());
  };
  probe(std::move(query), std::move(answered), std::move(read));
}

void Replication::follow(const model::Query& query, OnAnswer next) {
  followed_.push_back({query});
  ask(query, [this, next = std::move(next)](const model::Answer& answer) mutable {
    followed_.back().index = answer.meta.index;
    next(answer);
  });
}

void Replication::send(model::Command command, UniqueFunction<void(const model::Outcome&)> next) {
  source_.everywhere.apply(std::move(command), call())
      .then([this, round = round_.get_token(),
             next = std::move(next)](const Result<model::Outcome>& outcome) mutable {
        if (round.stop_requested()) return;
        outcome.ok() ? next(*outcome) : fail(outcome.status().message());
      });
}

void Replication::run(UniqueFunction<Status()> work, UniqueFunction<void()> next) {
  if (!workers_) workers_ = env_.make_waiting_workers(1);
  auto status = std::make_shared<Status>();
  const Status begun = workers_->run(
      [status, work = std::move(work)]() mutable { *status = work(); },
      [this, status, next = std::move(next)]() mutable { status->ok() ? next() : fail(status->message()); });
  if (!begun.ok()) fail(begun.message());
}

void Replication::apply(Plan plan) {
  plan_ = std::move(plan);
  refusals_ = 0;
  write();
}

void Replication::write() {
  if (plan_.commands.empty()) return finish();
  propose_(plan_.commands.front()).then([this](const Result<model::Outcome>& outcome) {
    if (outcome.ok() && outcome->result) {
      refusals_ = 0;
    } else if (outcome.ok()) {
      return begin_in(kRoundPace);  // lost a check-and-set against a local write
    } else if (plan_.name_refused == nullptr) {
      return fail(outcome.status().message());
    } else if (++refusals_ == plan_.commands.size()) {
      plan_.incomplete += (plan_.incomplete.empty() ? "" : "; ") +
                          plan_.name_refused(plan_.commands.front()) + ": " + outcome.status().message();
      return finish();
    } else {
      plan_.commands.push_back(plan_.commands.front());
    }
    plan_.commands.pop_front();
    timer_->start({}, [this] { write(); });
  });
}

void Replication::finish() {
  if (plan_.incomplete.empty()) {
    progress_.failing = false;
    task_.report({});
    progress_.last_success = env_.clock().wall().time_since_epoch();
    behind_since_ = env_.clock().monotonic();
    for (std::size_t at = 0; at < followed_.size(); ++at)
      progress_.tables[at].replicated = followed_[at].index;
  } else {
    note_error(plan_.incomplete);
  }
  idle_ = true;
  if (woken_) return begin_in(kRoundPace);
  for (const Followed& table : followed_) {
    if (!idle_) break;  // a query has failed at once
    model::Read read;
    read.min_index = std::max<Index>(table.index, 1);
    read.wait = progress_.failing ? kIncompleteWait : kRoundWait;
    const auto changed = [this](const Result<model::Answer>& answer) {
      answer.ok() ? begin_in(kRoundPace) : fail(answer.status().message());
    };
    probe(table.query, changed, std::move(read));
  }
}

void Replication::note_error(const std::string& why) {
  if (!std::exchange(progress_.failing, true) || why != progress_.last_error_message) {
    std::string names;
    for (const Table& table : progress_.tables) names.append(names.empty() ? "" : ", ").append(table.name);
    task_.report({Code::kUnavailable, names + ": " + why});
    env_.log().write(Level::kWarn, "leader",
                     "replication of " + names + " from " + source_.primary + " failed: " + why);
  }
  progress_.last_error = env_.clock().wall().time_since_epoch();
  progress_.last_error_message = why;
}

void Replication::fail(const std::string& why) {
  note_error(why);
  begin_in(kRoundRetry);
}

}  // namespace discovery::server
