#include "lib/backends/file_driver/scan.h"

#include <functional>
#include <utility>

#include "lib/backends/driver/driver.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::backends {

Scan scan_definitions(env::Files& files, const std::string& path, const std::string& default_address,
                      const Scan& previous) {
  const auto digest_of = std::hash<std::string>();
  const auto failed = [&](const Status& cause) {
    return Scan{digest_of(cause.message()), cause, previous.files};
  };
  const Result<std::vector<std::string>> names = files.list(path);
  std::vector<std::string> paths;
  if (!names.ok()) paths.push_back(path);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    // Editors keep their drafts in hidden files.
    if ((name.ends_with(".json") || name.ends_with(".hcl")) && !name.starts_with('.'))
      paths.push_back(path + "/" + name);
  }

  Scan scan{.digest = 1};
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
    Result<std::vector<Definition>> read = bytes.ok() ? read_definitions(each, *bytes, default_address)
                                                      : Result<std::vector<Definition>>(bytes.status());
    file.error = read.status();
    if (read.ok()) file.definitions = std::make_shared<const std::vector<Definition>>(*std::move(read));
  }
  return scan;
}

}  // namespace discovery::backends
