#pragma once

/// \file
/// What a request does, in the words of the audit log. Pure.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/command.h"
#include "lib/model/query.h"

namespace discovery::model {

/// It names things, and never holds a value or a secret.
struct Activity {
  struct Change {
    std::string operation;
    std::string target;
  };

  std::string operation{};  ///< such as "kv.delete"
  std::string target{};
  bool routine = false;          ///< it is recorded only if it is refused
  bool makes_id = false;         ///< Outcome::id names what it has created, and is no secret
  bool may_name_secret = false;  ///< unless it succeeds, the target may be a secret that was given by mistake
  std::vector<Change> changes{};  ///< the writes of a transaction
};

/// Declared by each command in lib/model/commands.
Activity activity_of(const Command& command);

/// Nothing unless the answer may hold a secret that the caller has not presented.
std::optional<Activity> secret_read_of(const Query& query);

/// Enough of an ID to recognise it by, but not to use it.
inline std::string abbreviated(std::string_view id) {
  constexpr std::size_t kKept = 8;
  return std::string(id.substr(0, std::min(kKept, id.size() / 4))) + "...";
}

}  // namespace discovery::model
