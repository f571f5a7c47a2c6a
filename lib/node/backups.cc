#include "lib/node/backups.h"

#include <chrono>
#include <utility>

namespace discovery::node {
namespace {

constexpr const char* kSuffix = ".snap";

/// Deletes all but the newest files whose names begin so; their order is that of their ages.
void remove_old(env::Files& files, const std::string& directory, const std::string& prefix) {
  auto names = files.list(directory);
  if (!names.ok()) return;
  std::erase_if(
      *names, [&](const std::string& name) { return !name.starts_with(prefix) || !name.ends_with(kSuffix); });
  for (std::size_t at = 0; at + Backups::kKept < names->size(); ++at)
    (void)files.remove(directory + "/" + (*names)[at]);
}

}  // namespace

Backups::Backups(env::Env& env, model::AgentControl& control, std::string directory,
                 const std::string& datacenter)
    : env_(env),
      control_(control),
      directory_(std::move(directory)),
      prefix_("discovery-" + datacenter + "-"),
      timer_(env.make_timer()),
      disk_(env.make_waiting_workers(1)) {}

Status Backups::start() {
  if (directory_.empty()) return {};
  if (Status made = env_.files().make_directory(directory_); !made.ok())
    return {made.code(), "snapshot_dir: " + std::string(made.message())};
  wait();
  return {};
}

void Backups::wait() {
  timer_->start(kInterval, [this] { save(); });
}

struct Backups::Copy {
  model::SavedState saved;  ///< with the piece that is written next
  std::string path;
  std::unique_ptr<env::File> file{};
  Status status{};
};

void Backups::save() {
  control_.save_state({}, /*stale=*/false)
      .then([this, alive = lifetime_.token()](Result<model::SavedState> saved) {
        if (alive.expired()) return;
        if (saved.ok() && saved->index != saved_) {
          const auto seconds =
              std::chrono::duration_cast<std::chrono::seconds>(env_.clock().wall().time_since_epoch());
          std::string path = directory_ + "/" + prefix_ + std::to_string(seconds.count()) + kSuffix;
          return write(std::make_shared<Copy>(Copy{*std::move(saved), std::move(path)}));
        }
        if (!saved.ok()) {
          env_.log().write(Level::kError, "agent",
                           "no snapshot could be made: " + std::string(saved.status().message()));
        }
        wait();
      });
}

void Backups::write(const std::shared_ptr<Copy>& copy) {
  const Status begun =
      disk_->run([this, copy] { copy->status = write_piece(*copy); }, [this, copy] { go_on(copy); });
  if (!begun.ok()) wait();
}

/// On the worker's thread. The file gets its name with the last piece, and goes after a failure.
Status Backups::write_piece(Copy& copy) {
  env::Files& files = env_.files();
  const std::string unfinished = directory_ + "/" + prefix_ + "unfinished.tmp";
  Status status = copy.status;
  if (!copy.file) {
    auto file = files.open(unfinished, env::Files::Access::kWrite);
    if (!file.ok()) return file.status();
    copy.file = *std::move(file);
    status = copy.file->truncate(0);
  }
  if (status.ok()) status = copy.file->append(copy.saved.archive);
  if (status.ok() && copy.saved.more) {
    copy.file->give_way();
    return {};
  }
  if (status.ok()) status = copy.file->sync();
  if (status.ok()) status = files.rename(unfinished, copy.path);
  status.ok() ? remove_old(files, directory_, prefix_) : void(files.remove(unfinished));
  copy.file.reset();
  return status;
}

void Backups::go_on(const std::shared_ptr<Copy>& copy) {
  if (copy->file) {
    return copy->saved.more().then([this, alive = lifetime_.token(), copy](Result<std::string> piece) {
      copy->status = piece.status();
      copy->saved.archive = piece.ok() ? *std::move(piece) : std::string();
      if (copy->saved.archive.empty()) copy->saved.more = nullptr;
      if (!alive.expired()) write(copy);
    });
  }
  if (copy->status.ok()) {
    saved_ = copy->saved.index;
    env_.log().write(Level::kInfo, "agent", "the state was saved to " + copy->path);
  } else {
    env_.log().write(Level::kError, "agent", "the state was not saved: " + copy->status.message());
  }
  wait();
}

}  // namespace discovery::node
