// The gossip tags that the doctor reads. The input's lines are a name, a release, a build and conditions.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/diagnosis/cluster_check.h"
#include "lib/foundation/base/strings.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace diagnosis = discovery::diagnosis;
  const std::string input(data, data + size);
  std::vector<std::string_view> lines = discovery::base::split(input, '\n');
  lines.resize(4);
  const diagnosis::AgentFacts agent{.name = std::string(lines[0]),
                                    .release = std::string(lines[1]),
                                    .build = std::string(lines[2]),
                                    .conditions = diagnosis::decode_conditions(lines[3]),
                                    .server = size % 2 == 0};
  const auto again = diagnosis::decode_conditions(diagnosis::encode_conditions(agent.conditions, 512));
  if (!std::ranges::is_permutation(again, agent.conditions)) std::abort();
  const diagnosis::ClusterFacts cluster{{agent, {.name = "self", .release = "0.3.0"}}};
  for (const diagnosis::Problem& problem : diagnose(cluster, diagnosis::Time(std::chrono::days(20'000)))) {
    const auto is_control = [](unsigned char c) { return c < ' '; };
    if (std::ranges::any_of(problem.node + problem.message, is_control)) std::abort();
  }
  return 0;
}
