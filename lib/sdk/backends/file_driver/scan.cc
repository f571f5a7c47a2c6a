#include "lib/sdk/backends/file_driver/scan.h"

#include <functional>
#include <utility>

#include "lib/foundation/hcl/hcl.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {
namespace {

/// An edit is refused as a whole if it breaks a definition, which would remove an instance. One that was
/// broken before, and is unchanged, does not block changes to the others.
Status apply_edit(DefinitionFile& file, const std::string& path, const std::string& bytes,
                  const std::string& default_address, bool is_only_file) {
  bool had_services = false;
  std::map<std::string_view, int> broken;  // by content
  for (std::size_t i = 0; file.definitions && i < file.definitions->size(); ++i) {
    const Definition& each = (*file.definitions)[i];
    had_services = had_services || each.instance.ok();
    if (!each.instance.ok()) ++broken[each.content];
  }
  Result<std::vector<Definition>> read =
      read_definitions(path, bytes, default_address, had_services || is_only_file);
  if (!read.ok()) return read.status();
  for (const Definition& each : *read) {
    if (had_services && !each.instance.ok() && --broken[each.content] < 0) return each.instance.status();
  }
  file.definitions = std::make_shared<const std::vector<Definition>>(*std::move(read));
  return {};
}

}  // namespace

Scan scan_definitions(env::Files& files, const std::string& path, const std::string& default_address,
                      const Scan& previous) {
  const auto digest_of = std::hash<std::string>();
  const auto failed = [&](const Status& cause) {
    return Scan{digest_of(cause.message()), cause, previous.files};
  };
  const Result<std::vector<std::string>> names = files.list(path);
  Scan scan{.digest = 1};
  std::vector<std::string> paths;
  if (!names.ok()) paths.push_back(path);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    // Editors keep their drafts in hidden files.
    if (name.starts_with('.')) continue;
    if (name.ends_with(".json") || name.ends_with(".hcl")) {
      paths.push_back(path + "/" + name);
    } else {
      scan.skipped.insert(path + "/" + name);
      scan.digest = scan.digest * 31 + digest_of(name);
    }
  }

  std::size_t total = 0;
  for (const std::string& each : paths) {
    const Result<std::string> bytes = files.read(each, hcl::kMaxInput);
    if (!bytes.ok() && !names.ok()) {
      const bool missing = bytes.status().code() == Code::kNotFound;
      return failed({missing ? Code::kUnavailable : bytes.status().code(), bytes.status().message()});
    }
    total += bytes.ok() ? bytes->size() : 0;
    if (total > kMaxResponseBytes)
      return failed({Code::kResourceExhausted, path + " has more than 64 MiB of definitions"});

    const std::size_t digest = digest_of(bytes.ok() ? *bytes : bytes.status().message());
    scan.digest = (scan.digest * 31 + digest_of(each)) * 31 + digest;
    const auto before = previous.files.find(each);
    DefinitionFile& file = scan.files[each] =
        before == previous.files.end() ? DefinitionFile() : before->second;
    if (std::exchange(file.digest, digest) == digest && before != previous.files.end()) continue;
    file.error = bytes.ok() ? apply_edit(file, each, *bytes, default_address, !names.ok()) : bytes.status();
  }
  return scan;
}

}  // namespace discovery::backends
