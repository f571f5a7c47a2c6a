#pragma once

/// \file
/// The members of LargeVariant. Only the source that instantiates it includes this header.

#include <cstddef>
#include <utility>
#include <variant>

#include "lib/foundation/base/large_variant.h"

namespace discovery::base {
namespace detail {

template <class Variant, class T>
Variant copy_alternative(const void* value) {
  return Variant(std::in_place_type<T>, *static_cast<const T*>(value));
}

template <class Variant, class T>
Variant move_alternative(void* value) {
  return Variant(std::in_place_type<T>, std::move(*static_cast<T*>(value)));
}

/// Constructors by the index of the alternative.
template <class Variant>
struct Constructors;
template <class... Ts>
struct Constructors<std::variant<Ts...>> {
  using Variant = std::variant<Ts...>;
  static constexpr Variant (*kCopy[])(const void*) = {&copy_alternative<Variant, Ts>...};
  static constexpr Variant (*kMove[])(void*) = {&move_alternative<Variant, Ts>...};
};

}  // namespace detail

template <class Variant>
LargeVariant<Variant>::LargeVariant(std::size_t index, const void* copied)
    : Variant(detail::Constructors<Variant>::kCopy[index](copied)) {}
template <class Variant>
LargeVariant<Variant>::LargeVariant(std::size_t index, void* moved)
    : Variant(detail::Constructors<Variant>::kMove[index](moved)) {}

template <class Variant>
LargeVariant<Variant>::LargeVariant() = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(const LargeVariant&) = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(LargeVariant&&) noexcept = default;
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(const LargeVariant& other) {
  *this = LargeVariant(other);
  return *this;
}
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(LargeVariant&&) noexcept = default;
template <class Variant>
LargeVariant<Variant>::~LargeVariant() = default;

}  // namespace discovery::base
