#include "lib/sdk/backends/kubernetes/message.h"

#include <algorithm>
#include <charconv>
#include <functional>

#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/driver/instance_json.h"

namespace discovery::backends::kubernetes {
namespace {

constexpr std::string_view kEnvelopeMagic("k8s\0", 4);
/// Bounds the memory that reading one message can take.
constexpr std::size_t kMaxMessageFields = 1'000'000;
constexpr std::uint64_t kAbsentNumber = std::uint64_t{1} << 63;

std::string_view value_in(const Message::Pairs& pairs, std::string_view name) {
  const auto found =
      std::find_if(pairs.begin(), pairs.end(), [&](const auto& pair) { return pair.first == name; });
  return found == pairs.end() ? std::string_view() : found->second;
}

}  // namespace

std::size_t Message::digest() const { return json_ ? 0 : std::hash<std::string_view>()(bytes_) | 1U; }

codec::Value Message::member(Field field, codec::Kind kind) const {
  const codec::Value value = member_of(json_, field.name);
  if (json_.kind() != codec::Kind::kObject || (value && value.kind() != kind)) *malformed_ = true;
  return value && value.kind() == kind ? value : codec::Value();
}

template <class T>
T Message::read(Field field, T absent) const {
  if (!reader_) reader_.emplace(bytes_, kMaxMessageFields);
  reader_->field(field.number, absent);
  if (!reader_->ok()) *malformed_ = true;
  return absent;
}

std::string_view Message::text(Field field) const {
  if (!json_) return read(field, std::string_view());
  const codec::Value value = member(field, codec::Kind::kString);
  return value ? value.text() : std::string_view();
}

std::optional<std::int64_t> Message::number(Field field) const {
  if (!json_) {
    const std::uint64_t value = read(field, kAbsentNumber);
    return value == kAbsentNumber ? std::nullopt : std::optional(static_cast<std::int64_t>(value));
  }
  const codec::Value value = member_of(json_, field.name);
  if (value && !value.to_signed()) *malformed_ = true;
  return value ? value.to_signed() : std::nullopt;
}

std::optional<bool> Message::flag(Field field) const {
  if (!json_) {
    const std::optional<std::int64_t> value = number(field);
    return value ? std::optional(*value != 0) : std::nullopt;
  }
  const codec::Value value = member(field, codec::Kind::kBool);
  return value ? std::optional(value.truth()) : std::nullopt;
}

Message Message::child(Field field) const {
  if (!json_) return {text(field), *malformed_};
  const codec::Value value = member(field, codec::Kind::kObject);
  return value ? Message(value, *malformed_) : Message(std::string_view(), *malformed_);
}

std::vector<Message> Message::children(Field field) const {
  std::vector<Message> found;
  if (json_) {
    for_each_child(member(field, codec::Kind::kArray),
                   [&](std::string_view, codec::Value value) { found.emplace_back(value, *malformed_); });
    return found;
  }
  const std::vector<std::string_view> parts = texts(field);
  found.reserve(parts.size());
  for (const std::string_view bytes : parts) found.emplace_back(bytes, *malformed_);
  return found;
}

std::vector<std::string_view> Message::texts(Field field) const {
  if (!json_) return read(field, std::vector<std::string_view>());
  std::vector<std::string_view> found;
  for_each_child(member(field, codec::Kind::kArray), [&](std::string_view, codec::Value value) {
    value.kind() == codec::Kind::kString ? found.push_back(value.text()) : void(*malformed_ = true);
  });
  return found;
}

Message::Pairs Message::pairs(Field field) const {
  Pairs found;
  if (!json_) {
    for (const Message& entry : children(field)) found.emplace_back(entry.text({1, ""}), entry.text({2, ""}));
    return found;
  }
  for_each_child(member(field, codec::Kind::kObject), [&](std::string_view name, codec::Value value) {
    value.kind() == codec::Kind::kString ? void(found.emplace_back(name, value.text()))
                                         : void(*malformed_ = true);
  });
  return found;
}

Document::Document(std::string_view bytes) : root_(std::string_view(), malformed_) {
  if (!bytes.starts_with('{')) {
    root_ = unwrap(bytes);
  } else if (Result<codec::Tree> tree = codec::parse_json(bytes); tree.ok()) {
    root_ = Message(tree_.emplace(*std::move(tree)).root(), malformed_);
  } else {
    malformed_ = true;
  }
}

Message Document::unwrap(std::string_view bytes) {
  if (!bytes.starts_with(kEnvelopeMagic)) return {bytes, malformed_};
  return Message(bytes.substr(kEnvelopeMagic.size()), malformed_).child({2, "raw"});
}

Message Document::event_object() {
  const Message object = root_.child({2, "object"});
  return root_.is_json() ? object : unwrap(object.text({1, "raw"}));
}

Index to_version(std::string_view resource_version) {
  Index version = 0;
  const char* const end = resource_version.data() + resource_version.size();
  return std::from_chars(resource_version.data(), end, version).ptr == end ? version : 0;
}

ObjectMeta meta_of(const Message& object) {
  const Message meta = object.child(kMetadata);
  return {meta.text({1, "name"}), meta.text({5, "uid"}), to_version(meta.text({6, "resourceVersion"}))};
}

std::string_view label_of(const Message& object, std::string_view name) {
  return value_in(object.child(kMetadata).pairs({11, "labels"}), name);
}

std::string_view annotation_of(const Message& object, std::string_view name) {
  return value_in(object.child(kMetadata).pairs({12, "annotations"}), name);
}

Status failure_of(const Message& status) {
  return failure_of(status.number({6, "code"}).value_or(0), status.text({3, "message"}));
}

Status failure_of(std::int64_t http_status, std::string_view explanation) {
  const auto as = [&](Code code, base::Reason reason = base::Reason::kNone) {
    return base::failure(
        code, reason,
        "HTTP " + std::to_string(http_status) + (explanation.empty() ? "" : ": ") + std::string(explanation));
  };
  switch (http_status) {
    case 400:
    case 422:
      return as(Code::kInvalidArgument);
    case 401:
      return as(Code::kUnauthenticated);
    case 403:
      return as(Code::kPermissionDenied);
    case 404:
      return as(Code::kNotFound);
    case 409:
      return as(Code::kConflict);
    case 413:
      return as(Code::kResourceExhausted, base::Reason::kTooLarge);
    case 429:
      return as(Code::kUnavailable, base::Reason::kNotBegun);
    default:
      return as(Code::kUnavailable);
  }
}

void EventSplitter::add(std::string_view bytes) {
  if (taken_ > 0) buffer_ = buffer_.substr(std::exchange(taken_, 0));
  buffer_ += bytes;
}

Result<std::string_view> EventSplitter::next() {
  constexpr std::size_t kLengthBytes = 4;
  const auto too_large = [] { return Status(Code::kUnavailable, "an event is larger than 64 MiB"); };
  while (taken_ < buffer_.size()) {
    const std::string_view rest = std::string_view(buffer_).substr(taken_);
    // No valid length begins with one of these bytes.
    if (rest.front() == '\n' || rest.front() == '\r') {
      ++taken_;
    } else if (rest.front() == '{') {
      const std::size_t end = rest.find('\n', std::exchange(searched_, rest.size()));
      if (end == std::string_view::npos)
        return rest.size() > kMaxResponseBytes ? too_large() : Result(std::string_view());
      taken_ += end + 1;
      searched_ = 0;
      return rest.substr(0, end);
    } else {
      if (rest.size() < kLengthBytes) break;
      std::size_t length = 0;
      for (const char byte : rest.substr(0, kLengthBytes))
        length = length << 8 | static_cast<unsigned char>(byte);
      if (length > kMaxResponseBytes) return too_large();
      if (rest.size() - kLengthBytes < length) break;
      taken_ += kLengthBytes + length;
      if (length > 0) return rest.substr(kLengthBytes, length);
    }
  }
  return std::string_view();
}

}  // namespace discovery::backends::kubernetes
