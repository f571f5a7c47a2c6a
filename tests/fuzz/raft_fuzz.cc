// Arbitrary bytes as messages of a server of the cluster: what is read is written again as it was, and a core
// that gets it goes on doing its part.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/cluster/raft/core.h"
#include "lib/cluster/raft/leveldb_wal.h"
#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/staged_files.h"
#include "lib/cluster/raft/wire.h"
#include "lib/foundation/deflate/crc32.h"

namespace {

using namespace discovery;        // NOLINT(google-build-using-namespace): a program of one file
using namespace discovery::raft;  // NOLINT(google-build-using-namespace)

void require(bool condition) {
  if (!condition) std::abort();
}

Core make_core() {
  const Configuration members{{{Server::kVoter, "a", "a:1"}, {Server::kVoter, "b", "b:1"}, {1, "c", "c:1"}}};
  Log log;
  log.append({1, 1, EntryType::kConfiguration, encode(members)});
  log.append({2, 1, EntryType::kCommand, "x"});
  return {{.id = "a"}, {1, ""}, {}, std::move(log), 7, std::chrono::hours(1)};
}

/// With a valid checksum, so that the parser behind it is reached.
void check_staged_record(std::string_view body) {
  std::string bytes = std::string("\x05\x02") + std::string(body.substr(body.empty() ? 0 : 1));
  const std::uint32_t sum = base::crc32(bytes);
  for (const int shift : {24, 16, 8, 0}) bytes += static_cast<char>(sum >> shift);
  const Result<StagedRecord> record = decode_staged_record(bytes);
  if (record.ok()) require(decode_staged_record(encode(*record))->entries == record->entries);
}

/// Does all that a core says, at once.
void drive(Core& core, Time now) {
  Output output = core.take();
  if (output.restore) core.applied(output.restore->mark.last.index);
  if (!output.committed.empty()) core.applied(output.committed.back().index);
  if (!output.write) return;
  core.written(now);
  drive(core, now);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view stream(reinterpret_cast<const char*>(data), size);
  read_leveldb_wal(stream, [&](const LevelDbWrite& write) { require(write.key.size() <= size); });
  if (const auto row = read_leveldb_row(stream, {})) require(row->key.size() < size);
  if (const ClusterId id = parse_cluster_id(stream); id != 0)
    require(parse_cluster_id(format_cluster_id(id)) == id);
  Core core = make_core();
  Time now = std::chrono::hours(1);
  while (stream.size() > 1) {
    const auto kind = static_cast<Rpc>(stream.front());
    stream.remove_prefix(1);
    ValueScanner scanner(1);
    const Result<std::size_t> missing = scanner.scan(stream);
    if (!missing.ok() || *missing > 0) return 0;
    const std::string_view body = stream.substr(0, scanner.size());
    stream.remove_prefix(body.size());
    Message answer = *lost_answer({"a", "b", 1, {}, AppendRequest{}});
    (void)decode_answer(body, answer);
    require(find_torn_record(body).value_or(0) <= body.size());
    check_staged_record(body);
    Result<ReceivedRequest> received = decode_request(kind, body);
    if (!received.ok()) continue;
    const std::string again = encode_request(received->message, received->address, received->state_bytes);
    const Result<ReceivedRequest> twice = decode_request(kind, std::string_view(again).substr(1));
    require(twice.ok());
    require(encode_request(twice->message, twice->address, twice->state_bytes) == again);
    now += std::chrono::milliseconds(static_cast<unsigned char>(again.back()) * 10);
    const std::uint64_t term = core.term();
    const Index commit = core.commit();
    core.receive(now, std::move(received->message));
    drive(core, now);
    if (core.next_wake() <= now) core.wake(now);
    drive(core, now);
    require(core.term() >= term && core.commit() >= commit && core.commit() <= core.last().index);
  }
  return 0;
}
