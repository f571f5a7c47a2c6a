#include "lib/cluster/raft/snapshot.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/progress.h"
#include "daemon/cli/reply.h"
#include "daemon/cli/snapshot_file.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::cli {
namespace {

/// The one argument that these commands have; reports what is wrong otherwise.
bool has_file(Context& context, const std::vector<std::string>& args) {
  if (args.empty()) {
    fail(context, "Missing FILE argument");
  } else if (args.size() > 1) {
    fail_too_many(context, "1", args.size());
  }
  return args.size() == 1;
}

Result<std::string> read_snapshot_file(const std::string& path) {
  const Result<base::ChunkSource> source = open_snapshot_file(path);
  if (!source.ok()) return source.status();
  for (std::string archive;;) {
    const Result<std::string_view> block = (*source)();
    if (!block.ok()) return block.status();
    if (block->empty()) return archive;
    archive += *block;
  }
}

/// As Consul's tables show sizes.
std::string size_text(std::uint64_t bytes) {
  constexpr std::array kUnits{"B", "KB", "MB", "GB", "TB"};
  if (bytes == 0) return "0";
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f", value);
  std::string shown = text.data();
  if (shown.ends_with(".0")) shown.resize(shown.size() - 2);
  return shown + kUnits[unit];
}

/// Stores a verified snapshot at `path` and returns its index. Errors start with the step that failed.
Result<std::string> download_snapshot(Context& context, ApiClient& client, const std::string& path) {
  const auto failed = [](const char* step, const Status& cause) {
    return Status(cause.code(), step + cause.message());
  };
  std::atomic<std::uint64_t> received = 0;
  std::atomic<bool> complete = false;
  const ProgressLine progress(context, [&]() -> std::string {
    if (received == 0) return "Waiting for the snapshot";
    return (complete ? "Verifying " : "Received ") + size_text(received);
  });
  SnapshotDownload file(path);
  const Result<ApiResponse> saved = client.stream({.path = "/v1/snapshot"}, [&](std::string_view piece) {
    received += piece.size();
    return file.append(piece);
  });
  if (!file.status().ok()) return failed("Error writing snapshot file: ", file.status());
  if (!saved.ok()) return failed("Error saving snapshot: ", saved.status());
  if (saved->status != kOk) return failed("Error saving snapshot: ", unexpected_response(*saved));
  complete = true;
  if (const Status read = file.verify(); !read.ok()) return failed("Error verifying snapshot file: ", read);
  if (const Status written = file.commit(); !written.ok())
    return failed("Error writing snapshot file: ", written);
  return saved->index;
}

/// Sends `archive`, which is read from `path`, to be restored.
Result<ApiResponse> upload_snapshot(Context& context, ApiClient& client, const base::ChunkSource& archive,
                                    const std::string& path) {
  std::error_code no_size;  // a pipe has none
  const std::uint64_t total = std::filesystem::file_size(path, no_size);
  std::atomic<std::uint64_t> sent = 0;
  std::atomic<bool> complete = false;
  const ProgressLine progress(context, [&]() -> std::string {
    if (complete) return "Waiting for the servers to restore " + size_text(sent);
    return "Sent " + size_text(sent) + (no_size ? "" : " of " + size_text(total));
  });
  const auto counted = [&] {
    Result<std::string_view> block = archive();
    if (block.ok()) sent += block->size();
    complete = block.ok() && block->empty();
    return block;
  };
  return client.send({.method = "PUT", .path = "/v1/snapshot", .body_source = counted});
}

class SnapshotSave final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd snapshot save [options] FILE\n"
           "\n"
           "  Saves a point-in-time snapshot of the servers' state: catalog, keys, sessions,\n"
           "  certificate authority and more. The file is verified before it gets its final name.\n"
           "  Consul 1.16 can restore it too, unless it holds data of a later feature level.\n"
           "\n"
           "      $ discoveryd snapshot save backup.snap\n";
  }

  void declare(FlagSet& flags) override {
    flags.add(
        {"append-filename", "what", "Append to the file name: version, dc, or both separated by a comma."},
        append_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!has_file(context, args)) return kExitFailure;
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> path = append_.empty() ? args[0] : extended(*client, args[0]);
    if (!path.ok()) return fail(context, "Error fetching version and datacenter: ", path.status());
    const Result<std::string> index = download_snapshot(context, *client, *path);
    if (!index.ok()) return fail(context, index.status().message());
    context.out << "Saved and verified snapshot to index " << *index << '\n';
    return kExitSuccess;
  }

 private:
  /// "backup.snap" as "backup-1.16.4-dc1.snap".
  Result<std::string> extended(ApiClient& client, std::string path) const {
    const Result<std::string> body = client.call({.path = "/v1/agent/self"});
    if (!body.ok()) return body.status();
    const Result<rapidjson::Document> self = parse_reply(*body);
    if (!self.ok()) return self.status();
    const rapidjson::Value* const config = find_member(*self, "Config");
    const std::size_t name = path.rfind('/') + 1;  // 0 if there is no slash
    const std::size_t dot = path.rfind('.');
    std::size_t end = dot == std::string::npos || dot < name ? path.size() : dot;
    for (const auto& [word, member] : {std::pair("version", "Version"), {"dc", "Datacenter"}}) {
      if (("," + append_ + ",").find("," + std::string(word) + ",") == std::string::npos) continue;
      const std::string text = "-" + (config == nullptr ? std::string() : text_of(*config, member));
      path.insert(end, text);
      end += text.size();
    }
    return path;
  }

  HttpOptions http_;
  std::string append_;
};

class SnapshotRestore final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd snapshot restore [options] FILE\n"
           "\n"
           "  Replaces the servers' entire state with a snapshot. Later writes are lost, session TTLs\n"
           "  restart, and watches receive the new state. Consul's snapshots are accepted; unsupported\n"
           "  records are dropped and listed.\n"
           "\n"
           "      $ discoveryd snapshot restore backup.snap\n";
  }

  void declare(FlagSet& flags) override { http_.declare(flags); }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!has_file(context, args)) return kExitFailure;
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<base::ChunkSource> archive = open_snapshot_file(args[0]);
    if (!archive.ok()) return fail(context, "Error opening snapshot file: ", archive.status());
    const Result<ApiResponse> restored = upload_snapshot(context, *client, *archive, args[0]);
    if (!restored.ok()) return fail(context, "Error restoring snapshot: ", restored.status());
    if (restored->status != kOk)
      return fail(context, "Error restoring snapshot: ", unexpected_response(*restored));
    context.out << "Restored snapshot\n";
    if (!restored->left_out.empty())
      context.err << "Dropped, because it is not supported: " << restored->left_out << '\n';
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
};

/// What there is of one kind.
struct Share {
  std::string name;
  std::uint64_t size = 0;
  std::size_t count = 0;
};

/// As Consul's tables call the records.
std::string record_name(std::uint8_t type) {
  constexpr std::array<std::string_view, 43> kNames{"Register",
                                                    "Deregister",
                                                    "KVS",
                                                    "Session",
                                                    "ACL (Deprecated)",
                                                    "Tombstone",
                                                    "CoordinateBatchUpdate",
                                                    "PreparedQuery",
                                                    "Txn",
                                                    "Autopilot",
                                                    "Area",
                                                    "ACLBootstrap",
                                                    "Intention",
                                                    "ConnectCA",
                                                    "ConnectCAProviderState",
                                                    "ConnectCAConfig",
                                                    "Index",
                                                    "ACLToken",
                                                    "ACLTokenDelete",
                                                    "ACLPolicy",
                                                    "ACLPolicyDelete",
                                                    "ConnectCALeaf",
                                                    "ConfigEntry",
                                                    "ACLRole",
                                                    "ACLRoleDelete",
                                                    "ACLBindingRule",
                                                    "ACLBindingRuleDelete",
                                                    "ACLAuthMethod",
                                                    "ACLAuthMethodDelete",
                                                    "ChunkingState",
                                                    "FederationState",
                                                    "SystemMetadata",
                                                    "ServiceVirtualIP",
                                                    "FreeVirtualIP",
                                                    "KindServiceName",
                                                    "PeeringWrite",
                                                    "PeeringDelete",
                                                    "PeeringTerminateByID",
                                                    "PeeringTrustBundleWrite",
                                                    "PeeringTrustBundleDelete",
                                                    "PeeringSecretsWrite",
                                                    "RaftLogVerifierCheckpoint",
                                                    "Resource"};
  return type < kNames.size() ? std::string(kNames[type]) : "Unknown(" + std::to_string(type) + ")";
}

class SnapshotInspect final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd snapshot inspect [options] FILE\n"
           "\n"
           "  Shows the number and size of the records in a snapshot. Needs no agent.\n"
           "\n"
           "      $ discoveryd snapshot inspect backup.snap\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    flags.add({"kvdepth", "number", "Prefix depth for grouping keys. Default: 2."}, kv_depth_);
    flags.add({"kvdetails", "", "Show space used per key prefix."}, kv_details_);
    flags.add({"kvfilter", "prefix", "Show only keys with this prefix."}, kv_filter_);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!has_file(context, args)) return kExitFailure;
    const Result<std::string> archive = read_snapshot_file(args[0]);
    if (!archive.ok()) return fail(context, "Error opening snapshot file: ", archive.status());
    const Result<raft::Snapshot> snapshot = raft::read_archive(*archive);
    if (!snapshot.ok()) return fail(context, "Error reading snapshot: ", snapshot.status());
    if (Status counted = count(snapshot->state); !counted.ok())
      return fail(context, "Error extracting snapshot data: ", counted);
    context.out << (format_.is_json() ? as_json(snapshot->meta) : as_tables(snapshot->meta)) << '\n';
    return kExitSuccess;
  }

 private:
  struct Table {
    std::map<std::string, Share> shares;
    std::uint64_t total = 0;

    void add(const std::string& name, std::uint64_t size) {
      Share& share = shares[name];
      share.name = name;
      share.size += size;
      ++share.count;
      total += size;
    }
    /// The largest first.
    std::vector<Share> sorted() const {
      std::vector<Share> rows;
      for (const auto& [name, share] : shares) rows.push_back(share);
      std::stable_sort(rows.begin(), rows.end(),
                       [](const Share& a, const Share& b) { return a.size > b.size; });
      return rows;
    }
  };

  /// A header, then records of a type byte and a value each.
  Status count(std::string_view state) {
    bool in_header = true;
    while (!state.empty()) {
      const auto type = static_cast<std::uint8_t>(state[0]);
      codec::MsgpackReader reader(in_header ? state : state.substr(1));
      const bool is_key = !in_header && type == kKeyType && kv_details_;
      std::string_view key;
      if (is_key) {
        reader.each_member(
            [&](std::string_view name) { return name == "Key" ? reader.read(key) : reader.skip(); });
      } else {
        reader.skip();
      }
      if (Status status = reader.status(); !status.ok()) return status;
      const std::size_t size = state.size() - reader.rest().size();
      if (!in_header) records_.add(record_name(type), size);
      if (is_key) count_key(key, size);
      in_header = false;
      state.remove_prefix(size);
    }
    return {};
  }

  void count_key(std::string_view key, std::uint64_t size) {
    if (!key.starts_with(kv_filter_)) return;
    std::size_t end = 0;
    for (int part = 0; part < kv_depth_ && end != std::string_view::npos; ++part)
      end = key.find('/', part == 0 ? 0 : end + 1);
    keys_.add(std::string(key.substr(0, end)), size);
  }

  static std::string as_table(const char* first, const Table& table) {
    std::vector<std::vector<std::string>> rows{{std::string(" ") + first, "Count", "Size"},
                                               {" ----", "----", "----"}};
    for (const Share& share : table.sorted())
      rows.push_back({" " + share.name, std::to_string(share.count), size_text(share.size)});
    rows.push_back({" ----", "----", "----"});
    rows.push_back({" Total", "", size_text(table.total)});
    return columns(rows, 6);
  }

  std::string as_tables(const raft::SnapshotMeta& meta) const {
    std::string text = columns({{" ID", meta.id},
                                {" Size", std::to_string(meta.size)},
                                {" Index", std::to_string(meta.index)},
                                {" Term", std::to_string(meta.term)},
                                {" Version", std::to_string(meta.version)}},
                               6);
    text += "\n\n" + as_table("Type", records_);
    if (!keys_.shares.empty()) text += "\n\n" + as_table("Key Name", keys_);
    return text;
  }

  static void write_table(codec::JsonWriter& writer, const char* name, const Table& table) {
    writer.key(name);
    if (table.shares.empty()) return writer.null();
    writer.begin_array();
    for (const Share& share : table.sorted()) {
      writer.element();
      writer.begin_object();
      writer.field("Name", share.name);
      writer.field("Sum", share.size);
      writer.field("Count", std::uint64_t{share.count});
      writer.end_object();
    }
    writer.end_array();
  }

  std::string as_json(const raft::SnapshotMeta& meta) const {
    std::string json;
    codec::JsonWriter writer(json, codec::JsonStyle::kPretty);
    writer.begin_object();
    writer.key("Meta");
    writer.begin_object();
    writer.field("ID", meta.id);
    writer.field("Size", meta.size);
    writer.field("Index", meta.index);
    writer.field("Term", meta.term);
    writer.field("Version", meta.version);
    writer.end_object();
    write_table(writer, "Stats", records_);
    write_table(writer, "StatsKV", keys_);
    writer.field("TotalSize", records_.total);
    writer.field("TotalSizeKV", keys_.total);
    writer.end_object();
    return json;
  }

  static constexpr std::uint8_t kKeyType = 2;

  OutputFormat format_;
  bool kv_details_ = false;
  int kv_depth_ = 2;
  std::string kv_filter_;
  Table records_, keys_;
};

}  // namespace

std::unique_ptr<Command> make_snapshot_inspect() { return std::make_unique<SnapshotInspect>(); }
std::unique_ptr<Command> make_snapshot_restore() { return std::make_unique<SnapshotRestore>(); }
std::unique_ptr<Command> make_snapshot_save() { return std::make_unique<SnapshotSave>(); }

}  // namespace discovery::cli
