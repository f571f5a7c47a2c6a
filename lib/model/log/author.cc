#include "lib/model/log/author.h"

#include <cstddef>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::model {
namespace {

/// The member follows the message type and the one-byte header of a small map.
constexpr std::size_t kAuthorOffset = 2;
constexpr std::string_view kAuthorName = "\246Author";

/// Whether the entry is a map of at most `most` members, where `most` is below 16.
bool is_small_map(std::string_view entry, unsigned most) {
  constexpr unsigned kEmptyMap = 0x80;
  return entry.size() >= kAuthorOffset && static_cast<unsigned char>(entry[1]) - kEmptyMap <= most;
}

}  // namespace

void add_author(std::string& entry, std::string_view author) {
  if (author.empty() || !is_small_map(entry, 14)) return;
  std::string member(kAuthorName);
  codec::MsgpackWriter(member).value(author);
  ++entry[1];
  entry.insert(kAuthorOffset, member);
}

std::string_view author_of(std::string_view entry) {
  if (!is_small_map(entry, 15) || !entry.substr(kAuthorOffset).starts_with(kAuthorName)) return {};
  codec::MsgpackReader reader(entry.substr(kAuthorOffset + kAuthorName.size()));
  std::string_view author;
  return reader.read(author) ? author : std::string_view();
}

}  // namespace discovery::model
