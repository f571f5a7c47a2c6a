// Backups in a directory. A file gets its name only after it was verified.

#include <utility>

#include "lib/cluster/raft/spool.h"
#include "lib/node/backup/backup_store.h"

namespace discovery::node {
namespace {

class DirectoryStore final : public BackupStore {
 public:
  DirectoryStore(env::Files& files, std::string directory, const BackupNames& names,
                 const std::atomic<bool>& stopping)
      : files_(files), directory_(std::move(directory)), names_(names), stopping_(stopping) {}

  std::string_view setting() const override { return "snapshot_dir"; }
  std::string locate(const std::string& name) const override { return directory_ + "/" + name; }

  cloud::Step list(std::vector<BackupName>& found) override {
    const Result<std::vector<std::string>> entries = files_.list(directory_);
    if (entries.status().code() == Code::kNotFound) return files_.make_directory(directory_);
    if (!entries.ok()) return entries.status();
    for (const std::string& entry : *entries) {
      if (std::optional<BackupName> name = names_.parse(entry)) found.push_back(*std::move(name));
    }
    return Status();
  }

  cloud::Step verify(const std::string& name, BackupFacts& facts) override {
    const auto file = files_.open(locate(name), env::Files::Access::kRead);
    return file.ok() ? verify_file(**file, facts) : file.status();
  }

  cloud::Step remove(const std::string& name) override {
    const Status removed = files_.remove(locate(name));
    return removed.code() == Code::kNotFound ? Status() : removed;
  }

  cloud::Step append(const std::string& name, const std::string& origin, std::string_view piece, bool last,
                     BackupFacts& facts) override {
    if (!file_) {
      unfinished_ = names_.unfinished(origin);
      auto opened = files_.open(locate(unfinished_), env::Files::Access::kWrite);
      if (!opened.ok()) return opened.status();
      file_ = *std::move(opened);
      if (Status status = file_->truncate(0); !status.ok()) return status;
    }
    Status status = file_->append(piece);
    if (!last) {
      file_->give_way();
      return status;
    }
    if (status.ok()) status = file_->sync();
    if (status.ok()) status = verify_file(*file_, facts);
    if (status.ok() &&
        files_.open(locate(name), env::Files::Access::kRead).status().code() != Code::kNotFound)
      status = {Code::kConflict, name + " exists"};
    if (status.ok()) status = files_.rename(locate(unfinished_), locate(name));
    file_.reset();
    return status;
  }

  cloud::Step discard() override {
    file_.reset();
    return unfinished_.empty() ? Status() : remove(unfinished_);
  }

  /// Each backup overwrites its own unfinished file. That of 0.3 has no origin in its name.
  cloud::Step remove_leftovers() override { return remove(names_.unfinished("")); }

 private:
  Status verify_file(const env::File& file, BackupFacts& facts) const {
    const base::ChunkSource chunks = raft::read_chunks(file, file.size());
    BackupInspector inspector(facts);
    while (!stopping_) {
      const Result<std::string_view> chunk = chunks();
      if (!chunk.ok()) return chunk.status();
      if (Status status = inspector.add(*chunk, chunk->empty()); !status.ok() || chunk->empty())
        return status;
    }
    return {Code::kCancelled, "the agent is stopping"};
  }

  env::Files& files_;
  const std::string directory_;
  const BackupNames& names_;
  const std::atomic<bool>& stopping_;
  std::string unfinished_;  ///< the name of `file_`
  std::unique_ptr<env::File> file_;
};

}  // namespace

std::unique_ptr<BackupStore> make_directory_store(env::Files& files, std::string directory,
                                                  const BackupNames& names,
                                                  const std::atomic<bool>& stopping) {
  return std::make_unique<DirectoryStore>(files, std::move(directory), names, stopping);
}

}  // namespace discovery::node
