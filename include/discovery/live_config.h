#pragma once

/// \file
/// Typed configuration: a watch whose views are the results of the program's own parse function.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/kv_store.h>
#include <discovery/status.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::inline v0 {
namespace detail {

using AnyValue = std::shared_ptr<const void>;

/// What the library needs to publish values of a type that only the program knows.
struct ValueType {
  AnyValue initial;
  Channel::View (*make_view)(const Meta&, const AnyValue&);

  template <class T>
  static ValueType of() {
    return {
        std::make_shared<const T>(), [](const Meta& meta, const AnyValue& value) -> Channel::View {
          return std::make_shared<PublishedView<T>>(View<T>{meta, std::static_pointer_cast<const T>(value)});
        }};
  }
};

/// A Watch without its type.
struct AnyWatch {
  std::shared_ptr<Channel> channel;
  std::shared_ptr<void> source;

  template <class T>
  Watch<T> as() && {
    return WatchAccess::make<T>(std::move(channel), std::move(source));
  }
};

template <class T, class Input>
std::function<Result<AnyValue>(Input)> erase_parser(std::function<Result<T>(Input)> parse) {
  if (!parse) return nullptr;
  return [parse = std::move(parse)](Input input) -> Result<AnyValue> {
    Result<T> parsed = parse(input);
    if (!parsed.ok()) return parsed.status();
    return AnyValue(std::make_shared<const T>(*std::move(parsed)));
  };
}

DISCOVERY_EXPORT AnyWatch watch_parsed_key(const KVStore& kv, const std::string& key, const Read& read,
                                           ValueType type,
                                           std::function<Result<AnyValue>(std::string_view)> parse);
DISCOVERY_EXPORT AnyWatch watch_parsed_prefix(const KVStore& kv, const std::string& prefix, const Read& read,
                                              ValueType type,
                                              std::function<Result<AnyValue>(const Labels&)> parse);

}  // namespace detail

/// Watches a key and delivers what `parse` makes of its value. latest() is the last valid value, and `T()`
/// until there is one.
///
/// If `parse` fails or throws, the change is not applied. It is logged, and on_change(), next() and, while
/// there is no valid value, first() get kInvalidArgument with the cause. An absent key gives kNotFound in the
/// same way. The watch continues.
///
/// With AgentOptions::data_dir, a program that restarts during an outage gets the last valid value, as not
/// live, unless its token has seen a deletion or a denial since. Watches of the same key share one saved
/// value, so their parse functions should accept the same values.
///
/// `parse` runs on a worker thread, one call at a time, and only for changed content. It may block, but must
/// not wait for the agent. That delays only this watch, until all of the agent's 64 threads for such work are
/// blocked. Destroying the watch or the agent waits for it.
template <class T>
Watch<T> watch_config(const KVStore& kv, const std::string& key,
                      std::function<Result<T>(std::string_view)> parse, const Read& read = {}) {
  return detail::watch_parsed_key(kv, key, read, detail::ValueType::of<T>(),
                                  detail::erase_parser(std::move(parse)))
      .template as<T>();
}

/// The same for all keys that begin with `prefix`. `parse` gets their values by name, without the prefix, and
/// never sees part of a transaction. If there are no such keys, it gets an empty map. If ACLs hide any of
/// them, the last value is kept and kPermissionDenied is reported.
template <class T>
Watch<T> watch_config_prefix(const KVStore& kv, const std::string& prefix,
                             std::function<Result<T>(const Labels&)> parse, const Read& read = {}) {
  return detail::watch_parsed_prefix(kv, prefix, read, detail::ValueType::of<T>(),
                                     detail::erase_parser(std::move(parse)))
      .template as<T>();
}

}  // namespace discovery::inline v0
