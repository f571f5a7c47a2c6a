#include "lib/cluster/raft/snapshot.h"

#include <sys/mman.h>

#include <chrono>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::system_clock::time_point kNow{1'700'000'000s};

WriteState text(std::string state) {
  return [state = std::move(state)](const StateSink& sink) {
    for (std::size_t at = 0; at < state.size(); at += 1000) {
      if (!sink(std::string_view(state).substr(at, 1000))) return false;
    }
    return true;
  };
}

SnapshotMeta at(Index index) {
  SnapshotMeta meta;
  meta.index = index;
  meta.term = 3;
  meta.servers.push_back({0, "id", "10.0.0.1:8300"});
  return meta;
}

std::string noise(std::size_t size) {
  std::string bytes;
  for (std::size_t n = 0; n < size; ++n) bytes += static_cast<char>(n * n * 2654435761U >> 13);
  return bytes;
}

TEST_CASE("an archive gives back what it was made of", "[raft][snapshot]") {
  for (const std::size_t size :
       {std::size_t{0}, std::size_t{1}, std::size_t{511}, std::size_t{512}, std::size_t{300'000}}) {
    CAPTURE(size);
    const auto archive = make_archive(at(77), kNow, text(noise(size)));
    REQUIRE(archive.ok());
    const auto read = read_archive(*archive);
    REQUIRE(read.ok());
    CHECK(read->state == noise(size));
    CHECK(read->meta.index == 77);
    CHECK(read->meta.id == "3-77-1700000000000");
    REQUIRE(read->meta.servers.size() == 1);
    CHECK(read->meta.servers[0].address == "10.0.0.1:8300");
  }
}

TEST_CASE("a state is whole wherever the members of its archive end, stored or not", "[raft][snapshot]") {
  constexpr std::size_t kMember = std::size_t{256} << 10;
  std::mt19937 random(1);
  std::string state(kMember, '\0');  // does not shrink, so that what follows is stored for a while
  for (char& byte : state) byte = static_cast<char>(random());
  state.append(40 * kMember, 'x');
  for (const std::size_t size : {kMember - 1, kMember, kMember + 1, 2 * kMember, state.size()}) {
    CAPTURE(size);
    const std::string part = state.substr(0, size);
    for (const WriteState& write :
         {text(part), WriteState([&](const StateSink& sink) { return sink(part); })}) {
      const auto read = read_archive(*make_archive(at(1), kNow, write));
      REQUIRE(read.ok());
      CHECK((read->state == part));
    }
  }
  CHECK(make_archive(at(1), kNow, text(state))->size() / kMember == 33);
}

TEST_CASE("a snapshot gives way to others, but for a server's own that is small or in haste",
          "[raft][snapshot]") {
  struct Counting final : env::File {
    Status append(std::string_view) override { return {}; }
    Status overwrite(std::uint64_t, std::string_view) override { return {}; }
    Status sync() override { return {}; }
    void give_way() override { ++rests; }
    Status truncate(std::uint64_t) override { return {}; }
    Status preallocate(std::uint64_t, Zeros) override { return {}; }
    Result<std::size_t> read(std::uint64_t, std::span<char>) const override { return std::size_t{0}; }
    std::uint64_t size() const noexcept override { return 0; }
    int rests = 0;
  };
  const std::string megabyte(std::size_t{1} << 20, 'x');
  constexpr int kMembersOfOne = 4;
  Pace own;
  const auto rests = [&](Pace* pace, int megabytes, int haste_from) {
    Counting file;
    own.haste = haste_from == 0;
    const WriteState state = [&](const StateSink& sink) {
      for (int written = 0; written < megabytes; ++written) {
        own.haste = written >= haste_from;
        if (!sink(megabyte)) return false;
      }
      return true;
    };
    REQUIRE(write_archive(file, at(1), kNow, state, pace).ok());
    return file.rests / kMembersOfOne;
  };
  CHECK(rests(&own, 10, 100) == 0);
  CHECK(rests(&own, 70, 67) == 3);
  CHECK(rests(&own, 70, 67) == 67);  // now it is known to be large
  CHECK(rests(&own, 10, 0) == 0);
  CHECK(rests(nullptr, 10, 100) == 10);
}

TEST_CASE("a damaged archive is refused", "[raft][snapshot]") {
  const std::string good = *make_archive(at(77), kNow, text(noise(3000)));
  for (std::size_t size = 0; size < good.size(); ++size) {
    CAPTURE(size);
    REQUIRE(read_archive(good.substr(0, size)).status().code() == Code::kInvalidArgument);
  }
  std::size_t refused = 0;
  for (std::size_t byte = 0; byte < good.size(); ++byte) {
    std::string bad = good;
    bad[byte] = static_cast<char>(bad[byte] ^ 4);
    const auto read = read_archive(bad);
    if (!read.ok()) ++refused;
    if (read.ok()) REQUIRE(read->state == noise(3000));  // gzip's own header has bytes that mean nothing
  }
  CHECK(refused > good.size() - 30);
  CHECK(read_archive("").status().message() == "failed to decompress snapshot: EOF");
  CHECK(read_archive("garbage").status().message() == "failed to decompress snapshot: unexpected EOF");
  CHECK(read_archive("something else").status().message() ==
        "failed to decompress snapshot: gzip: invalid header");
}

TEST_CASE("two snapshots stay, and an unfinished one never counts", "[raft][snapshot]") {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    env::Simulation world(seed);
    env::SimEnv& machine = world.add_env("a");
    SnapshotFiles store(machine.files(), "/data/snapshots");
    REQUIRE(store.open().ok());
    std::vector<std::string> damaged;
    REQUIRE_FALSE(store.load(damaged)->has_value());
    machine.sim_files().lose_power_after(seed % 60);
    Index saved = 0;
    for (Index index = 10; machine.sim_files().has_power(); index += 10) {
      if (store.save(at(index), kNow, text("state " + std::to_string(index)), SnapshotStore::kKept).ok())
        saved = index;
    }
    world.crash(machine);
    world.restart(machine);
    REQUIRE(store.open().ok());
    CHECK(machine.files().list("/data/snapshots")->size() <= 3);
    const auto latest = store.load(damaged);
    REQUIRE(latest.ok());
    REQUIRE(damaged.empty());
    const Index found = latest->has_value() ? (*latest)->meta.index : 0;
    REQUIRE((found == saved || found == saved + 10));
    if (found > 0) REQUIRE(*(*latest)->state.read_all() == "state " + std::to_string(found));
    CHECK(*store.save(at(500), kNow, text("x"), SnapshotStore::kKept) == (found > 0 ? found : 500));
  }
}

TEST_CASE("a state that is not given whole is no snapshot", "[raft][snapshot]") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("a");
  SnapshotFiles store(machine.files(), "/data/snapshots");
  REQUIRE(store.open().ok());
  const WriteState half = [](const StateSink& sink) {
    sink("half");
    return false;
  };
  CHECK(store.save(at(10), kNow, half, SnapshotStore::kKept).status().code() == Code::kCancelled);
  CHECK(make_archive(at(10), kNow, half).status().code() == Code::kCancelled);
  CHECK(machine.files().list("/data/snapshots")->empty());
}

TEST_CASE("a state too large to load is not saved", "[raft][snapshot]") {
  constexpr std::size_t kSize = std::size_t{8} << 30;
  void* const zeros = ::mmap(nullptr, kSize, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  REQUIRE(zeros != MAP_FAILED);
  const WriteState huge = [zeros](const StateSink& sink) {
    return sink({static_cast<const char*>(zeros), kSize});
  };
  CHECK_THAT(make_archive(at(10), kNow, huge).status().message(), Catch::Contains("8 GiB"));
  ::munmap(zeros, kSize);
}

TEST_CASE("a loaded snapshot is read from its file, also after a later one replaced it", "[raft][snapshot]") {
  env::Simulation world(1);
  env::SimFiles& disk = world.add_env("a").sim_files();
  SnapshotFiles store(disk, "/data/snapshots");
  REQUIRE(store.open().ok());
  const std::string state = noise(1'500'000);
  REQUIRE(store.save(at(10), kNow, text(state), 1).ok());
  std::vector<std::string> damaged;
  const base::Blob loaded = store.load(damaged)->value().state;
  REQUIRE(store.save(at(20), kNow, text("later"), 1).ok());
  CHECK(bool(*loaded.read_all() == state));
  disk.set_faults({.fail_read = 1});
  CHECK(loaded.read_all().status().code() == Code::kUnavailable);
  CHECK(store.load(damaged).status().code() == Code::kUnavailable);
  CHECK(damaged.empty());
}

}  // namespace
}  // namespace discovery::raft
