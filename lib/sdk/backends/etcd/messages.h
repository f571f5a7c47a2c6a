#pragma once

/// \file
/// The messages of etcd's v3 API (https://etcd.io/docs/v3.6/learning/api/). Decoded texts are views into the
/// message. Decoding fails with kUnavailable. Pure.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::backends::etcd {

using LeaseId = std::uint64_t;

/// A lease as etcdctl prints it, and as the keys of locks end.
std::string lease_text(LeaseId lease);
/// 0 if `text` is not such a text.
LeaseId parse_lease(std::string_view text);

/// The cluster ID in the header of any response; 0 if it has none.
std::uint64_t decode_cluster_id(std::string_view message);

/// The keys from `key` up to but not including `end`. An empty `end` means `key` alone, and "\0" no limit.
struct KeySpan {
  std::string key{};
  std::string end{};

  static KeySpan of_prefix(std::string prefix);
  bool contains(std::string_view other) const;
};

struct KeyValue {
  std::string_view key{};
  std::string_view value{};
  Index created = 0;
  Index modified = 0;
  LeaseId lease = 0;
};

struct RangeRequest {
  KeySpan span{};
  std::size_t limit = 0;
  Index revision = 0;  ///< 0: the latest
  bool serializable = false;
  bool keys_only = false;
  Index modified_from = 0;  ///< omits older entries
};
std::string encode(const RangeRequest& request);

struct RangeResponse {
  Index revision = 0;
  std::vector<KeyValue> entries{};
  bool more = false;
  std::uint64_t count = 0;  ///< of all keys in the span, whatever the limit and the filter
};
Result<RangeResponse> decode_range(std::string_view message);

/// Builds a transaction. The revisions of an absent key are 0.
class TxnRequest {
 public:
  void require_modified(std::string_view key, Index revision);
  void require_created(std::string_view key, Index revision);
  void put(std::string_view key, std::string_view value, LeaseId lease = 0);
  void erase(const KeySpan& span);
  void read(const RangeRequest& request);
  /// Is run instead of the others if a condition fails.
  void read_on_failure(const RangeRequest& request);

  const std::string& message() const noexcept { return message_; }

 private:
  void require(std::string_view key, unsigned target, Index revision);
  void add_operation(unsigned branch, unsigned kind, const std::string& request);

  std::string message_;
};

struct TxnResponse {
  Index revision = 0;
  bool succeeded = false;
  std::vector<RangeResponse> reads{};  ///< of the branch that ran, in order
};
Result<TxnResponse> decode_txn(std::string_view message);

std::string encode_watch(const KeySpan& span, Index from_revision, std::uint64_t id);
std::string encode_watch_cancellation(std::uint64_t id);

struct WatchEvent {
  bool deleted = false;
  KeyValue entry{};
};
struct WatchResponse {
  std::uint64_t id = 0;
  bool created = false;
  bool cancelled = false;
  Index compacted = 0;  ///< set if the revisions that the watch needs are gone
  std::string_view reason{};
  std::vector<WatchEvent> events{};
};
Result<WatchResponse> decode_watch(std::string_view message);

/// A LeaseGrantRequest has the TTL in seconds; those to keep and revoke a lease have its ID.
std::string encode_lease_request(std::uint64_t number);
struct LeaseResponse {
  LeaseId id = 0;
  bool alive = false;
};
/// Of LeaseGrant and LeaseKeepAlive.
Result<LeaseResponse> decode_lease(std::string_view message);

std::string encode_authenticate(std::string_view user, std::string_view password);
Result<std::string_view> decode_token(std::string_view message);

}  // namespace discovery::backends::etcd
