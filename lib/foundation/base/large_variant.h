#pragma once

#include <cstddef>
#include <type_traits>
#include <variant>

namespace discovery::base {

/// The index of `T` among the alternatives of `Variant`, or std::variant_npos.
template <class T, class Variant>
inline constexpr std::size_t kAlternativeIndex = std::variant_npos;
template <class T, class... Ts>
inline constexpr std::size_t kAlternativeIndex<T, std::variant<Ts...>> = [] {
  std::size_t index = 0;
  return ((++index, std::is_same_v<T, Ts>) || ...) ? index - 1 : std::variant_npos;
}();

/// A std::variant whose constructors, assignments and destructor are compiled once. With dozens of
/// alternatives they would add many seconds to every translation unit that copies, moves or destroys one.
///
/// Derive a named struct from it, which also keeps symbol names short, and instantiate it explicitly in one
/// source that includes large_variant_impl.h. std::get, std::get_if and std::visit work as usual.
template <class Variant>
class LargeVariant : public Variant {
 public:
  using Alternatives = Variant;

  LargeVariant();
  /// Constructs a default `T` in place, for decoders that fill it in.
  template <class T>
  explicit LargeVariant(std::in_place_type_t<T> type) : Variant(type) {}
  /// Converts implicitly from an alternative of exactly this type.
  template <class T, std::size_t Index = kAlternativeIndex<std::remove_cvref_t<T>, Variant>,
            class = std::enable_if_t<Index != std::variant_npos>>
  LargeVariant(T&& value)
      : LargeVariant(
            Index,
            static_cast<std::conditional_t<std::is_reference_v<T> || std::is_const_v<T>, const void*, void*>>(
                &value)) {}
  LargeVariant(const LargeVariant& other);
  LargeVariant(LargeVariant&& other) noexcept;
  LargeVariant& operator=(const LargeVariant& other);
  LargeVariant& operator=(LargeVariant&& other) noexcept;
  ~LargeVariant();

 private:
  LargeVariant(std::size_t index, const void* copied);
  LargeVariant(std::size_t index, void* moved);
};

}  // namespace discovery::base
