#pragma once

/// \file
/// Templated policies on the command line.

#include <memory>
#include <string>
#include <vector>

#include "daemon/cli/command.h"
#include "lib/model/acl/acl.h"

namespace discovery::cli {

/// A template that a flag names, and a file of `TemplatedPolicy "NAME" { Name = "..." }` blocks.
struct TemplateFlags {
  std::string name;
  std::string file;

  bool empty() const { return name.empty() && file.empty(); }
  /// `variables` are the values of -var. Blocks on the disk. Errors name the flag or the file.
  Result<std::vector<model::TemplatedPolicy>> read(Context& context,
                                                   const std::vector<std::string>& variables) const;
};

/// `acl templated-policy list`, `read` and `preview`.
std::unique_ptr<Command> make_acl_template_list();
std::unique_ptr<Command> make_acl_template_read();
std::unique_ptr<Command> make_acl_template_preview();

}  // namespace discovery::cli
