#pragma once

/// \file
/// Records to and from MessagePack, in the form of Consul's log and snapshots: a record is a map from the
/// names of its fields; those that JSON leaves out are left out here too. Strings and bytes are both raw, of
/// the specification before 2013 (no str8, no bin). The reader takes the newer forms as well.
/// https://github.com/msgpack/msgpack/blob/master/spec-old.md

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/tree.h"

namespace discovery::codec {

/// How deep a message may nest. Messages wrap values that came as JSON: what was read must never be too deep
/// to be read back.
inline constexpr std::size_t kMaxMessageDepth = 2 * kMaxTreeDepth;

namespace detail {

/// Whether a field reads as the same if it is not there.
template <class T>
bool left_out(const T& value, const FieldOptions& options) {
  if constexpr (kIsShared<T>) {
    if (options.default_if_null && !value) return true;
  }
  return options.omit_empty && is_empty(value);
}

/// Whether a field is written as what Go has where it is missing: 0, false, "" or nil.
template <class T>
bool is_zero(const T& value, const FieldOptions& options) {
  if constexpr (std::integral<T> || kIsOptional<T> || kIsShared<T>) {
    return !value;
  } else if constexpr (std::convertible_to<const T&, std::string_view>) {
    return std::string_view(value).empty();
  } else {
    return options.null_if_empty && has_no_elements(value);
  }
}

}  // namespace detail

/// Appends one value to a string. Threads: not shared. Blocks: never. There are no errors.
class MsgpackWriter {
 public:
  /// Fields that are zero may be left out of records that begin as zero where they are read.
  enum class Zeros : bool { kWritten, kLeftOut };

  /// Appends to `out`, which must outlive the writer.
  explicit MsgpackWriter(std::string& out, Zeros zeros = Zeros::kWritten) : out_(out), zeros_(zeros) {}

  /// Here a list without elements is something else than none.
  static constexpr bool kTellsNone = true;

  /// \name Primitives
  /// A map or an array is followed by as many pairs or values as it says.
  /// @{
  void map(std::size_t size);
  void array(std::size_t size);
  void null();
  void boolean(bool value);
  void integer(std::int64_t value);
  void integer(std::uint64_t value);
  void number(double value);
  /// At most 4 GiB; more is cut off.
  void raw(std::string_view bytes);
  /// The value that a JSON text stands for; text that is no JSON is null.
  void json(std::string_view text);
  /// @}

  /// Any value that describe.h names; and maps whose keys are records.
  template <class T>
  void value(const T& value);

  /// \name What describe() calls
  /// @{
  template <class T>
  void field(std::string_view name, const T& value, const FieldOptions& options = {});
  void bytes(std::string_view name, std::string_view bytes, const FieldOptions& options = {}) {
    if (detail::left_out(bytes, options)) return;
    member(name);
    options.null_if_empty&& bytes.empty() ? null() : raw(bytes);
  }
  void duration(std::string_view name, Duration duration, const FieldOptions& options = {}) {
    if (detail::left_out(duration, options)) return;
    member(name);
    integer(std::int64_t{duration.count()});
  }
  void time(std::string_view name, std::string_view rfc3339) {
    member(name);
    raw(base::to_go_time(rfc3339));
  }
  /// @}

 private:
  void member(std::string_view name) {
    ++members_;
    raw(name);
  }
  /// A record's size is known behind its members; until then one byte stands for it, at the place returned.
  std::size_t begin_record();
  void end_record(std::size_t head);

  /// \name The end of the message
  /// The parts of a record are gathered, since appending them one by one costs more than making them.
  /// @{
  struct Output;
  void put(std::string_view bytes);
  void any_raw(std::string_view bytes);
  void flush();
  /// @}

  std::string& out_;
  Zeros zeros_;
  std::size_t members_ = 0;  ///< of the record that is being written
  std::size_t depth_ = 0;    ///< in how many records that is; outside of them nothing is gathered
  std::size_t gathered_size_ = 0;
  std::array<char, 1024> gathered_;
};

/// Fills records straight from MessagePack, and needs no memory but for what it fills and for records whose
/// members come in an order of their own. What a record does not have is skipped, what is missing or nil
/// stays as it is. Time grows with the message alone, whatever is in it. After the first failure nothing more
/// is read. Threads: not shared. Blocks: never.
class MsgpackReader {
 public:
  static constexpr std::size_t kUnlimited = static_cast<std::size_t>(-1);

  /// Reads from `in`, which must outlive what is read as std::string_view. `max_elements`: of a list of
  /// records, which take more memory than their bytes may.
  explicit MsgpackReader(std::string_view in, std::size_t max_elements = kUnlimited)
      : in_(in), max_elements_(max_elements) {}

  /// The next value; false if it is not there, or is no T. Any value that describe.h names, views of texts,
  /// and maps as a list of pairs.
  template <class T>
  bool read(T& out);
  /// Passes the next value over.
  bool skip();
  /// Passes the next value over if it is nil.
  bool skip_nil();
  /// Calls `take(name)` for each member of the next value, a map; it reads or skips the member's value.
  template <class Take>
  bool each_member(Take&& take);
  /// Calls `take()` for each element of the next value, an array; it reads or skips the element.
  template <class Take>
  bool each_element(Take&& take);
  /// Puts the next value into a tree, whose source is `in` or begins with it.
  bool read(TreeBuilder& tree);

  /// What has not been read yet.
  std::string_view rest() const noexcept { return in_; }
  /// Ok, or kInvalidArgument with what is wrong.
  Status status() const;
  /// After a failure: how many bytes more, at least, would have been needed; 0 if more would not help.
  std::uint64_t missing() const noexcept { return missing_; }
  /// Collects the names of members that were skipped although they say something (no nil, zero, false or
  /// empty value, nor a map of only those), each once and at most 64. `names` outlives the reader.
  void note_skipped(std::vector<std::string_view>& names) { skipped_ = &names; }
  /// As skip(), for the value of a member that note_skipped() is to report.
  bool skip_unknown(std::string_view name);

  /// \name What describe() calls
  /// @{
  template <class T>
  void field(std::string_view name, T& out, const FieldOptions& options = {}) {
    if (members_.all != nullptr || members_.name.size() == name.size()) take_member(name, out, options);
  }
  template <class T>
  void bytes(std::string_view name, T& out, const FieldOptions& = {}) {
    field(name, out);
  }
  void duration(std::string_view name, Duration& out, const FieldOptions& = {});
  void time(std::string_view name, std::string& out);
  /// An expected member whose value is not needed. Naming it lets the record be read in one pass.
  void ignore(std::string_view name);
  /// @}

 private:
  struct Token {
    Kind kind = Kind::kNull;
    std::uint64_t number = 0;  ///< also the bits of a negative or a real one, a truth, and a container's size
    std::string_view text{};
  };
  struct Member {
    std::string_view name;
    std::string_view value;  ///< and what is behind it
    bool known = false;
  };
  /// Of the record that is being read.
  struct Members {
    std::uint64_t left = 0;  ///< behind the one that was named last
    std::string_view name{};
    bool named = false;                  ///< and its value not read yet
    std::vector<Member>* all = nullptr;  ///< if they come in another order than they are described in
  };

  Token next() {
    if (!has(1)) return {};
    const auto head = static_cast<unsigned char>(in_.front());
    in_.remove_prefix(1);
    if (head < 0x80) return {.kind = Kind::kUnsigned, .number = head};
    if (head >= 0xA0 && head < 0xC0) return text(head & 0x1FU);
    return next_long(head);
  }
  Token next_long(unsigned char head);
  std::uint64_t big_endian(std::size_t size);
  Token text(std::uint64_t size) {
    if (!has(size)) return {};
    const std::string_view text(in_.data(), size);
    in_.remove_prefix(size);
    return {.kind = Kind::kString, .text = text};
  }
  /// The next value if it is a text of up to 31 bytes, as most are; else a view without data.
  std::string_view short_text();
  /// The next value as a text; a view without data if it is nil, or after a failure.
  std::string_view any_text();
  /// Goes to the value of the next member that has this name, if there is one. `looked` begins as 0.
  bool go_to(std::string_view name, std::size_t& looked);
  bool look_up(std::string_view name, std::size_t& looked);
  void next_name();
  std::string_view name_token();
  std::string_view long_name();
  std::string_view long_text();
  std::vector<Member> take_members(std::uint64_t size);
  void note_unknown(const std::vector<Member>& members);
  bool next_is_zero();
  bool read_opaque(Opaque& out);
  template <class T>
  bool take(const Token& token, T& out);
  template <class T>
  void take_record(std::uint64_t size, T& out);
  template <class T>
  void take_member(std::string_view name, T& out, const FieldOptions& options);
  template <class T>
  void take_map(std::uint64_t size, T& out);
  template <class T>
  void take_list(std::uint64_t size, T& out);
  template <class T>
  static bool take_number(const Token& token, T& out);

  bool ok() const noexcept { return error_ == nullptr; }
  bool has(std::uint64_t size) {
    if (ok() && in_.size() >= size) return true;
    if (ok()) missing_ = size - in_.size();
    return fail("unexpected end");
  }
  bool fail(const char* error) {
    if (ok()) error_ = error;
    return false;
  }

  std::string_view in_;
  const std::size_t max_elements_;
  const char* error_ = nullptr;
  std::string_view wrong_;  ///< the member whose value is of another type
  std::uint64_t missing_ = 0;
  Members members_;
  std::vector<std::string_view>* skipped_ = nullptr;
};

/// Parses the first value of `message`, and says how many bytes it took. Errors: kInvalidArgument where the
/// message is cut off, nests deeper than kMaxMessageDepth, or has map keys that are no strings;
/// kResourceExhausted beyond kMaxTreeBytes. The tree refers to `message`. Pure and thread-safe.
Result<Tree> parse_msgpack(std::string_view message, std::size_t& taken);

/// Fills `out` from the first value of `stream`, a sequence of them, and takes it away. Errors:
/// kInvalidArgument where it is cut off or of another type. After an error `out` is filled in part. Threads:
/// safe for distinct `out`. Blocks: never.
template <class T>
Status take_msgpack(std::string_view& stream, T& out) {
  MsgpackReader reader(stream);
  if (!reader.read(out)) return reader.status();
  stream = reader.rest();
  return {};
}

/// Fills `out` from the one value that `message` holds. Errors: as take_msgpack(), and kInvalidArgument where
/// bytes follow.
template <class T>
Status from_msgpack(std::string_view message, T& out) {
  if (Status status = take_msgpack(message, out); !status.ok()) return status;
  return message.empty() ? Status() : invalid_argument("msgpack: trailing bytes after the value");
}

/// Appends `value` as MessagePack. Threads: safe for distinct strings.
template <class T>
void append_msgpack(std::string& out, const T& value) {
  MsgpackWriter(out).value(value);
}

/// `value` as MessagePack.
template <class T>
std::string to_msgpack(const T& value) {
  std::string out;
  append_msgpack(out, value);
  return out;
}

template <class T>
void MsgpackWriter::value(const T& value) {
  if constexpr (std::same_as<T, bool>) {
    boolean(value);
  } else if constexpr (std::signed_integral<T>) {
    integer(static_cast<std::int64_t>(value));
  } else if constexpr (std::unsigned_integral<T>) {
    integer(static_cast<std::uint64_t>(value));
  } else if constexpr (std::floating_point<T>) {
    number(value);
  } else if constexpr (std::convertible_to<const T&, std::string_view>) {
    raw(value);
  } else if constexpr (std::same_as<T, Opaque>) {
    json(value.json);
  } else if constexpr (detail::kIsVector<T>) {
    array(value.size());
    for (const auto& item : value) this->value(item);
  } else if constexpr (requires { typename T::mapped_type; } || detail::kIsMap<T>) {
    map(value.size());
    for (const auto& [name, item] : value) {
      this->value(name);
      this->value(item);
    }
  } else if constexpr (detail::kIsOptional<T> || detail::kIsShared<T>) {
    if (!value) return null();
    this->value(*value);
  } else {
    const std::size_t outer = std::exchange(members_, 0);
    const std::size_t head = begin_record();
    describe(*this, value);
    end_record(head);
    members_ = outer;
  }
}

template <class T>
void MsgpackWriter::field(std::string_view name, const T& value, const FieldOptions& options) {
  if (detail::left_out(value, options)) return;
  if (zeros_ == Zeros::kLeftOut && detail::is_zero(value, options)) return;
  member(name);
  if (options.null_if_empty && detail::has_no_elements(value)) return null();
  this->value(value);
}

template <class T>
bool MsgpackReader::read(T& out) {
  if constexpr (std::same_as<T, std::string_view> || detail::kIsText<T>) {
    if (const std::string_view text = any_text(); text.data() != nullptr) out = text;
    return ok();
  } else if (skip_nil()) {
    return true;
  } else if constexpr (detail::kIsOptional<T>) {
    return read(out.emplace());
  } else if constexpr (detail::kIsShared<T>) {
    auto target = std::make_shared<std::remove_const_t<typename T::element_type>>();
    read(*target);
    out = std::move(target);
    return ok();
  } else if constexpr (std::same_as<T, Opaque>) {
    return read_opaque(out);
  } else {
    const Token token = next();
    if (ok() && !take(token, out)) fail("unexpected value type");
    return ok();
  }
}

/// False if the token is no T; what is in it may have failed otherwise.
template <class T>
bool MsgpackReader::take(const Token& token, T& out) {
  if constexpr (std::same_as<T, bool>) {
    out = token.number != 0;
    return token.kind == Kind::kBool;
  } else if constexpr (std::is_arithmetic_v<T>) {
    return take_number(token, out);
  } else if constexpr (detail::kIsPairs<T> || detail::kIsMap<T>) {
    if (token.kind == Kind::kObject) take_map(token.number, out);
    return token.kind == Kind::kObject;
  } else if constexpr (detail::kIsVector<T>) {
    if (token.kind == Kind::kArray) take_list(token.number, out);
    return token.kind == Kind::kArray;
  } else {
    if (token.kind == Kind::kObject) take_record(token.number, out);
    return token.kind == Kind::kObject;
  }
}

template <class T>
bool MsgpackReader::take_number(const Token& token, T& out) {
  const auto negative = static_cast<std::int64_t>(token.number);
  if constexpr (std::floating_point<T>) {
    out = token.kind == Kind::kReal     ? std::bit_cast<double>(token.number)
          : token.kind == Kind::kSigned ? static_cast<T>(negative)
                                        : static_cast<T>(token.number);
    return token.kind == Kind::kReal || token.kind == Kind::kSigned || token.kind == Kind::kUnsigned;
  } else if (token.kind == Kind::kSigned) {
    return std::in_range<T>(negative) && (out = static_cast<T>(negative), true);
  } else {
    return token.kind == Kind::kUnsigned && std::in_range<T>(token.number) &&
           (out = static_cast<T>(token.number), true);
  }
}

template <class T>
void MsgpackReader::take_list(std::uint64_t size, T& out) {
  constexpr bool kPlain = std::same_as<T, std::vector<std::string_view>>;
  out.clear();
  if (size > (kPlain ? in_.size() : max_elements_)) return void(fail("a list is too long"));
  out.reserve(std::min<std::uint64_t>(size, detail::kReservedOnTrust));
  for (; ok() && size > 0; --size) read(out.emplace_back());
}

// Of members with the same name the last one counts.
template <class T>
void MsgpackReader::take_map(std::uint64_t size, T& out) {
  if constexpr (std::same_as<T, base::Labels>) {
    std::vector<base::Labels::value_type> items;
    items.reserve(std::min<std::uint64_t>(size, detail::kReservedOnTrust));
    for (; ok() && size > 0; --size) {
      auto& [name, value] = items.emplace_back(name_token(), base::Text());
      read(value);
    }
    out = base::Labels(std::move(items));
  } else {
    out.clear();
    for (; ok() && size > 0; --size) {
      const std::string_view name = name_token();
      if constexpr (detail::kIsPairs<T>) {
        read(out.emplace_back(name, detail::Mapped<T>()).second);
      } else {
        read(out.insert_or_assign(out.end(), std::string(name), detail::Mapped<T>())->second);
      }
    }
  }
}

// Mostly names come as describe() calls them, so one call reads all. Else they are looked for in a list, and
// so are those of the records within.
template <class T>
void MsgpackReader::take_record(std::uint64_t size, T& out) {
  const Members outer = std::exchange(members_, Members{.left = size});
  const std::string_view begin = in_;
  bool in_order = outer.all == nullptr;
  if (in_order) {
    next_name();
    describe(*this, out);
    in_order = !members_.named;
  }
  if (ok() && !in_order) {
    in_ = begin;
    std::vector<Member> all = take_members(size);
    const std::string_view end = in_;
    members_.all = &all;
    if (ok()) describe(*this, out);
    if (ok()) in_ = end;
    if (ok() && skipped_ != nullptr) note_unknown(all);
  }
  members_ = outer;
}

template <class T>
void MsgpackReader::take_member(std::string_view name, T& out, const FieldOptions& options) {
  std::size_t looked = 0;
  if (!go_to(name, looked)) return;
  do {
    read(out);
  } while (go_to(name, looked));
  if constexpr (detail::kIsShared<T>) {
    using Record = std::remove_const_t<typename T::element_type>;
    if constexpr (std::equality_comparable<Record>) {
      if (options.default_if_null && out && *out == Record{}) out = nullptr;
    }
  } else if constexpr (std::same_as<T, Opaque>) {
    if (detail::left_out(out, options)) out = {};  // as it will be when it has been written and read again
  }
}

template <class Take>
bool MsgpackReader::each_member(Take&& take) {
  const Token map = next();
  if (ok() && map.kind != Kind::kObject) fail("unexpected value type");
  for (std::uint64_t left = map.number; ok() && left > 0; --left) {
    const std::string_view name = name_token();
    if (ok() && !take(name)) fail("unexpected value type");
  }
  return ok();
}

template <class Take>
bool MsgpackReader::each_element(Take&& take) {
  const Token array = next();
  if (ok() && array.kind != Kind::kArray) fail("unexpected value type");
  if (ok() && array.number > max_elements_) fail("a list is too long");
  for (std::uint64_t left = array.number; ok() && left > 0; --left) {
    if (!take()) fail("unexpected value type");
  }
  return ok();
}

}  // namespace discovery::codec
