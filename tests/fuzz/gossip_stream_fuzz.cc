// Arbitrary bytes on a stream, in pieces: the same comes of them as in one, nothing is taken without the key,
// and what is a state can be merged.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/cluster/gossip/envelope.h"
#include "lib/cluster/gossip/serf.h"
#include "lib/foundation/env/random.h"

namespace {

using namespace discovery;          // NOLINT(google-build-using-namespace): a program of one file
using namespace discovery::gossip;  // NOLINT(google-build-using-namespace)

void require(bool condition) {
  if (!condition) std::abort();
}

/// The message that comes of a stream; empty if there is none.
std::string read(Envelope& envelope, std::string_view stream, std::size_t piece) {
  StreamReader reader(envelope, true);
  for (; !stream.empty(); stream.remove_prefix(std::min(piece, stream.size()))) {
    const Result<bool> whole = reader.add(stream.substr(0, piece));
    if (!whole.ok()) return {};
    if (*whole) return std::string(reader.message());
  }
  return {};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static env::SeededRandom random(1);
  static const Keyring none, keys = *Keyring::create({std::string(16, 'k')});
  static Envelope open = *Envelope::create({}, none, random), sealed = *Envelope::create({}, keys, random);
  if (size == 0) return 0;
  const std::size_t piece = 1 + data[0] % 64U;
  const std::string_view stream(reinterpret_cast<const char*>(data) + 1, size - 1);
  require(read(sealed, stream, piece).empty());
  const std::string message = read(open, stream, stream.size() + 1);
  const std::string in_pieces = read(open, stream, piece);
  // A message that is not compressed may have more behind it, which pieces leave unread.
  require(message.substr(0, in_pieces.size()) == in_pieces && message.empty() == in_pieces.empty());
  if (message.empty() || message.front() != static_cast<char>(MessageType::kPushPull)) return 0;
  const auto state = read_push_pull(std::string_view(message).substr(1));
  require(state.has_value());
  SerfOptions options;
  options.swim.name = "n1";
  options.swim.address = {"1.1.", 7946};
  const Time now = std::chrono::hours(1);
  Serf serf(options, 7, now);
  (void)serf.merge(now, *state);
  require(serf.self().status == Member::Status::kAlive);
  return 0;
}
