#include "lib/cluster/gossip/envelope.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/deflate/crc32.h"

namespace discovery::gossip {
namespace {

constexpr std::size_t kChecksumHeader = 5;  // its type and four bytes
constexpr std::size_t kStreamHeader = 5;    // encryption's type and a length of four bytes
/// Version, nonce and tag.
constexpr std::size_t kEncryption = 1 + tls::AesGcm::kNonceSize + tls::AesGcm::kTagSize;
/// Versions of encryption: the older one fills messages up to whole blocks, the newer one, which is sent,
/// does not.
constexpr char kPadded = 0, kPlain = 1;
/// Below it hardly anything gets smaller by compression.
constexpr std::size_t kWorthCompressing = 96;
/// A member in a push/pull: its name, what it says of itself, and a little besides.
constexpr std::size_t kMaxNodeState = 4096;

char type(MessageType message) { return static_cast<char>(message); }

void append_number(std::string& out, std::uint32_t number) {
  for (int shift = 24; shift >= 0; shift -= 8) out += static_cast<char>(number >> shift & 0xFF);
}

std::uint32_t read_number(std::string_view bytes) {
  std::uint32_t number = 0;
  for (const char byte : bytes.substr(0, 4)) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

}  // namespace

// --- packets ------------------------------------------------------------------------------------------

Result<Envelope> Envelope::create(EnvelopeOptions options, const Keyring& keyring, env::Random& random) {
  Envelope envelope(std::move(options), keyring, random);
  if (Status status = envelope.refresh_keys(); !status.ok()) return status;
  return envelope;
}

Status Envelope::refresh_keys() {
  if (version_ == keyring_->version()) return {};
  std::vector<tls::AesGcm> ciphers;
  for (const std::string& key : keyring_->keys()) {
    Result<tls::AesGcm> cipher = tls::AesGcm::create(key);
    if (!cipher.ok()) return cipher.status();
    ciphers.push_back(*std::move(cipher));
  }
  ciphers_ = std::move(ciphers);
  version_ = keyring_->version();
  return {};
}

std::size_t Envelope::overhead() const noexcept {
  return (options_.label.empty() ? 0 : 2 + options_.label.size()) + (encrypted() ? kEncryption : 0);
}

void Envelope::encrypt(std::string_view plain, const std::string& associated, std::string& out) {
  (void)refresh_keys();  // without memory for the new keys the old ones go on
  const std::array<std::uint64_t, 2> drawn = {random_->next(), random_->next()};
  std::array<char, tls::AesGcm::kNonceSize> nonce{};
  std::memcpy(nonce.data(), drawn.data(), nonce.size());
  out += kPlain;
  out.append(nonce.data(), nonce.size());
  ciphers_.front().seal({nonce.data(), nonce.size()}, associated, plain, out);
}

bool Envelope::decrypt(std::string_view sealed, const std::string& associated, std::string& out) {
  (void)refresh_keys();
  out.clear();
  if (sealed.size() < kEncryption || (sealed.front() != kPadded && sealed.front() != kPlain)) return false;
  const std::string_view nonce = sealed.substr(1, tls::AesGcm::kNonceSize);
  const bool opened = std::any_of(ciphers_.begin(), ciphers_.end(), [&](tls::AesGcm& cipher) {
    return cipher.open(nonce, associated, sealed.substr(1 + nonce.size()), out);
  });
  if (!opened || sealed.front() == kPlain) return opened;
  const std::size_t padding = out.empty() ? 0 : static_cast<unsigned char>(out.back());
  if (padding == 0 || padding > 16 || padding > out.size()) return false;
  out.resize(out.size() - padding);
  return true;
}

std::string Envelope::seal_packet(std::string_view message, bool with_checksum) {
  std::string plain;
  if (options_.compress && message.size() >= kWorthCompressing) {
    plain = compress_message(message);
    if (plain.size() < message.size()) message = plain;
  }
  std::string out;
  if (!options_.label.empty()) {
    out = {type(MessageType::kHasLabel), static_cast<char>(options_.label.size())};
    out += options_.label;
  }
  if (!with_checksum && !(encrypted() && options_.verify_outgoing)) return out.append(message);
  std::string checked;
  if (with_checksum) {
    checked += type(MessageType::kHasCrc);
    append_number(checked, base::crc32(message));
    checked += message;
    message = checked;
  }
  if (!encrypted() || !options_.verify_outgoing) return out.append(message);
  encrypt(message, options_.label, out);
  return out;
}

std::optional<std::string_view> Envelope::open_packet(std::string_view packet) {
  std::string_view label;
  if (packet.size() > 2 && packet.front() == type(MessageType::kHasLabel)) {
    label = packet.substr(2, static_cast<unsigned char>(packet[1]));
    packet.remove_prefix(2 + label.size());
  }
  if (label != options_.label) return std::nullopt;
  if (encrypted()) {
    if (decrypt(packet, options_.label, plain_)) {
      packet = plain_;
    } else if (options_.verify_incoming) {
      return std::nullopt;
    }
  }
  if (packet.size() >= kChecksumHeader && packet.front() == type(MessageType::kHasCrc)) {
    const std::uint32_t expected = read_number(packet.substr(1));
    packet.remove_prefix(kChecksumHeader);
    if (base::crc32(packet) != expected) return std::nullopt;
  }
  if (packet.empty()) return std::nullopt;
  if (packet.front() != type(MessageType::kCompress)) return packet;
  Compressed compressed;
  if (!decode(packet.substr(1), compressed) || compressed.algorithm != 0) return std::nullopt;
  std::optional<std::string> inflated = lzw_decompress(compressed.buffer, kMaxPacket);
  if (!inflated || inflated->empty()) return std::nullopt;
  inflated_ = *std::move(inflated);
  return inflated_;
}

// --- streams ------------------------------------------------------------------------------------------

std::string Envelope::seal_stream(std::string_view message, bool opens) {
  std::string compressed;
  if (options_.compress) message = compressed = compress_message(message);
  std::string out;
  if (opens && !options_.label.empty()) {
    out = {type(MessageType::kHasLabel), static_cast<char>(options_.label.size())};
    out += options_.label;
  }
  if (!encrypted() || !options_.verify_outgoing) return out.append(message);
  std::string header(1, type(MessageType::kEncrypt));
  append_number(header, static_cast<std::uint32_t>(message.size() + kEncryption));
  out += header;
  encrypt(message, header + options_.label, out);
  return out;
}

Result<bool> StreamReader::add(std::string_view bytes) {
  if (buffer_.size() + bytes.size() > Envelope::kMaxStream)
    return Status(Code::kResourceExhausted, "remote state is larger than limit");
  buffer_ += bytes;
  return buffer_.size() >= needed_ ? look() : false;
}

/// Unless `message` ends where more is to come it is wrong.
Result<bool> StreamReader::wait_for(const RecordReader& reader, std::string_view message) {
  const bool whole = message.data() < buffer_.data() || message.data() >= buffer_.data() + buffer_.size();
  if (reader.missing() == 0 || whole) return invalid_argument("malformed gossip message");
  needed_ = buffer_.size() + reader.missing();
  if (needed_ > Envelope::kMaxStream)
    return Status(Code::kResourceExhausted, "remote state is larger than limit");
  return false;
}

Result<bool> StreamReader::take_label() {
  const std::string& wanted = envelope_.options_.label;
  std::string_view label;
  if (buffer_.front() == type(MessageType::kHasLabel)) {
    needed_ = buffer_.size() < 2 ? 2 : 3 + std::size_t{static_cast<unsigned char>(buffer_[1])};
    if (buffer_.size() < needed_) return false;
    label = std::string_view(buffer_).substr(2, needed_ - 3);
    start_ = needed_ - 1;
  }
  if (label != wanted) return Status(Code::kPermissionDenied, "the label does not match this pool's");
  label_expected_ = false;
  return true;
}

Result<bool> StreamReader::look() {
  if (label_expected_) {
    Result<bool> taken = take_label();
    if (!taken.ok() || !*taken) return taken;
  }
  const std::string_view message = std::string_view(buffer_).substr(start_);
  if (message.front() == type(MessageType::kEncrypt)) return open_encrypted();
  if (envelope_.encrypted() && envelope_.options_.verify_incoming)
    return base::failure(Code::kPermissionDenied, base::Reason::kGossipKey,
                         "encryption is configured but remote state is not encrypted");
  return message.front() == type(MessageType::kCompress) ? inflate(message, false) : measure(message);
}

Result<bool> StreamReader::open_encrypted() {
  if (!envelope_.encrypted())
    return base::failure(Code::kPermissionDenied, base::Reason::kGossipKey,
                         "remote state is encrypted and encryption is not configured");
  const std::string_view message = std::string_view(buffer_).substr(start_);
  needed_ = start_ + kStreamHeader;
  if (buffer_.size() < needed_) return false;
  const std::uint32_t size = read_number(message.substr(1));
  needed_ += size;
  if (needed_ > Envelope::kMaxStream)
    return Status(Code::kResourceExhausted, "remote state is larger than limit");
  if (buffer_.size() < needed_) return false;
  const std::string header(message.substr(0, kStreamHeader));
  if (!envelope_.decrypt(message.substr(kStreamHeader, size), header + envelope_.options_.label, opened_))
    return base::failure(Code::kPermissionDenied, base::Reason::kGossipKey,
                         "no installed keys could decrypt the message");
  buffer_.clear();
  if (opened_.empty()) return invalid_argument("the message is empty");
  return opened_.front() == type(MessageType::kCompress) ? inflate(opened_, true) : measure(opened_);
}

Result<bool> StreamReader::inflate(std::string_view message, bool whole) {
  RecordReader reader(message.substr(1));
  Compressed compressed;
  if (!reader.read(compressed))
    return whole ? Result<bool>(invalid_argument("malformed gossip message")) : wait_for(reader, message);
  std::optional<std::string> inflated;
  if (compressed.algorithm == 0) inflated = lzw_decompress(compressed.buffer, Envelope::kMaxInflated);
  if (!inflated || inflated->empty()) return invalid_argument("the message cannot be decompressed");
  opened_ = *std::move(inflated);
  buffer_.clear();
  return measure(opened_);
}

/// Whether a message that is as it was written is whole.
Result<bool> StreamReader::measure(std::string_view message) {
  message_ = message;
  RecordReader reader(message.substr(1));
  const auto kind = static_cast<MessageType>(message.front());
  if (kind != MessageType::kPushPull) {
    UserHeader header;  // of a user message; the others have a record and nothing behind it
    if (!reader.read(header)) return wait_for(reader, message);
    if (kind != MessageType::kUser || reader.rest().size() >= header.size) return true;
    needed_ = buffer_.size() + (header.size - reader.rest().size());
    return message.data() == opened_.data() ? Result<bool>(invalid_argument("the message is truncated"))
                                            : false;
  }
  if (scanned_ == 0) {
    PushPullHeader header;
    if (!reader.read(header)) return wait_for(reader, message);
    if (header.nodes > kMaxPushPullNodes)
      return invalid_argument("too many members (limit " + std::to_string(kMaxPushPullNodes) + ")");
    scanned_ = message.size() - reader.rest().size();
    nodes_left_ = header.nodes;
    user_state_size_ = header.user_state_size;
  }
  for (; nodes_left_ > 0; --nodes_left_) {
    const std::string_view next = message.substr(scanned_, kMaxNodeState);
    RecordReader state(next);
    NodeState node;
    if (!state.read(node))
      return next.size() == kMaxNodeState
                 ? Result<bool>(invalid_argument("a member's state is too large (limit " +
                                                 std::to_string(kMaxNodeState) + " bytes)"))
                 : wait_for(state, message);
    scanned_ += next.size() - state.rest().size();
  }
  if (message.size() - scanned_ >= user_state_size_) return true;
  if (message.data() == opened_.data()) return invalid_argument("the message is truncated");
  needed_ = start_ + scanned_ + user_state_size_;
  return false;
}

}  // namespace discovery::gossip
