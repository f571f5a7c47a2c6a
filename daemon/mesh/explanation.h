#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "daemon/cli/api_client.h"
#include "daemon/cli/reply.h"

namespace discovery::cli {

struct Finding {
  /// From best to worst.
  enum class Grade : std::uint8_t { kGood, kNote, kPartial, kUnknown, kFail };
  Grade grade = Grade::kGood;
  std::string topic{};
  std::string text{};
};

using GetJson = std::function<Result<rapidjson::Document>(const ApiRequest&)>;

/// Checks each condition for a connection between two services, using only reads of the HTTP API. `now` is an
/// RFC 3339 time in UTC.
std::vector<Finding> explain_connection(const GetJson& get, const std::string& source,
                                        const std::string& destination, const std::string& now);

}  // namespace discovery::cli
