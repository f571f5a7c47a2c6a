#pragma once

/// \file
/// Peering tokens: JSON in Base64, as Consul has them. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "lib/model/mesh/peering.h"

namespace discovery::peering {

struct Token {
  std::vector<std::string> ca;
  std::vector<std::string> manual_addresses;
  std::vector<std::string> addresses;
  std::string server_name;
  std::string peering_id;
  std::string secret;
  model::PeerPlace remote;
};

std::string encode_token(const Token& token);
/// kInvalidArgument with Consul's text.
Result<Token> decode_token(std::string_view text);

/// kInvalidArgument unless each is "host:port".
Status check_addresses(const std::vector<std::string>& addresses);

}  // namespace discovery::peering
