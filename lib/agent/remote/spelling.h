#pragma once

#include <concepts>
#include <string>
#include <string_view>
#include <type_traits>

#include <discovery/status.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/command.h"
#include "lib/model/query.h"
#include "lib/net/http1/client.h"

namespace discovery::remote {

/// The archive of bodies for other agents: as codec::JsonWriter, but what says nothing (zero, false, empty,
/// null) is left out everywhere, since an older agent refuses members that it does not know.
class LeanWriter {
 public:
  /// `out` must outlive it.
  explicit LeanWriter(codec::JsonWriter& out) : out_(out) {}

  /// Any value that describe.h names.
  template <class T>
  void value(const T& value) {
    using codec::detail::kIsMap;
    using codec::detail::kIsOptional;
    using codec::detail::kIsShared;
    using codec::detail::kIsText;
    using codec::detail::kIsVector;
    if constexpr (std::is_arithmetic_v<T> || kIsText<T> || std::same_as<T, codec::Opaque> ||
                  std::convertible_to<const T&, std::string_view>) {
      out_.value(value);
    } else if constexpr (kIsVector<T>) {
      out_.begin_array();
      for (const auto& item : value) {
        out_.element();
        this->value(item);
      }
      out_.end_array();
    } else if constexpr (kIsMap<T>) {
      out_.begin_object();
      for (const auto& [name, item] : value) {
        out_.key(name);
        this->value(item);
      }
      out_.end_object();
    } else if constexpr (kIsOptional<T> || kIsShared<T>) {
      this->value(*value);  // an empty one is left out
    } else {
      out_.begin_object();
      describe(*this, value);
      out_.end_object();
    }
  }

  /// \name What describe() calls
  /// @{
  template <class T>
  void field(std::string_view name, const T& value, const codec::FieldOptions& = {}) {
    if constexpr (std::same_as<T, std::string_view>) {
      if (value.empty()) return;
    } else {
      if (codec::detail::is_empty(value)) return;
    }
    out_.key(name);
    this->value(value);
  }
  /// As field(), whatever it says.
  template <class T>
  void always(std::string_view name, const T& value) {
    out_.key(name);
    this->value(value);
  }
  void bytes(std::string_view name, std::string_view bytes, const codec::FieldOptions& = {}) {
    out_.bytes(name, bytes, {.omit_empty = true});
  }
  void duration(std::string_view name, Duration duration, const codec::FieldOptions& = {}) {
    out_.duration(name, duration, {.omit_empty = true});
  }
  /// @}

 private:
  codec::JsonWriter& out_;
};

/// A record as such a body.
template <class T>
std::string to_lean_json(const T& record) {
  std::string out;
  codec::JsonWriter writer(out);
  LeanWriter(writer).value(record);
  return out;
}

// --- spelling ----------------------------------------------------------------------------------------------
// Questions and changes as requests of Consul's HTTP API (https://developer.hashicorp.com/consul/api-docs).

/// A request's target, put together.
class Target {
 public:
  /// `path` is encoded already.
  explicit Target(std::string path) : text_(std::move(path)) {}

  Target& add(std::string_view name);
  Target& add(std::string_view name, std::string_view value);
  /// Unless it is empty.
  Target& add_if(std::string_view name, std::string_view value);

  std::string take() && { return std::move(text_); }

 private:
  void separate();

  std::string text_;
  bool has_query_ = false;
};

/// What asks a question; of `read` everything counts but the token, the wait only beside an index.
/// kInvalidArgument: it cannot be asked over HTTP. Pure.
Result<http1::ClientRequest> spell(const model::Query& query, const model::Read& read,
                                   std::string_view datacenter);

/// Whether the endpoint of a question has blocking queries.
bool can_wait(const model::Query& query) noexcept;

/// Whether a key can be in a path: agents clean paths, and so would take it for another one.
/// kInvalidArgument. Pure.
Status check_key(std::string_view key);

/// A change as a request.
struct SpelledCommand {
  http1::ClientRequest message;
  bool repeatable = true;  ///< doing it twice is as good as doing it once
};

/// What makes a change. kInvalidArgument: it cannot be made over HTTP. kResourceExhausted: a transaction of
/// more operations than `max_operations`. Pure.
Result<SpelledCommand> spell(const model::Command& command, std::string_view datacenter,
                             std::size_t max_operations);

/// What renews a session. kInvalidArgument: there is no id. Pure.
Result<http1::ClientRequest> spell_renewal(std::string_view session, std::string_view datacenter);

}  // namespace discovery::remote
