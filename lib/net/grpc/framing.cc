#include "lib/net/grpc/framing.h"

#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"

namespace discovery::grpc {

std::optional<Prefix> read_prefix(std::string_view bytes) {
  if (bytes.size() < Prefix::kBytes) return std::nullopt;
  Prefix prefix{.compressed = bytes.front() != '\0'};
  for (const char byte : bytes.substr(1, 4))
    prefix.message_bytes = prefix.message_bytes << 8U | static_cast<unsigned char>(byte);
  return prefix;
}

std::string frame(std::string_view message) {
  std::string out(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) out += static_cast<char>(message.size() >> shift & 0xFFU);
  out += message;
  return out;
}

std::optional<std::string_view> only_message(std::string_view body) {
  const std::optional<Prefix> prefix = read_prefix(body);
  if (!prefix || prefix->compressed || prefix->message_bytes != body.size() - Prefix::kBytes)
    return std::nullopt;
  return body.substr(Prefix::kBytes);
}

std::vector<http2::Field> response_head() {
  return {{":status", "200"}, {"content-type", std::string(kContentType)}};
}

std::vector<http2::Field> trailers(StatusCode code, std::string_view message) {
  constexpr std::size_t kMaxMessageBytes = 2048;
  constexpr std::string_view kUnescaped = " !\"#$&'()*+,/:;<=>?@[\\]^`{|}";
  std::vector<http2::Field> fields = {{"grpc-status", std::to_string(static_cast<int>(code))}};
  message = base::trim(message.substr(0, kMaxMessageBytes));
  if (!message.empty()) fields.push_back({"grpc-message", base::percent_encode(message, kUnescaped)});
  return fields;
}

std::vector<http2::Field> trailers_only(StatusCode code, std::string_view message) {
  std::vector<http2::Field> fields = response_head();
  for (http2::Field& field : trailers(code, message)) fields.push_back(std::move(field));
  return fields;
}

}  // namespace discovery::grpc
