#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lib/foundation/env/env.h"
#include "lib/sdk/backends/file_driver/definitions.h"

namespace discovery::backends {

struct DefinitionFile {
  std::size_t digest = 0;  ///< of its content, or of the error in reading it
  Status error{};
  std::shared_ptr<const std::vector<Definition>> definitions{};  ///< the last valid ones; may be null
};

/// The definition files at one moment.
struct Scan {
  std::size_t digest = 0;
  Status error{};  ///< the path itself cannot be read
  std::map<std::string, DefinitionFile> files{};
  std::set<std::string> skipped{};  ///< the files of the directory that have other extensions
};

/// Reads a file, or the *.json and *.hcl files of a directory. Only files that differ from `previous` are
/// parsed. Blocks on the disk.
Scan scan_definitions(env::Files& files, const std::string& path, const std::string& default_address,
                      const Scan& previous);

}  // namespace discovery::backends
