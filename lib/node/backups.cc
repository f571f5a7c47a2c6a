#include "lib/node/backups.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "lib/agent/cloud/step_runner.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/reason.h"
#include "lib/model/errors.h"
#include "lib/model/staleness.h"
#include "lib/node/backup_store.h"

namespace discovery::node {
namespace {

/// Keeps the names of consecutive backups apart.
constexpr Duration kShortestBackupPause = std::chrono::seconds(1);

std::unique_ptr<BackupStore> make_backup_store(env::Env& env, const agent::Config& config,
                                               const BackupNames& names, const std::atomic<bool>& stopping) {
  if (!config.snapshot_dir.empty())
    return make_directory_store(env.files(), config.snapshot_dir, names, stopping);
  const agent::SnapshotS3Config& s3 = config.snapshot_s3;
  if (s3.bucket.empty()) return nullptr;
  cloud::S3Settings settings{.bucket = s3.bucket,
                             .region = s3.region,
                             .endpoint = s3.endpoint,
                             .force_path_style = s3.force_path_style,
                             .access_key_id = s3.access_key_id,
                             .secret_access_key = s3.secret_access_key,
                             .ca_file = s3.ca_file,
                             .encryption = !s3.kms_key.empty()         ? "aws:kms"
                                           : s3.server_side_encryption ? "AES256"
                                                                       : "",
                             .kms_key = s3.kms_key};
  return make_bucket_store(env, std::move(settings), s3.key_prefix, names, cloud::Variables::of_process());
}

}  // namespace

Backups::Backups(env::Env& env, metrics::Registry& metrics, const agent::Config& config, SaveState save_state)
    : env_(env),
      metrics_(metrics),
      save_state_(std::move(save_state)),
      interval_(config.snapshot_interval),
      retain_(static_cast<std::size_t>(config.snapshot_retain)),
      names_(config.datacenter, config.node_name),
      server_(config.server),
      data_dir_(config.dev_mode ? "" : config.data_dir),
      store_(make_backup_store(env, config, names_, stopping_)) {}

Backups::~Backups() {
  lifetime_.end();
  stopping_ = true;
}

Status Backups::start() {
  if (!store_) return {};
  if (Status status = store_->prepare(); !status.ok()) return status;
  last_success_gauge_ = metrics_.declare(metrics::Kind::kGauge, "snapshot.last_success");
  failure_counter_ = metrics_.declare(metrics::Kind::kCounter, "snapshot.failures");
  metrics_.set(metrics_.declare(metrics::Kind::kGauge, "snapshot.interval"),
               std::chrono::duration<double>(interval_).count());
  started_ = env_.clock().monotonic();
  timer_ = env_.make_timer();
  runner_ = std::make_unique<cloud::StepRunner>(env_);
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
  if (!store_) return {};
  const Result<std::string> stored = env_.files().read(path, kMaxDigits);
  if (stored.status().code() == Code::kNotFound) return {};
  const Result<std::uint64_t> epoch = stored.ok() ? base::parse_go_uint(*stored) : stored.status();
  if (!epoch.ok()) return {epoch.status().code(), path + ": " + epoch.status().message()};
  epoch_ = *epoch;
  return {};
}

Status Backups::health() const {
  if (!runner_) return {};
  const Duration grace = last_error_.ok() ? kGrace : Duration::zero();
  const std::chrono::seconds success(last_success_);
  const Duration late = last_success_ == 0 ? env_.clock().monotonic() - started_
                                           : env_.clock().wall().time_since_epoch() - success - 2 * interval_;
  if (late < grace) return {};
  return {Code::kUnavailable, std::string(store_->setting()) + "; last success: " +
                                  (last_success_ == 0 ? "none known" : base::format_timestamp(success)) +
                                  "; last error: " + (last_error_.ok() ? "none" : last_error_.message())};
}

void Backups::on_store(std::function<cloud::Step()> operation, Then then) {
  runner_->run({.first = std::move(operation),
                .conclude = [this](const Status& outcome) { return store_->redact(outcome); },
                .done = std::move(then)});
}

void Backups::list(const Then& then) {
  listed_.clear();
  on_store([this] { return store_->list(listed_); }, then);
}

/// Listing comes first, so that no archive is made for storage that is down.
void Backups::attempt() {
  list([this](const Status& listed) {
    if (!listed.ok()) return fail(listed);
    resumed_ ? save(/*stale=*/false) : resume_schedule();
  });
}

void Backups::resume_schedule() {
  constexpr int kMaxVerified = 3;
  resumed_ = true;
  std::erase_if(listed_, [this, now = unix_now()](const BackupName& name) {
    return !name.names_node || name.unix_seconds < epoch_ || name.unix_seconds > now;
  });
  std::sort(listed_.begin(), listed_.end(),
            [](const BackupName& a, const BackupName& b) { return a.unix_seconds < b.unix_seconds; });
  verify_newest(kMaxVerified);
}

/// A name proves nothing: the agent may have stopped before it verified the upload.
void Backups::verify_newest(int tries_left) {
  if (listed_.empty() || tries_left == 0) {
    set_last_success(0);
    return save(/*stale=*/false);
  }
  name_ = std::move(listed_.back());
  listed_.pop_back();
  on_store([this] { return store_->verify(name_.text); },
           [this, tries_left](const Status& verified) {
             if (!verified.ok()) {
               warn("verify " + store_->locate(name_.text), verified);
               return verify_newest(tries_left - 1);
             }
             set_last_success(name_.unix_seconds);
             const Duration age =
                 env_.clock().wall().time_since_epoch() - std::chrono::seconds(last_success_);
             attempt_started_ = env_.clock().monotonic() - std::clamp(age, Duration::zero(), interval_);
             apply_retention();  // a lower limit may have to make room for the next backup
           });
}

void Backups::save(bool stale) {
  attempt_started_ = env_.clock().monotonic();
  save_state_(stale).then(lifetime_.guard([this, stale](Result<model::SavedState> saved) {
    // A follower of a Consul leader cannot confirm its state. In contact with that leader it is recent
    // enough.
    if (saved.status().code() == Code::kNotLeader && !stale) return save(/*stale=*/true);
    if (base::reason_of(saved.status()) == base::Reason::kNoLeader)
      return wait_for_leader(saved.status(), kLeaderPoll);
    if (!saved.ok()) return fail(saved.status());
    if (stale && (!saved->known_leader || saved->last_contact > model::kMaxLag)) {
      // The archive was made in vain, which only a small state can afford often.
      const bool small = !saved->more && saved->archive.size() <= model::SavedState::kPieceBytes;
      return wait_for_leader(model::no_leader(), small ? kLeaderPoll : std::min(interval_, kMaxRetry));
    }
    leader_deadline_.reset();
    saved_ = *std::move(saved);
    name_ = names_.at(unix_now());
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
  if (previous_name_.empty() || saved_.index != previous_index_) return append(0);
  on_store([this] { return store_->verify(previous_name_); },
           [this](const Status& verified) {
             if (!verified.ok()) {
               warn("verify " + store_->locate(previous_name_), verified);
               return append(0);
             }
             succeed();
             finish();
           });
}

/// In slices, because a server without disk space returns the whole archive as one piece.
void Backups::append(std::size_t offset) {
  const std::string_view slice =
      std::string_view(saved_.archive).substr(offset, model::SavedState::kPieceBytes);
  const std::size_t end = offset + slice.size();
  const bool last = end == saved_.archive.size() && !saved_.more;
  on_store([this, slice, last] { return store_->append(name_.text, slice, last); },
           [this, end, last](const Status& appended) {
             if (!appended.ok()) return abandon(appended);
             if (!last) return end < saved_.archive.size() ? append(end) : fetch_piece();
             previous_index_ = saved_.index;
             previous_name_ = name_.text;
             succeed();
             env_.log().write(Level::kInfo, "agent", "saved a snapshot to " + store_->locate(name_.text));
             apply_retention();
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
  on_store([this] { return store_->discard(); },
           [this, why](const Status& discarded) {
             if (!discarded.ok()) warn("remove the failed backup", discarded);
             fail(why);
           });
}

void Backups::succeed() {
  saved_ = {};
  set_last_success(unix_now());
  last_error_ = {};
  retries_ = 0;
}

void Backups::apply_retention() {
  if (retain_ == 0) return finish();
  list([this](const Status& listed) {
    constexpr int kMaxFailedDeletes = 10;
    if (!listed.ok()) {
      warn("list old backups", listed);
      return finish();
    }
    if (name_.unix_seconds < epoch_) {
      warn("delete old backups", {Code::kFailedPrecondition, "the clock is behind the time in backup-epoch"});
      return finish();
    }
    std::erase_if(listed_, [this](const BackupName& name) { return name.unix_seconds < epoch_; });
    listed_ = expired_backups(std::move(listed_), name_, retain_);
    std::reverse(listed_.begin(), listed_.end());
    remove_expired(kMaxFailedDeletes);
  });
}

/// One that cannot be deleted, because of an object lock for example, must not keep the others.
void Backups::remove_expired(int failures_left) {
  if (listed_.empty() || failures_left == 0) return finish();
  on_store([this] { return store_->remove(listed_.back().text); },
           [this, failures_left](const Status& removed) {
             if (!removed.ok()) warn("delete " + store_->locate(listed_.back().text), removed);
             listed_.pop_back();
             remove_expired(removed.ok() ? failures_left : failures_left - 1);
           });
}

void Backups::finish() {
  on_store([this] { return store_->remove_leftovers(); },
           [this](const Status& removed) {
             if (!removed.ok()) warn("remove unfinished backups", removed);
             const Duration elapsed = env_.clock().monotonic() - attempt_started_;
             timer_->start(std::max(interval_ - elapsed, kShortestBackupPause), [this] { attempt(); });
           });
}

void Backups::fail(const Status& why) {
  saved_ = {};
  report(why);
  const base::Backoff backoff{kFirstRetry, kMaxRetry};
  timer_->start(std::min(backoff.delay(retries_++), interval_), [this] { attempt(); });
}

void Backups::report(const Status& why) {
  last_error_ = why;
  set_last_success(last_success_);  // the gauge has no value until the store was searched, or that has failed
  metrics_.add(failure_counter_);
  env_.log().write(Level::kError, "agent",
                   "failed to save a snapshot to " + std::string(store_->setting()) + ": " + why.message());
}

void Backups::warn(const std::string& action, const Status& why) {
  env_.log().write(Level::kWarn, "agent",
                   std::string(store_->setting()) + ": cannot " + action + ": " + why.message());
}

void Backups::set_last_success(std::uint64_t unix_seconds) {
  last_success_ = unix_seconds;
  metrics_.set(last_success_gauge_, static_cast<double>(unix_seconds));
}

std::uint64_t Backups::unix_now() const {
  const auto since_epoch =
      std::chrono::duration_cast<std::chrono::seconds>(env_.clock().wall().time_since_epoch());
  return static_cast<std::uint64_t>(std::max<std::int64_t>(since_epoch.count(), 0));
}

}  // namespace discovery::node
