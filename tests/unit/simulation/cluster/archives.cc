#include "tests/unit/simulation/cluster/archives.h"

#include <algorithm>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/server/log/state_machine.h"
#include "tests/unit/simulation/cluster/registers.h"

namespace discovery::node {
namespace {

struct LoadedArchive {
  Status load(const std::string& archive) {
    const Result<raft::Snapshot> read = raft::read_archive(archive);
    if (!read.ok()) return read.status();
    meta = read->meta;
    return machine.restore(meta.index, read->state).status();
  }

  raft::SnapshotMeta meta;
  server::StateMachine machine{[](Index, const state::Touched&, const state::Aftermath&) {}};
};

}  // namespace

Result<std::map<std::string, std::string>> values_in_archive(const std::string& archive,
                                                             const std::vector<std::string>& keys) {
  LoadedArchive loaded;
  if (Status status = loaded.load(archive); !status.ok()) return status;
  const state::Snapshot state = loaded.machine.store().snapshot();
  std::map<std::string, std::string> values;
  for (const std::string& key : keys) {
    if (key == kProbe) {
      const auto* const node = state.table<state::NodeTable>().find(key);
      values[key] = node == nullptr ? std::string() : register_value(*node->value());
      continue;
    }
    const auto* const leaf = state.table<state::KvTable>().find(key);
    values[key] = leaf == nullptr ? std::string() : std::string(leaf->value());
  }
  return values;
}

Result<std::string> rewrite_archive(const std::string& archive, const std::vector<std::string>& keys,
                                    const std::string& value, Index skipped, Index min_index) {
  LoadedArchive loaded;
  if (Status status = loaded.load(archive); !status.ok()) return status;
  loaded.meta.index += skipped;
  for (const std::string& key : keys) {
    const auto set = loaded.machine.apply(++loaded.meta.index, write_command(key, value));
    if (!set.ok()) return set.status();
  }
  loaded.meta.index = std::max(loaded.meta.index, min_index);
  state::Image image(loaded.machine.store().snapshot());
  return raft::make_archive(loaded.meta, {}, [&](const raft::StateSink& sink) { return image.write(sink); });
}

}  // namespace discovery::node
