#include "lib/node/backup/backup_index.h"

#include <new>
#include <vector>

#include "lib/agent/cloud/document.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"

namespace discovery::node {

/// A checksum of the target and the rows, then a row "NAME BYTES ORIGIN [KEPT_UNTIL]" for each backup.
std::string format_backup_index(const std::string& target, const BackupIndex& index) {
  std::string rows;
  for (const auto& [name, facts] : index)
    rows += name + " " + std::to_string(facts.bytes) + " " + facts.origin +
            (facts.kept_until == 0 ? "" : " " + std::to_string(facts.kept_until)) + "\n";
  return base::sha256_hex(target + rows) + "\n" + rows;
}

BackupIndex parse_backup_index(const std::string& target, std::string_view text) {
  BackupIndex index;
  for (const std::string_view row : base::split(text, '\n')) {
    const std::vector<std::string_view> fields = base::split(row, ' ');
    if (fields.size() < 3) continue;
    const Result<std::uint64_t> bytes = base::parse_go_uint(fields[1]);
    const Result<std::uint64_t> kept_until = base::parse_go_uint(fields.size() > 3 ? fields[3] : "0");
    if (bytes.ok() && kept_until.ok())
      index[std::string(fields[0])] = {std::string(fields[2]), *bytes, *kept_until};
  }
  return format_backup_index(target, index) == text ? index : BackupIndex();
}

Status BackupInspector::add(std::string_view piece, bool last) try {
  facts_.bytes += piece.size();
  Status status = gzip_.add(piece, [this](std::string_view bytes) {
    Status added = tar_.add(bytes);
    tar_.drain_state(state_piece_);
    return added;
  });
  if (status.ok() && last) status = finish();
  if (status.ok() || status.code() == Code::kResourceExhausted) return status;
  return {Code::kDataLoss, "the stored archive is damaged: " + status.message()};
} catch (const std::bad_alloc&) {
  return {Code::kResourceExhausted, "not enough memory to verify the archive"};
}

Status BackupInspector::finish() {
  constexpr std::size_t kMaxOriginBytes = 64;
  if (Status status = gzip_.finish(); !status.ok()) return status;
  if (Status status = tar_.verify(); !status.ok()) return status;
  const Result<cloud::Node> meta = cloud::read_json(tar_.file(base::SnapshotTar::kMetaName));
  if (!meta.ok()) return meta.status();
  if (const std::string& version = (*meta)["Version"].text; version != "0" && version != "1")
    return invalid_argument("unsupported snapshot version");
  if ((*meta)["Size"].text != std::to_string(tar_.drained()))
    return invalid_argument("the state has the wrong size");
  if (const Result<std::uint64_t> index = base::parse_go_uint((*meta)["Index"].text); index.ok())
    facts_.raft_index = *index;
  std::string origin = (*meta)["ClusterID"].text;
  // A server writes its own ID for every member.
  const std::vector<cloud::Node>& servers = (*meta)["Configuration"]["Servers"].children;
  if (origin.empty() && !servers.empty()) origin = servers.front()["ID"].text;
  facts_.origin = base::percent_encode(origin.substr(0, kMaxOriginBytes));
  return {};
}

}  // namespace discovery::node
