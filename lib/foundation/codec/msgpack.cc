#include "lib/foundation/codec/msgpack.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

#ifndef MSGPACK_NO_BOOST
#define MSGPACK_NO_BOOST  // its adaptors for Boost are not needed
#endif
#include <msgpack.hpp>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/record_reader.h"

namespace discovery::codec {
namespace {

constexpr std::size_t kFixText = 0xA0, kLongestFixText = 31;
constexpr std::size_t kMaxLength = std::numeric_limits<std::uint32_t>::max();

std::uint32_t clamp_length(std::size_t size) {
  return static_cast<std::uint32_t>(std::min(size, kMaxLength));
}

void write_value(MsgpackWriter& writer, Value value);

void write_children(MsgpackWriter& writer, Value container, std::size_t count) {
  Value child = container.first();
  for (; count > 0; --count, child = child.next()) write_value(writer, child);
}

/// The recursion is bounded by the depth that the tree was parsed with.
void write_value(MsgpackWriter& writer, Value value) {
  if (write_plain(writer, value)) return;
  if (value.kind() == Kind::kString) return writer.raw(value.text());
  if (value.kind() == Kind::kArray) {
    writer.array(value.size());
    return write_children(writer, value, value.size());
  }
  writer.map(value.size());
  write_children(writer, value, 2 * value.size());
}

}  // namespace

/// What msgpack-cxx writes to.
struct MsgpackWriter::Output {
  MsgpackWriter& writer;
  void write(const char* bytes, std::size_t size) { writer.put({bytes, size}); }
  msgpack::packer<Output> packer() & { return *this; }
};

void MsgpackWriter::put(std::string_view bytes) {
  if (depth_ > 0 && bytes.size() <= gathered_.size() - gathered_size_) {
    base::copy_short(bytes, gathered_.data() + std::exchange(gathered_size_, gathered_size_ + bytes.size()));
    return;
  }
  flush();
  out_.append(bytes);
}

[[gnu::noinline]] void MsgpackWriter::flush() {
  if (gathered_size_ > 0) out_.append(gathered_.data(), std::exchange(gathered_size_, 0));
}

void MsgpackWriter::map(std::size_t size) {
  Output output{*this};
  output.packer().pack_map(clamp_length(size));
}

std::size_t MsgpackWriter::begin_record() {
  if (gathered_size_ == gathered_.size()) flush();
  ++depth_;
  gathered_[gathered_size_] = '\0';
  return out_.size() + gathered_size_++;
}

void MsgpackWriter::end_record(std::size_t head) {
  constexpr std::size_t kFixMap = 0x80, kMostFixed = 15;
  if (members_ <= kMostFixed) {
    (head < out_.size() ? out_[head] : gathered_[head - out_.size()]) = static_cast<char>(kFixMap | members_);
  } else {
    std::string size;
    MsgpackWriter(size).map(members_);
    flush();
    out_.replace(head, 1, size);
  }
  if (--depth_ == 0) flush();
}

void MsgpackWriter::array(std::size_t size) {
  Output output{*this};
  output.packer().pack_array(clamp_length(size));
}

void MsgpackWriter::null() {
  Output output{*this};
  output.packer().pack_nil();
}

void MsgpackWriter::boolean(bool value) {
  Output output{*this};
  value ? output.packer().pack_true() : output.packer().pack_false();
}

void MsgpackWriter::integer(std::int64_t value) {
  Output output{*this};
  output.packer().pack_int64(value);
}

void MsgpackWriter::integer(std::uint64_t value) {
  Output output{*this};
  output.packer().pack_uint64(value);
}

void MsgpackWriter::number(double value) {
  // The library would write whole numbers as integers.
  constexpr char kFloat64 = '\xCB';
  const auto bits = std::bit_cast<std::uint64_t>(value);
  std::array<char, 1 + sizeof bits> bytes{kFloat64};
  for (std::size_t at = 1; at < bytes.size(); ++at)
    bytes[at] = static_cast<char>(bits >> (64 - 8 * at) & 0xFF);
  put({bytes.data(), bytes.size()});
}

void MsgpackWriter::raw(std::string_view bytes) {
  if (depth_ == 0 || bytes.size() > kLongestFixText || bytes.size() >= gathered_.size() - gathered_size_)
    return any_raw(bytes);
  char* const to = gathered_.data() + std::exchange(gathered_size_, gathered_size_ + 1 + bytes.size());
  *to = static_cast<char>(kFixText | bytes.size());
  base::copy_short(bytes, to + 1);
}

[[gnu::noinline]] void MsgpackWriter::any_raw(std::string_view bytes) {
  Output output{*this};
  const std::uint32_t length = clamp_length(bytes.size());
  output.packer().pack_v4raw(length).pack_v4raw_body(bytes.data(), length);
}

void MsgpackWriter::json(std::string_view text) {
  Result<Tree> tree = parse_json(text, {.max_depth = kMaxMessageDepth});
  if (!tree) return null();
  write_value(*this, tree->root());
}

std::uint64_t MsgpackReader::big_endian(std::size_t size) {
  if (!has(size)) return 0;
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < size; ++i) number = number << 8 | static_cast<unsigned char>(in_[i]);
  in_.remove_prefix(size);
  return number;
}

// https://github.com/msgpack/msgpack/blob/master/spec.md, without extensions, which nobody sends here.
MsgpackReader::Token MsgpackReader::next_long(unsigned char head) {
  if (head < 0x90) return {.kind = Kind::kObject, .number = head & 0x0FU};
  if (head < 0xA0) return {.kind = Kind::kArray, .number = head & 0x0FU};
  if (head >= 0xE0) return {.kind = Kind::kSigned, .number = ~std::uint64_t{0xFF} | head};
  switch (head) {
    case 0xC0:
      return {};
    case 0xC2:
    case 0xC3:
      return {.kind = Kind::kBool, .number = head & 1U};
    case 0xC4:
    case 0xC5:
    case 0xC6:
      return text(big_endian(std::size_t{1} << (head - 0xC4)));
    case 0xCA: {
      const auto real = std::bit_cast<float>(static_cast<std::uint32_t>(big_endian(4)));
      return {.kind = Kind::kReal, .number = std::bit_cast<std::uint64_t>(static_cast<double>(real))};
    }
    case 0xCB:
      return {.kind = Kind::kReal, .number = big_endian(8)};
    case 0xCC:
    case 0xCD:
    case 0xCE:
    case 0xCF:
      return {.kind = Kind::kUnsigned, .number = big_endian(std::size_t{1} << (head - 0xCC))};
    case 0xD0:
    case 0xD1:
    case 0xD2:
    case 0xD3: {
      const std::size_t size = std::size_t{1} << (head - 0xD0);
      const auto unused = static_cast<int>(64 - 8 * size);
      const auto number = static_cast<std::int64_t>(big_endian(size) << unused) >> unused;
      return {.kind = Kind::kSigned, .number = static_cast<std::uint64_t>(number)};
    }
    case 0xD9:
    case 0xDA:
    case 0xDB:
      return text(big_endian(std::size_t{1} << (head - 0xD9)));
    case 0xDC:
    case 0xDD:
      return {.kind = Kind::kArray, .number = big_endian(head == 0xDC ? 2 : 4)};
    case 0xDE:
    case 0xDF:
      return {.kind = Kind::kObject, .number = big_endian(head == 0xDE ? 2 : 4)};
    default:
      fail(head == 0xC1 ? "invalid type byte 0xc1" : "extension types are not supported");
      return {};
  }
}

// Without recursion: containers add what they hold to what is to be passed over. Each turn takes a byte.
bool MsgpackReader::skip() {
  for (std::uint64_t left = 1; ok() && left > 0; --left) {
    if (short_text().data() != nullptr) continue;
    const Token token = next();
    if (token.kind == Kind::kArray) left += token.number;
    if (token.kind == Kind::kObject) left += 2 * token.number;
  }
  return ok();
}

bool MsgpackReader::skip_nil() {
  constexpr char kNil = '\xC0';
  const bool is_nil = ok() && !in_.empty() && in_.front() == kNil;
  if (is_nil) in_.remove_prefix(1);
  return is_nil;
}

inline std::string_view MsgpackReader::short_text() {
  if (in_.empty() || !ok()) return {};
  const std::size_t size = static_cast<unsigned char>(in_.front()) ^ kFixText;
  if (size > kLongestFixText || size >= in_.size()) return {};
  const std::string_view text(in_.data() + 1, size);
  in_.remove_prefix(1 + size);
  return text;
}

// These run for each member. What is rare is kept out of them, so that they have no registers to save.
std::string_view MsgpackReader::any_text() {
  const std::string_view text = short_text();
  return text.data() != nullptr ? text : long_text();
}

[[gnu::noinline]] std::string_view MsgpackReader::long_text() {
  const Token token = next();
  if (token.kind != Kind::kString && token.kind != Kind::kNull) fail("unexpected value type");
  return token.text;
}

[[gnu::flatten]] bool MsgpackReader::go_to(std::string_view name, std::size_t& looked) {
  if (!ok() || members_.all != nullptr) return look_up(name, looked);
  if (looked++ == 0) return members_.named && base::equal_names(members_.name, name);
  next_name();
  return false;
}

[[gnu::noinline]] bool MsgpackReader::look_up(std::string_view name, std::size_t& looked) {
  if (!ok()) {
    if (looked > 0 && wrong_.empty()) wrong_ = name;
    return false;
  }
  while (looked < members_.all->size()) {
    Member& member = (*members_.all)[looked++];
    if (!base::equal_names(member.name, name)) continue;
    member.known = true;
    in_ = member.value;
    return true;
  }
  return false;
}

std::string_view MsgpackReader::name_token() {
  const std::string_view text = short_text();
  return text.data() != nullptr ? text : long_name();
}

[[gnu::noinline]] std::string_view MsgpackReader::long_name() {
  const Token name = next();
  if (ok() && name.kind != Kind::kString) fail("a map key is not a string");
  return name.text;
}

void MsgpackReader::next_name() {
  members_.named = ok() && members_.left > 0;
  if (!members_.named) return;
  --members_.left;
  members_.name = name_token();
}

std::vector<MsgpackReader::Member> MsgpackReader::take_members(std::uint64_t size) {
  constexpr std::uint64_t kMaxReserved = 24;  // `size` is not verified yet
  std::vector<Member> members;
  members.reserve(std::min(size, kMaxReserved));
  for (; ok() && size > 0; --size) {
    const std::string_view name = name_token();
    members.push_back({name, in_});
    skip();
  }
  return members;
}

// Go writes a struct that was never set as a map of zero values.
bool MsgpackReader::next_is_zero() {
  constexpr std::string_view kZeroTime("\1\0\0\0\0\0\0\0\0\0\0\0\0\xFF\xFF", 15);
  for (std::uint64_t left = 0; ok(); --left) {
    const Token token = next();
    if (token.kind == Kind::kObject) {
      left += token.number;
    } else if (token.number != 0 || (!token.text.empty() && token.text != kZeroTime)) {
      return false;
    }
    if (left == 0) break;
    skip();  // the next member's name
  }
  return true;
}

void MsgpackReader::note_unknown(const std::vector<Member>& members) {
  constexpr std::size_t kMaxNoted = 64;
  for (const Member& member : members) {
    if (member.known || skipped_->size() >= kMaxNoted || MsgpackReader(member.value).next_is_zero()) continue;
    if (std::find(skipped_->begin(), skipped_->end(), member.name) == skipped_->end())
      skipped_->push_back(member.name);
  }
}

bool MsgpackReader::skip_unknown(std::string_view name) {
  if (skipped_ != nullptr && !MsgpackReader(in_).next_is_zero()) note_unknown({{name, in_}});
  return skip();
}

void MsgpackReader::ignore(std::string_view name) {
  for (std::size_t looked = 0; go_to(name, looked);) skip();
}

void MsgpackReader::duration(std::string_view name, Duration& out, const FieldOptions&) {
  std::int64_t nanoseconds = out.count();
  field(name, nanoseconds);
  out = Duration(nanoseconds);
}

void MsgpackReader::time(std::string_view name, std::string& out) {
  std::string_view bytes;
  field(name, bytes);
  if (bytes.empty()) return;
  if (auto text = base::from_go_time(bytes)) {
    out = *std::move(text);
  } else {
    fail("invalid timestamp");
  }
}

bool MsgpackReader::read_opaque(Opaque& out) {
  std::size_t taken = 0;
  Result<Tree> tree = parse_msgpack(in_, taken);
  if (!tree.ok()) return fail("values are nested too deeply");
  in_.remove_prefix(taken);
  out = to_opaque(tree->root());
  return true;
}

bool MsgpackReader::read(TreeBuilder& tree) {
  struct Open {
    bool is_map;
    std::uint64_t size, left;  // of a map `left` counts names as well
  };
  std::vector<Open> open;
  do {
    Token token = next();
    const bool is_name = !open.empty() && open.back().is_map && open.back().left % 2 == 0;
    if (is_name && token.kind == Kind::kObject &&
        token.number == 1) {  // a record of one text stands for that
      name_token();
      token = next();
    }
    if (is_name && token.kind != Kind::kString) fail("a map key is not a string");
    if (!ok()) return false;
    if (!open.empty()) --open.back().left;
    switch (token.kind) {
      case Kind::kBool:
        tree.boolean(token.number != 0);
        break;
      case Kind::kSigned:
        tree.signed_integer(static_cast<std::int64_t>(token.number));
        break;
      case Kind::kUnsigned:
        tree.unsigned_integer(token.number);
        break;
      case Kind::kReal:
        tree.real(std::bit_cast<double>(token.number));
        break;
      case Kind::kString:
        tree.string(token.text);
        break;
      case Kind::kArray:
      case Kind::kObject: {
        const bool is_map = token.kind == Kind::kObject;
        if (!tree.open(token.kind)) return fail("values are nested too deeply");
        open.push_back({is_map, token.number, is_map ? 2 * token.number : token.number});
        break;
      }
      default:
        tree.null();
    }
    for (; !open.empty() && open.back().left == 0; open.pop_back()) tree.close(open.back().size);
  } while (!open.empty());
  return true;
}

Status MsgpackReader::status() const {
  if (ok()) return {};
  std::string message = "msgpack: ";
  message += error_;
  if (!wrong_.empty() && missing_ == 0) message.append(" in ").append(wrong_);
  return invalid_argument(message);
}

Result<Tree> parse_msgpack(std::string_view message, std::size_t& taken) {
  // A stream may go on behind the value; within one value the positions must fit the tree.
  const std::string_view window = message.substr(0, kMaxTreeBytes);
  TreeBuilder builder(window, kMaxMessageDepth);
  MsgpackReader reader(window);
  const bool parsed = reader.read(builder);
  taken = window.size() - reader.rest().size();
  if (parsed) return std::move(builder).finish();
  if (reader.missing() > 0 && window.size() < message.size()) {
    return Status(Code::kResourceExhausted,
                  "msgpack: a value exceeds the limit of " + std::to_string(kMaxTreeBytes) + " bytes");
  }
  return reader.status();
}

}  // namespace discovery::codec
