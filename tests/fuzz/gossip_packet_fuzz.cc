// Arbitrary bytes as packets to a member of a pool: it stays alive, within its limits, and in an encrypted
// pool takes none of them.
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

constexpr std::size_t kMaxNodes = 50;

SerfOptions options() {
  SerfOptions serf;
  serf.swim.name = "n1";
  serf.swim.address = {"1.1.", 7946};
  serf.swim.max_nodes = kMaxNodes;
  return serf;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static env::SeededRandom random(1);
  static const Keyring none, keys = *Keyring::create({std::string(16, 'k')});
  static Envelope open = *Envelope::create({}, none, random), sealed = *Envelope::create({}, keys, random);
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  require(!sealed.open_packet(input));

  // Packets of up to 255 times 16 bytes, each behind its size, and a little time after each.
  Time now = std::chrono::hours(1);
  Serf serf(options(), 7, now);
  for (std::string_view rest = input; !rest.empty();) {
    const std::size_t length = std::size_t{static_cast<unsigned char>(rest.front())} * 16;
    const std::string_view packet = rest.substr(1, length);
    rest.remove_prefix(1 + packet.size());
    // As it came, and as a message that was in a packet.
    if (const auto message = open.open_packet(packet)) serf.receive(now, {"9.9.", 1}, *message);
    serf.receive(now, {"9.9.", 1}, packet);
    now += std::chrono::milliseconds(300);
    if (serf.next_wake() <= now) serf.wake(now);
    serf.swim().output() = {};
    serf.events().clear();
  }
  require(serf.self().status == Member::Status::kAlive);
  require(serf.swim().nodes().size() <= kMaxNodes);
  const std::string state = serf.local_state(false);
  require(read_push_pull(std::string_view(state).substr(1)).has_value());
  return 0;
}
