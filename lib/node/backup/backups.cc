#include "lib/node/backup/backups.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/reason.h"
#include "lib/model/errors.h"
#include "lib/model/staleness.h"
#include "lib/node/backup/backup_inventory.h"

namespace discovery::node {
namespace {

/// Keeps the names of consecutive backups apart.
constexpr Duration kShortestBackupPause = std::chrono::seconds(1);

}  // namespace

Backups::Backups(env::Env& env, metrics::Registry& metrics, const agent::Config& config, BackupSource source)
    : env_(env),
      metrics_(metrics),
      source_(std::move(source)),
      interval_(config.snapshot_interval),
      names_(config.datacenter, config.node_name),
      server_(config.server),
      data_dir_(config.dev_mode ? "" : config.data_dir),
      inventory_(config.snapshot_dir.empty() && config.snapshot_s3.bucket.empty()
                     ? nullptr
                     : std::make_unique<BackupInventory>(env, config, names_, source_)) {}

Backups::~Backups() { lifetime_.end(); }

Status Backups::start() {
  if (!inventory_) return {};
  if (Status status = inventory_->open(epoch_); !status.ok()) return status;
  last_success_gauge_ = metrics_.declare(metrics::Kind::kGauge, "snapshot.last_success");
  failure_counter_ = metrics_.declare(metrics::Kind::kCounter, "snapshot.failures");
  metrics_.set(metrics_.declare(metrics::Kind::kGauge, "snapshot.interval"),
               std::chrono::duration<double>(interval_).count());
  timer_ = env_.make_timer();
  source_.restores().then(lifetime_.guard([this](const Result<std::uint64_t>& count) {
    if (count.ok()) restores_ = *count;
  }));
  unsaved_since_ = env_.clock().monotonic();
  const bool before_epoch = unix_now() < epoch_;
  timer_->start(before_epoch ? kShortestBackupPause : Duration::zero(), [this] { attempt(); });
  return {};
}

Status Backups::load_epoch() {
  constexpr std::size_t kMaxDigits = 32;
  if (!server_) return {};
  const std::string path = data_dir_ + "/backup-epoch";
  const auto has_state = [this] {
    const auto raft_files = env_.files().list(data_dir_ + "/raft");
    return raft_files.ok() && !raft_files->empty();
  };
  if (data_dir_.empty() || !has_state()) {
    epoch_ = unix_now() + 1;  // a predecessor may have saved an archive in this second
    return data_dir_.empty() ? Status() : env_.files().replace(path, std::to_string(epoch_));
  }
  if (!inventory_) return {};
  const Result<std::string> stored = env_.files().read(path, kMaxDigits);
  if (stored.status().code() == Code::kNotFound) return {};
  const Result<std::uint64_t> epoch = stored.ok() ? base::parse_go_uint(*stored) : stored.status();
  epoch_ = epoch.ok() ? *epoch : unix_now() + 1;
  if (epoch.ok()) return {};
  const Status rewritten = env_.files().replace(path, std::to_string(epoch_));
  env_.log().write(Level::kWarn, "agent",
                   "keeping all earlier backups: " + path + ": " + epoch.status().message() +
                       (rewritten.ok() ? "" : "; cannot rewrite it: " + rewritten.message()));
  return {};
}

Status Backups::health() const {
  if (!timer_) return {};
  const Duration grace = last_error_.ok() ? kGrace : Duration::zero();
  const std::chrono::seconds success(last_success_);
  const Duration late = unsaved_since_ ? env_.clock().monotonic() - *unsaved_since_
                                       : env_.clock().wall().time_since_epoch() - success - 2 * interval_;
  if (late < grace) return {};
  return {Code::kUnavailable, std::string(inventory_->store().setting()) + "; last success: " +
                                  (last_success_ == 0 ? "none known" : base::format_timestamp(success)) +
                                  "; last error: " + (last_error_.ok() ? "none" : last_error_.message())};
}

/// Listing comes first, so that no archive is made for storage that is down.
void Backups::attempt() {
  inventory_->list([this](const Status& listed) {
    if (!listed.ok()) return fail(listed);
    if (unconfirmed_ && inventory_->is_listed(name_)) return confirm();
    if (std::exchange(resumed_, true)) return save(/*stale=*/false);
    inventory_->find_intact(unix_now(), [this](const std::optional<BackupName>& intact) {
      if (intact && !inventory_->may_precede_restore()) return resume_from(*intact);
      set_last_success(intact ? intact->unix_seconds : 0);
      intact ? start_over(/*protect=*/true) : save(/*stale=*/false);
    });
  });
}

/// While reads fail, one archive is added per interval and not one per retry.
void Backups::confirm() {
  inventory_->recheck(name_, [this](const Status& verified) {
    if (verified.ok()) return resume_from(name_);
    const bool due = env_.clock().monotonic() - attempt_started_ >= interval_;
    is_inconclusive(verified) && !due ? fail(verified) : save(/*stale=*/false);
  });
}

void Backups::resume_from(const BackupName& verified) {
  const Duration age = env_.clock().wall().time_since_epoch() - std::chrono::seconds(verified.unix_seconds);
  attempt_started_ = env_.clock().monotonic() - std::clamp(age, Duration::zero(), interval_);
  succeed(verified, verified.unix_seconds);
}

void Backups::save(bool stale) {
  attempt_started_ = env_.clock().monotonic();
  unconfirmed_ = false;
  source_.save_state(stale).then(lifetime_.guard([this, stale](Result<model::SavedState> saved) {
    // A follower of a Consul leader cannot confirm its state. In contact with that leader it is recent
    // enough.
    if (saved.status().code() == Code::kNotLeader && !stale) return save(/*stale=*/true);
    if (saved.status().code() == Code::kNotLeader ||
        base::reason_of(saved.status()) == base::Reason::kNoLeader)
      return wait_for_leader(saved.status(), kLeaderPoll);
    if (!saved.ok()) return fail(saved.status());
    if (stale && (!saved->known_leader || saved->last_contact > model::kMaxLag)) {
      // The archive was made in vain, which only a small state can afford often.
      const bool small = !saved->more && saved->archive.size() <= model::SavedState::kPieceBytes;
      return wait_for_leader(model::no_leader(), small ? kLeaderPoll : std::min(interval_, kMaxRetry));
    }
    leader_deadline_.reset();
    saved_ = *std::move(saved);
    store_unless_unchanged();
  }));
}

void Backups::wait_for_leader(const Status& why, Duration delay) {
  const Duration now = env_.clock().monotonic();
  if (!leader_deadline_) leader_deadline_ = now + kLeaderPatience;
  if (now >= *leader_deadline_) {
    report(why);
    leader_deadline_ = now + kMaxRetry;
  }
  timer_->start(delay, [this] { save(/*stale=*/false); });
}

void Backups::store_unless_unchanged() {
  if (!previous_name_ || saved_.index != previous_index_) return store();
  inventory_->verify(*previous_name_, [this, name = *previous_name_](const Status& verified) {
    verified.ok() ? succeed(name, unix_now()) : store();
  });
}

/// The listing protects other clusters' archives in storage that ignores conditional writes.
void Backups::store() {
  name_ = names_.at(unix_now());
  inventory_->list([this](const Status& listed) {
    if (!listed.ok()) return fail(listed);
    inventory_->is_listed(name_) ? retry_with_next_name({Code::kConflict, name_.text + " exists"})
                                 : append(0);
  });
}

/// In slices, because a server without disk space returns the whole archive as one piece.
void Backups::append(std::size_t offset) {
  const std::string_view slice =
      std::string_view(saved_.archive).substr(offset, model::SavedState::kPieceBytes);
  const std::size_t end = offset + slice.size();
  const bool last = end == saved_.archive.size() && !saved_.more;
  inventory_->append(name_, slice, last, [this, end, last](const Status& appended) {
    if (!appended.ok()) return abandon(appended);
    if (!last) return end < saved_.archive.size() ? append(end) : fetch_piece();
    previous_index_ = saved_.index;
    previous_name_ = name_;
    env_.log().write(Level::kInfo, "agent", "saved a snapshot to " + inventory_->store().locate(name_.text));
    succeed(name_, unix_now());
  });
}

void Backups::fetch_piece() {
  saved_.more().then(lifetime_.guard([this](Result<std::string> piece) {
    if (!piece.ok()) return abandon(piece.status());
    saved_.archive = *std::move(piece);
    if (saved_.archive.empty()) saved_.more = nullptr;
    append(0);
  }));
}

void Backups::abandon(const Status& why) {
  unconfirmed_ = why.code() != Code::kConflict;
  inventory_->discard([this, why] {
    if (why.code() == Code::kConflict) return retry_with_next_name(why);
    if (why.code() != Code::kDataLoss) return fail(why);
    // The damage may have happened on the way back.
    inventory_->recheck(
        name_, [this, why](const Status& verified) { verified.ok() ? resume_from(name_) : fail(why); });
  });
}

/// Another cluster has saved in the same second.
void Backups::retry_with_next_name(const Status& why) {
  constexpr std::uint64_t kQuietRetries = 5;
  if (retries_ >= kQuietRetries) return fail(why);
  ++retries_;
  saved_ = {};
  const Duration into_second = env_.clock().wall().time_since_epoch() % kShortestBackupPause;
  wait(kShortestBackupPause - into_second);
}

void Backups::succeed(const BackupName& verified, std::uint64_t unix_seconds) {
  saved_ = {};
  set_last_success(unix_seconds);
  last_error_ = {};
  retries_ = 0;
  unconfirmed_ = false;
  unsaved_since_.reset();
  inventory_->tidy(verified, [this] {
    const Duration elapsed = env_.clock().monotonic() - attempt_started_;
    wait(std::max(interval_ - elapsed, kShortestBackupPause));
  });
}

void Backups::wait(Duration delay) { watch(env_.clock().monotonic() + delay, /*disk_due=*/{}); }

/// Until the next attempt is `due`, looks out for a restore and, from `disk_due`, for Raft running out of
/// space.
void Backups::watch(Duration due, Duration disk_due) {
  const auto look = [this, due, disk_due](const Result<std::uint64_t>& restores) {
    if (restores.ok() && std::exchange(restores_, *restores) != *restores)
      return start_over(/*protect=*/true);
    if (env_.clock().monotonic() >= due) return attempt();
    if (env_.clock().monotonic() < disk_due) return watch(due, disk_due);
    inventory_->make_room(0, unix_now(), [this, due](const Status& room) {
      const Duration pause = room.ok() && inventory_->shares_raft_disk() ? Duration::zero() : kFirstRetry;
      watch(due, inventory_->has_own_disk() ? due : env_.clock().monotonic() + pause);
    });
  };
  timer_->start(std::clamp(due - env_.clock().monotonic(), Duration::zero(), kWatchInterval),
                [this, look] { source_.restores().then(lifetime_.guard(look)); });
}

/// After a restore, no stored backup holds the state, and the newest one may be needed to undo it.
void Backups::start_over(bool protect) {
  resumed_ = true;
  unconfirmed_ = false;
  previous_name_.reset();
  unsaved_since_ = env_.clock().monotonic();
  protect ? inventory_->protect_newest(interval_, [this] { attempt(); }) : attempt();
}

void Backups::fail(const Status& why) {
  saved_ = {};
  report(why);
  const base::Backoff backoff{kFirstRetry, kMaxRetry};
  wait(std::min(backoff.delay(retries_++), interval_));
}

void Backups::report(const Status& why) {
  last_error_ = why;
  set_last_success(last_success_);  // the gauge has no value until the store was searched, or that has failed
  metrics_.add(failure_counter_);
  env_.log().write(
      Level::kError, "agent",
      "failed to save a snapshot to " + std::string(inventory_->store().setting()) + ": " + why.message());
}

void Backups::set_last_success(std::uint64_t unix_seconds) {
  last_success_ = unix_seconds;
  metrics_.set(last_success_gauge_, static_cast<double>(unix_seconds));
}

std::uint64_t Backups::unix_now() const { return to_unix_seconds(env_.clock().wall()); }

}  // namespace discovery::node
