#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "lib/frontend/dns/wire.h"

namespace discovery::dns {

inline constexpr std::uint8_t kPointerBits = 0xC0;

/// Reads within bounds; what would pass the end fails, and all after it.
class Reader {
 public:
  explicit Reader(Bytes bytes, std::size_t at = 0) : bytes_(bytes), at_(at) {}

  bool ok() const noexcept { return ok_; }
  std::size_t at() const noexcept { return at_; }
  std::size_t left() const noexcept { return bytes_.size() - at_; }

  std::uint8_t u8() { return take(1) ? bytes_[at_ - 1] : std::uint8_t{0}; }
  std::uint16_t u16() {
    if (!take(2)) return 0;
    return static_cast<std::uint16_t>(bytes_[at_ - 2] << 8 | bytes_[at_ - 1]);
  }
  std::uint32_t u32() {
    const std::uint32_t high = u16();
    return high << 16 | u16();
  }
  Bytes raw(std::size_t count) { return take(count) ? bytes_.subspan(at_ - count, count) : Bytes(); }

  /// Passes a name without following its pointer.
  void skip_name() {
    while (ok_) {
      const std::uint8_t size = u8();
      if (size == 0) return;
      if (size >= kPointerBits) {
        take(1);
        return;
      }
      if (size > DomainName::kMaxLabel) ok_ = false;
      take(size);
    }
  }

  /// A name with pointers. Each pointer must lead to before where the last one led, so that there is no loop.
  DomainName name() {
    std::string wire;
    Reader label(bytes_, at_);
    std::size_t lowest = at_;
    bool jumped = false;
    while (label.ok_) {
      const std::uint8_t size = label.u8();
      if (size >= kPointerBits) {
        const std::size_t target = static_cast<std::size_t>(size & ~kPointerBits) << 8 | label.u8();
        if (!jumped) at_ = label.at_;
        jumped = true;
        if (!label.ok_ || target >= lowest) break;
        lowest = target;
        label.at_ = target;
        continue;
      }
      if (!label.ok_ || size > DomainName::kMaxLabel) break;
      const Bytes text = label.raw(size);
      if (!label.ok_ || wire.size() + size + 1 > DomainName::kMaxBytes) break;
      wire += static_cast<char>(size);
      wire.append(reinterpret_cast<const char*>(text.data()), text.size());
      if (size == 0) {
        if (!jumped) at_ = label.at_;
        return DomainName::from_wire(std::move(wire));
      }
    }
    ok_ = false;
    return {};
  }

 private:
  bool take(std::size_t count) {
    if (!ok_ || count > left()) return ok_ = false;
    at_ += count;
    return true;
  }

  Bytes bytes_;
  std::size_t at_;
  bool ok_ = true;
};

}  // namespace discovery::dns
