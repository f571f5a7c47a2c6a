#pragma once

/// \file
/// Objects of the Kubernetes API, in JSON or in protocol buffers, whichever the server has chosen
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/#alternate-representations-of-resources).
/// Pure.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/protobuf.h"
#include "lib/foundation/codec/tree.h"

namespace discovery::backends::kubernetes {

/// A field's number in protocol buffers and its name in JSON.
struct Field {
  unsigned number;
  std::string_view name;
};

/// A view of an object. An absent field reads as empty; one of another type also sets the flag `malformed`,
/// which all parts of an object share.
class Message {
 public:
  using Pairs = std::vector<std::pair<std::string_view, std::string_view>>;

  Message(codec::Value json, bool& malformed) : json_(json), malformed_(&malformed) {}
  Message(std::string_view bytes, bool& malformed) : bytes_(bytes), malformed_(&malformed) {}

  /// The same object with a flag of its own.
  Message judged_by(bool& malformed) const {
    return json_ ? Message(json_, malformed) : Message(bytes_, malformed);
  }
  bool is_json() const { return static_cast<bool>(json_); }
  /// Equal for equal protocol buffers; 0 for JSON.
  std::size_t digest() const;

  /// Also the bytes of a timestamp, which differ when the time does.
  std::string_view text(Field field) const;
  std::optional<std::int64_t> number(Field field) const;
  std::optional<bool> flag(Field field) const;
  Message child(Field field) const;
  std::vector<Message> children(Field field) const;
  std::vector<std::string_view> texts(Field field) const;
  Pairs pairs(Field field) const;

 private:
  /// None unless it is there and of that kind.
  codec::Value member(Field field, codec::Kind kind) const;
  template <class T>
  T read(Field field, T absent) const;

  codec::Value json_;
  std::string_view bytes_;
  mutable std::optional<codec::ProtobufReader> reader_;
  bool* malformed_;
};

/// The body of a response or a watch event. Messages are valid as long as it and its bytes are.
class Document {
 public:
  explicit Document(std::string_view bytes);
  Document(const Document&) = delete;
  Document& operator=(const Document&) = delete;

  const Message& root() const { return root_; }
  /// The object of a watch event.
  Message event_object();
  bool malformed() const { return malformed_; }

 private:
  Message unwrap(std::string_view bytes);

  bool malformed_ = false;
  std::optional<codec::Tree> tree_;
  Message root_;
};

inline constexpr Field kMetadata{1, "metadata"};

struct ObjectMeta {
  std::string_view name;
  std::string_view uid;
  Index version = 0;  ///< its resourceVersion; 0 if that is not a number
};
ObjectMeta meta_of(const Message& object);
Index to_version(std::string_view resource_version);
/// Empty if there is none.
std::string_view label_of(const Message& object, std::string_view name);
std::string_view annotation_of(const Message& object, std::string_view name);

/// The error for a Status object, or for an HTTP status with its explanation.
Status failure_of(const Message& status);
Status failure_of(std::int64_t http_status, std::string_view explanation);

/// Splits the body of a watch into events: lines of JSON, or protocol buffers after their length.
class EventSplitter {
 public:
  void add(std::string_view bytes);
  /// The next complete event, valid until add(); empty if there is none. kUnavailable beyond 64 MiB.
  Result<std::string_view> next();

 private:
  std::string buffer_;
  std::size_t taken_ = 0;
  std::size_t searched_ = 0;  // bytes after taken_ without a newline
};

}  // namespace discovery::backends::kubernetes
