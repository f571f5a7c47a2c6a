#include "lib/cluster/peering/token.h"

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::peering {

template <class Archive, codec::Described<Token> R>
void describe(Archive& archive, R& token) {
  archive.field("CA", token.ca, {.null_if_empty = true});
  archive.field("ManualServerAddresses", token.manual_addresses, {.null_if_empty = true});
  archive.field("ServerAddresses", token.addresses, {.null_if_empty = true});
  archive.field("ServerName", token.server_name);
  archive.field("PeerID", token.peering_id);
  archive.field("EstablishmentSecret", token.secret);
  archive.field("Remote", token.remote);
}

std::string encode_token(const Token& token) { return base::encode_base64(codec::to_json(token)); }

Result<Token> decode_token(std::string_view text) {
  const Result<std::string> json = base::decode_base64(base::trim(text));
  if (!json.ok()) return invalid_argument("failed to decode token: " + json.status().message());
  Token token;
  const codec::JsonReadOptions lenient{.ignore_unknown_fields = true, .allow_trailing_data = false};
  if (Status status = codec::from_json(*json, token, lenient); !status.ok())
    return status.message() == "unexpected EOF" ? invalid_argument("the peering token is truncated") : status;
  for (const std::string& certificate : token.ca) {
    if (certificate.find("-----BEGIN ") == std::string::npos)
      return invalid_argument("peering token invalid CA: no PEM-encoded data found");
  }
  if (token.addresses.empty() && token.manual_addresses.empty())
    return invalid_argument("peering token server addresses value is empty");
  if (Status status = check_addresses(token.manual_addresses); !status.ok()) return status;
  if (Status status = check_addresses(token.addresses); !status.ok()) return status;
  if (!token.ca.empty() && token.server_name.empty())
    return invalid_argument("peering token server name value is empty");
  if (token.peering_id.empty()) return invalid_argument("peering token peer ID value is empty");
  return token;
}

Status check_addresses(const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    const auto parts = base::split_host_port(address);
    if (!parts.ok() || parts->second == 0 || address.starts_with(':') ||
        address.find('/') != std::string::npos)
      return invalid_argument(address + " is not a valid peering server address");
  }
  return {};
}

}  // namespace discovery::peering
