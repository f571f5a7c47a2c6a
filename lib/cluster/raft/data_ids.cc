#include "lib/cluster/raft/data_ids.h"

#include <utility>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::raft {

DataIds::DataIds(env::Env& env, const std::string& directory, std::string self)
    : env_(env), path_(directory + "/data-ids"), self_(std::move(self)), disk_(env.make_waiting_workers(1)) {
  if (const Status status = load(); status.ok()) {
    own_ = ids_[self_];
  } else {
    env_.log().write(Level::kWarn, "raft",
                     "cannot detect lost data directories: " + path_ + ": " + status.message());
  }
}

Status DataIds::load() {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 20;
  const Result<std::string> stored = env_.files().read(path_, kMaxBytes);
  if (stored.ok()) return codec::from_msgpack(*stored, ids_);
  if (stored.status().code() != Code::kNotFound) return stored.status();
  // The time tells directories apart when the host fixes the random seed.
  const auto created = static_cast<std::uint64_t>(env_.clock().wall().time_since_epoch().count());
  ids_[self_] = (env_.random().next() ^ created) / 2 + 1;
  return env_.files().replace(path_, codec::to_msgpack(ids_));
}

bool DataIds::check(const std::string& member, std::uint64_t id) {
  if (id == 0 || own_ == 0) return true;
  const auto [known, is_new] = ids_.try_emplace(member, id);
  dirty_ |= is_new;
  save();
  return known->second == id;
}

void DataIds::retain(const Configuration& members) {
  const auto left = [&](const auto& entry) {
    return entry.first != self_ && members.find(entry.first) == nullptr;
  };
  dirty_ |= std::erase_if(ids_, left) > 0;
  save();
}

void DataIds::save() {
  if (!dirty_ || saving_ || own_ == 0) return;
  const auto saved = std::make_shared<bool>(false);
  const auto write = [this, saved, bytes = codec::to_msgpack(ids_)] {
    *saved = env_.files().replace(path_, bytes).ok();
  };
  const auto done = [this, saved] {
    saving_ = false;
    dirty_ |= !*saved;
    if (*saved) save();
  };
  saving_ = disk_->run(write, done).ok();
  dirty_ = !saving_;
}

}  // namespace discovery::raft
