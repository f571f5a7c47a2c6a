// The key/value store.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <discovery/kv_store.h>

#include "lib/sdk/c_api/agent.h"
#include "lib/sdk/c_api/options.h"
#include "lib/sdk/c_api/view.h"

struct discovery_txn {  // NOLINT(readability-identifier-naming): a C type
  std::vector<discovery::KvOperation> operations;
};

namespace discovery::c_api {
namespace {

bool read_cas(const Option& option, std::optional<Index>& if_modified) {
  return option.name == "cas" && option.read_number("cas", if_modified.emplace());
}

bool read_put_option(const Option& option, Put& put) {
  return option.read_number("flags", put.flags) || read_cas(option, put.if_modified);
}

bool read_erase_option(const Option& option, Erase& erase) {
  return option.read("recurse", erase.prefix) || read_cas(option, erase.if_modified);
}

}  // namespace

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_kv_get(discovery_agent* agent, const char* key, const char* const* options,
                                const discovery_call* call, discovery_view** out) {
  return create(out, [&] {
    const discovery::Read read = with_options(discovery::Read{.call = begin_call(call)}, options);
    return new discovery_view(to_view(await(agent_of(agent).kv().get(required(key, "key"), read))));
  });
}

discovery_code discovery_kv_list(discovery_agent* agent, const char* prefix, const char* const* options,
                                 const discovery_call* call, discovery_view** out) {
  return create(out, [&] {
    const discovery::Read read = with_options(discovery::Read{.call = begin_call(call)}, options);
    return new discovery_view(to_view(await(agent_of(agent).kv().list(required(prefix, "prefix"), read))));
  });
}

discovery_code discovery_kv_keys(discovery_agent* agent, const char* prefix, const char* const* options,
                                 const discovery_call* call, discovery_view** out) {
  return create(out, [&] {
    discovery::Read read{.call = begin_call(call)};
    std::string separator;
    read_options(options, [&](const Option& option) {
      return option.read(read) || option.read("separator", separator);
    });
    return new discovery_view(
        to_view(await(agent_of(agent).kv().keys(required(prefix, "prefix"), separator, read))));
  });
}

discovery_code discovery_kv_put(discovery_agent* agent, const char* key, const void* value, size_t size,
                                const char* const* options, const discovery_call* call) {
  return guarded([&] {
    discovery::Call limits = begin_call(call);
    discovery::Put put;
    put.key = required(key, "key");
    put.value = bytes(value, size, "value");
    read_options(options,
                 [&](const Option& option) { return option.read(limits) || read_put_option(option, put); });
    await(agent_of(agent).kv().put(std::move(put), limits));
  });
}

discovery_code discovery_kv_delete(discovery_agent* agent, const char* key, const char* const* options,
                                   const discovery_call* call) {
  return guarded([&] {
    discovery::Call limits = begin_call(call);
    discovery::Erase erase{.key = required(key, "key")};
    read_options(options, [&](const Option& option) {
      return option.read(limits) || read_erase_option(option, erase);
    });
    await(agent_of(agent).kv().erase(std::move(erase), limits));
  });
}

discovery_code discovery_kv_watch(discovery_agent* agent, const char* key, const char* const* options,
                                  discovery_watch** out) {
  return create(out, [&] {
    return new_watch(
        agent_of(agent).kv().watch_key(required(key, "key"), with_options(discovery::Read{}, options)));
  });
}

discovery_code discovery_kv_watch_prefix(discovery_agent* agent, const char* prefix,
                                         const char* const* options, discovery_watch** out) {
  return create(out, [&] {
    return new_watch(
        agent_of(agent).kv().watch(required(prefix, "prefix"), with_options(discovery::Read{}, options)));
  });
}

discovery_code discovery_txn_new(discovery_txn** out) {
  return create(out, [] { return new discovery_txn; });
}

discovery_code discovery_txn_put(discovery_txn* txn, const char* key, const void* value, size_t size,
                                 const char* const* options) {
  return guarded([&] {
    discovery::Put put{.key = required(key, "key")};
    put.value = bytes(value, size, "value");
    read_options(options, [&](const Option& option) { return read_put_option(option, put); });
    required(txn, "txn")->operations.emplace_back(std::move(put));
  });
}

discovery_code discovery_txn_delete(discovery_txn* txn, const char* key, const char* const* options) {
  return guarded([&] {
    discovery::Erase erase{.key = required(key, "key")};
    read_options(options, [&](const Option& option) { return read_erase_option(option, erase); });
    required(txn, "txn")->operations.emplace_back(std::move(erase));
  });
}

discovery_code discovery_txn_require_index(discovery_txn* txn, const char* key, uint64_t modify_index) {
  return guarded([&] {
    required(txn, "txn")->operations.emplace_back(discovery::Require{required(key, "key"), modify_index});
  });
}

discovery_code discovery_txn_require_session(discovery_txn* txn, const char* key, const char* session) {
  return guarded([&] {
    const std::string holder = required(session, "session");
    // An empty one would match a key that nobody holds.
    if (holder.empty()) fail(discovery::Code::kInvalidArgument, "session must not be empty");
    required(txn, "txn")->operations.emplace_back(discovery::Require{required(key, "key"), holder});
  });
}

discovery_code discovery_kv_commit(discovery_agent* agent, const discovery_txn* txn,
                                   const char* const* options, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = with_options(begin_call(call), options);
    await(agent_of(agent).kv().commit(required(txn, "txn")->operations, limits));
  });
}

void discovery_txn_free(discovery_txn* txn) { delete txn; }
