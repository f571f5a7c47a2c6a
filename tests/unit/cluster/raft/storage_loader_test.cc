// A stored log is damaged at one offset after another, on both kinds of store.

#include "lib/cluster/raft/storage_loader.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/sim/sim_env.h"
#include "tests/support/temporary_directory.h"

namespace discovery::raft {
namespace {

/// One of two voters, with a snapshot up to kCovered and entries up to kLast.
class StoredServer {
 public:
  static constexpr Index kCovered = 2, kLast = 4;

  /// LevelDB moves the entries into a table when it is opened again.
  explicit StoredServer(const std::string& kind)
      : backend_(kind == "files" ? file_log_backend() : leveldb_log_backend()) {
    REQUIRE(files_.make_directory(original_ + "/log").ok());
    SnapshotFiles snapshots(files_, original_ + "/snapshots");
    SnapshotMeta meta;
    meta.index = kCovered;
    meta.term = 2;
    meta.servers = {{Server::kVoter, id_, "a:1"}, {Server::kVoter, "b", "b:1"}};
    REQUIRE(snapshots.open().ok());
    REQUIRE(snapshots
                .save(
                    meta, {}, [](const StateSink& sink) { return sink("state"); }, 2)
                .ok());
    REQUIRE(save_hard_state(files_, original_ + "/term", {2, "b"}).ok());
    REQUIRE(WatermarkFile(files_, original_ + "/watermark").set({kLast, kLast}).ok());
    auto opened = backend_->open(files_, original_ + "/log", 0);
    for (Index index = 1; index <= kLast; ++index)
      REQUIRE(opened->store->append(std::vector{entry_at(index)}).ok());
    opened->store.reset();
    if (kind == "table") REQUIRE(backend_->open(files_, original_ + "/log", 0).ok());
    const auto names = files_.list(original_ + "/log");
    for (const std::string& name : *names)
      if (name.ends_with(kind == "table" ? ".ldb" : ".log")) name_ = name;
    bytes = *files_.read(original_ + "/log/" + name_, 1U << 20);
    bytes.resize(bytes.find_last_not_of('\0') + 1);
  }

  static Entry entry_at(Index index) {
    return {index, 2, EntryType::kCommand, "value " + std::to_string(index)};
  }

  /// Loads a copy whose log file has this content.
  Storage load(const std::string& content) {
    std::filesystem::remove_all(copy_);
    std::filesystem::copy(original_, copy_, std::filesystem::copy_options::recursive);
    std::ofstream(copy_ + "/log/" + name_, std::ios::binary) << content;
    SnapshotFiles snapshots(files_, copy_ + "/snapshots");
    WatermarkFile watermark(files_, copy_ + "/watermark");
    Result<Storage> storage =
        StorageLoader({files_, log_, copy_, id_, *backend_, snapshots, nullptr, watermark}).load();
    INFO(storage.status().to_string());
    REQUIRE(storage.status() == Status());
    const Index last = storage->log.last().index;
    for (const Entry& entry : storage->log.copy(kCovered + 1, last, 1U << 20))
      REQUIRE(entry == entry_at(entry.index));
    REQUIRE((last == kLast || load_hard_state(files_, copy_ + "/term")->repairing));
    return *std::move(storage);
  }
  bool has_kept(const std::string& content) {
    const Result<std::string> kept = files_.read(copy_ + "/damaged/1/" + name_, 1U << 20);
    return kept.ok() && *kept == content;
  }

  std::string bytes;  ///< of the intact log file

 private:
  const std::shared_ptr<const LogBackend> backend_;
  const test::TemporaryDirectory directory_;
  const std::string original_ = directory_.path() + "/original", copy_ = directory_.path() + "/copy",
                    id_ = "a";
  env::PosixFiles files_;
  env::Simulation simulation_{1};
  LogSink& log_ = simulation_.add_env("log").log();
  std::string name_;
};

TEST_CASE("No damage to a log loses an entry unnoticed", "[raft][repair]") {
  const auto kind = GENERATE(as<std::string>(), "files", "write-ahead log", "table");
  StoredServer server(kind);
  const std::size_t covered_value = server.bytes.find("value 2");
  for (std::size_t at = 0; at < server.bytes.size(); at += 5) {
    CAPTURE(kind, at);
    if (at % 8 == 0) server.load(server.bytes.substr(0, at));
    std::string damaged = server.bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
    const Storage storage = server.load(damaged);
    // The rows of a table's block share their framing.
    const bool covered = at < covered_value + 7 && (kind != "table" || at >= covered_value);
    if (covered) REQUIRE_FALSE(storage.hard.repairing);
    if (covered || storage.hard.repairing) REQUIRE(server.has_kept(damaged));
  }
}

}  // namespace
}  // namespace discovery::raft
