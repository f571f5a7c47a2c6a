#pragma once

/// \file
/// Conventions of endpoints that Consul does not have: unknown parameters are refused, and invalid input is
/// 400 wherever it is detected. Functions that return false have answered the request.

#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "lib/frontend/http/read.h"
#include "lib/frontend/http/write.h"

namespace discovery::http::v1 {

/// A URL parameter and the variable that receives it.
struct BoundParam {
  std::string_view name;
  std::variant<bool*, std::optional<Index>*, std::optional<std::chrono::system_clock::time_point>*> target;
};

/// Reads `own`, and the parameters of a blocking query into `read` if it is given.
bool parse_strictly(const Request& request, Reply& reply, std::initializer_list<BoundParam> own,
                    ReadParams* read = nullptr);

/// Reads an optional JSON body. `duration` names its duration field, which the decoder's errors do not.
template <class Policy>
bool decode_policy(const Request& request, Reply& reply, Policy& policy, const std::string& duration) {
  constexpr std::uint64_t kMaxBytes = std::uint64_t{64} << 10;
  if (refuse_large_body(request, reply, kMaxBytes)) return false;
  const Status status = request.message.body.empty() ? Status() : decode_body(request, policy);
  const bool is_duration = status.message().starts_with("Request decode failed: time: ");
  if (!status.ok()) std::move(reply).text(400, status.message() + (is_duration ? " for " + duration : ""));
  return status.ok();
}

/// As Reply::fail(), with 400 for invalid input and 409 for a conflict.
void fail_strictly(Reply reply, const Status& failure);

/// Applies a command and answers "true".
void apply_setting(Request& request, Reply reply, model::Command command);

}  // namespace discovery::http::v1
