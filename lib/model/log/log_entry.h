#pragma once

/// \file
/// A log entry that is being decoded. Private to the command codecs.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/codec/msgpack.h"
#include "lib/model/command.h"

namespace discovery::model {

inline Status damaged(std::string_view what) {
  return {Code::kDataLoss, "damaged log entry: " + std::string(what)};
}

/// What requests have in common, for those who pass them on; and what the log's own order decides.
inline constexpr std::array<std::string_view, 5> kMeansNothing{"Datacenter", "Token", "CreateIndex",
                                                               "ModifyIndex", "LockIndex"};

/// The bytes of an entry behind its type.
struct LogEntry {
  std::string_view bytes;
  std::vector<std::string>* ignored;
  std::size_t max_elements;

  /// `take(reader)` reads the one value.
  template <class Take>
  Status read_by(Take&& take) const {
    std::vector<std::string_view> skipped;
    codec::MsgpackReader reader(bytes, max_elements);
    if (ignored != nullptr) reader.note_skipped(skipped);
    take(reader);
    if (Status status = reader.status(); !status.ok()) return damaged(status.message());
    if (!reader.rest().empty()) return damaged("bytes behind its end");
    for (const std::string_view name : skipped) {
      if (std::find(kMeansNothing.begin(), kMeansNothing.end(), name) == kMeansNothing.end())
        ignored->emplace_back(name);
    }
    return {};
  }
  template <class Request>
  Status read(Request& request) const {
    return read_by([&](codec::MsgpackReader& reader) { reader.read(request); });
  }
};

/// \name Changes of who may do what
/// @{
void append_acl_change(std::string& out, const AclChange& change);
bool is_acl_change(std::uint8_t type);
Result<Command> decode_acl_change(std::uint8_t type, const LogEntry& entry);
/// @}

}  // namespace discovery::model
