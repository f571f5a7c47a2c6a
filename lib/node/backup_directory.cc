// Backups in a directory. A file gets its name only after it was verified.

#include <utility>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/raft/spool.h"
#include "lib/node/backup_store.h"

namespace discovery::node {
namespace {

class DirectoryStore final : public BackupStore {
 public:
  DirectoryStore(env::Files& files, std::string directory, const BackupNames& names,
                 const std::atomic<bool>& stopping)
      : files_(files), directory_(std::move(directory)), names_(names), stopping_(stopping) {}

  Status prepare() override {
    const Status made = files_.make_directory(directory_);
    return made.ok() ? made : cloud::prefixed(setting(), made);
  }
  std::string_view setting() const override { return "snapshot_dir"; }
  std::string locate(const std::string& name) const override { return directory_ + "/" + name; }

  cloud::Step list(std::vector<BackupName>& found) override {
    const Result<std::vector<std::string>> entries = files_.list(directory_);
    if (!entries.ok()) return entries.status();
    for (const std::string& entry : *entries) {
      if (std::optional<BackupName> name = names_.parse(entry)) found.push_back(*std::move(name));
    }
    return Status();
  }

  cloud::Step verify(const std::string& name) override {
    const auto file = files_.open(locate(name), env::Files::Access::kRead);
    return file.ok() ? verify_file(**file) : file.status();
  }

  cloud::Step remove(const std::string& name) override {
    const Status removed = files_.remove(locate(name));
    return removed.code() == Code::kNotFound ? Status() : removed;
  }

  cloud::Step append(const std::string& name, std::string_view piece, bool last) override {
    if (!file_) {
      auto opened = files_.open(locate(names_.unfinished()), env::Files::Access::kWrite);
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
    if (status.ok()) status = verify_file(*file_);
    if (status.ok()) status = files_.rename(locate(names_.unfinished()), locate(name));
    file_.reset();
    return status;
  }

  cloud::Step discard() override {
    file_.reset();
    return remove(names_.unfinished());
  }

  /// Each backup overwrites the one unfinished file.
  cloud::Step remove_leftovers() override { return Status(); }

 private:
  Status verify_file(const env::File& file) const {
    const base::ChunkSource chunks = raft::read_chunks(file, file.size());
    raft::ArchiveVerifier verifier;
    while (!stopping_) {
      const Result<std::string_view> chunk = chunks();
      if (!chunk.ok()) return chunk.status();
      if (Status status = verifier.add(*chunk, chunk->empty()); !status.ok() || chunk->empty()) return status;
    }
    return {Code::kCancelled, "the agent is stopping"};
  }

  env::Files& files_;
  const std::string directory_;
  const BackupNames& names_;
  const std::atomic<bool>& stopping_;
  std::unique_ptr<env::File> file_;
};

}  // namespace

std::unique_ptr<BackupStore> make_directory_store(env::Files& files, std::string directory,
                                                  const BackupNames& names,
                                                  const std::atomic<bool>& stopping) {
  return std::make_unique<DirectoryStore>(files, std::move(directory), names, stopping);
}

}  // namespace discovery::node
