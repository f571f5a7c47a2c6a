// The file heartbeat-ages, followed by a leader's plans. The parts are separated by "||".

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "lib/agent/agentless/plan.h"
#include "lib/foundation/codec/msgpack.h"

namespace {

namespace agentless = discovery::agentless;
namespace codec = discovery::codec;

void check_round_trip(const agentless::SilenceCopy& copy) {
  agentless::SilencePage saved;
  if (!codec::from_msgpack(codec::to_msgpack(copy.snapshot()), saved).ok()) std::abort();
  agentless::SilenceCopy loaded;
  loaded.apply(saved);
  if (loaded.size() != copy.size()) std::abort();
  for (const agentless::SilenceEntry& entry : saved.entries) {
    const discovery::Duration age = copy.silence_of(entry.check);
    if (age < discovery::Duration::zero() || age != loaded.silence_of(entry.check)) std::abort();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto next_part = [&] {
    const std::string_view part = input.substr(0, input.find("||"));
    input.remove_prefix(part.size() < input.size() ? part.size() + 2 : part.size());
    return part;
  };
  agentless::SilenceCopy copy;
  if (agentless::SilencePage file; codec::from_msgpack(next_part(), file).ok()) copy.apply(file);
  check_round_trip(copy);
  while (!input.empty()) {
    if (agentless::CheckPlan plan; codec::from_msgpack(next_part(), plan).ok()) copy.apply(plan.silences);
    check_round_trip(copy);
  }
  return 0;
}
