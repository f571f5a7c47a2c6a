#pragma once

/// \file
/// What is put around messages on their way: a label that keeps pools apart, encryption, a checksum and
/// compression, as memberlist does.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/gossip/keyring.h"
#include "lib/cluster/gossip/wire.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/nettle/aes_gcm.h"

namespace discovery::gossip {

struct EnvelopeOptions {
  std::string label{};
  bool compress = true;
  bool verify_incoming = true;  ///< in an encrypted pool: takes nothing that is not encrypted
  bool verify_outgoing = true;  ///< in an encrypted pool: sends nothing that is not encrypted
};

/// Seals and opens packets and streams. Threads: not shared. Blocks: never, but create() loads Nettle the
/// first time that there is a key.
class Envelope {
 public:
  /// The keyring may change, but not to or from an empty one; it and `random` outlive this. kUnavailable.
  static Result<Envelope> create(EnvelopeOptions options, const Keyring& keyring, env::Random& random);

  bool encrypted() const noexcept { return !keyring_->empty(); }
  /// How many bytes it puts around a packet at most, apart from a checksum.
  std::size_t overhead() const noexcept;

  std::string seal_packet(std::string_view message, bool checksum);
  /// The message in a packet; nothing if it is not for this pool, damaged or forged. Valid until the next
  /// call.
  std::optional<std::string_view> open_packet(std::string_view packet);

  /// A message for a stream; `opens` if this side has opened it, and says so by the label.
  std::string seal_stream(std::string_view message, bool opens);

  /// What a packet may hold, uncompressed.
  static constexpr std::size_t kMaxPacket = 65536;
  /// What a stream may bring, as it comes and uncompressed.
  static constexpr std::size_t kMaxStream = std::size_t{20} << 20, kMaxInflated = std::size_t{40} << 20;

 private:
  friend class StreamReader;
  Envelope(EnvelopeOptions options, const Keyring& keyring, env::Random& random)
      : options_(std::move(options)), keyring_(&keyring), random_(&random) {}

  Status refresh_keys();
  void encrypt(std::string_view plain, const std::string& associated, std::string& out);
  bool decrypt(std::string_view sealed, const std::string& associated, std::string& out);

  EnvelopeOptions options_;
  const Keyring* keyring_;
  env::Random* random_;
  std::uint64_t version_ = ~std::uint64_t{0};
  std::vector<tls::AesGcm> ciphers_;  // in the keyring's order
  std::string plain_, inflated_;
};

/// Collects one message from a stream, however it comes in pieces. Looks at each byte a few times at most.
/// Threads: not shared.
class StreamReader {
 public:
  /// Whether the other side has opened the stream. The envelope outlives this.
  StreamReader(Envelope& envelope, bool accepted) : envelope_(envelope), label_expected_(accepted) {}

  /// Takes what has come. True once there is a whole message. Errors, with memberlist's texts where it has
  /// them, are for the other side to hear: kInvalidArgument, kPermissionDenied, kResourceExhausted.
  Result<bool> add(std::string_view bytes);
  /// The message with its type. REQUIRES: add() has returned true.
  std::string_view message() const noexcept { return message_; }
  /// How much memory it holds.
  std::size_t size() const noexcept { return buffer_.size() + opened_.size(); }

 private:
  Result<bool> look();
  Result<bool> take_label();
  Result<bool> open_encrypted();
  Result<bool> inflate(std::string_view message, bool whole);
  Result<bool> measure(std::string_view message);
  Result<bool> wait_for(const RecordReader& reader, std::string_view message);

  Envelope& envelope_;
  bool label_expected_;
  std::string buffer_, opened_;
  std::size_t start_ = 0;         // of the message in buffer_, behind a label
  std::uint64_t needed_ = 1;      // so many bytes must be there before looking again makes sense
  std::size_t scanned_ = 0;       // of an uncompressed push/pull: what has been looked at
  std::uint64_t nodes_left_ = 0;  // of it: members that have still to come
  std::uint64_t user_state_size_ = 0;
  std::string_view message_;
};

}  // namespace discovery::gossip
