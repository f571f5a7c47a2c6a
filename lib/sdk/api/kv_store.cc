#include <algorithm>
#include <utility>

#include <discovery/kv_store.h>

#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/page_read.h"
#include "lib/sdk/api/reads.h"
#include "lib/sdk/api/watch_source.h"

namespace discovery::inline v0 {
namespace {

using api::AgentCore;
using api::CallKind;
using api::Completion;
using api::to_model;

KvPair to_pair(const model::KvEntry& entry) {
  return {std::string(entry.key()),
          std::string(entry.value()),
          entry.flags(),
          entry.create_index(),
          entry.modify_index(),
          entry.lock_index(),
          std::string(entry.session()),
          entry.expires() ? std::optional(entry.expiry().after) : std::nullopt};
}

std::shared_ptr<const std::optional<KvPair>> to_key(const model::Value& value) {
  const auto& entries = std::get<model::KvEntries>(value);
  if (entries.empty()) return std::make_shared<const std::optional<KvPair>>();
  return std::make_shared<const std::optional<KvPair>>(to_pair(*entries.front()));
}

std::shared_ptr<const KvPairs> to_pairs(const model::Value& value) {
  const auto& entries = std::get<model::KvEntries>(value);
  KvPairs pairs;
  pairs.reserve(entries.size());
  for (const model::KvEntryRef& entry : entries) pairs.push_back(to_pair(*entry));
  return std::make_shared<const KvPairs>(std::move(pairs));
}

Status conflict(const std::string& key) {
  return {Code::kConflict, "\"" + key + "\" does not meet the condition; nothing was changed"};
}

Status check_expiry(const Put& put) {
  return put.expire_after ? model::check_expire_after("Put::expire_after", *put.expire_after) : Status();
}

model::KvOperation to_operation(Put put) {
  model::KvOperation operation;
  operation.verb = put.if_modified ? model::Verb::kCas : model::Verb::kSet;
  operation.key = std::move(put.key);
  operation.value = std::move(put.value);
  operation.flags = put.flags;
  operation.index = put.if_modified.value_or(0);
  operation.expiry.after = put.expire_after.value_or(Duration::zero());
  return operation;
}

model::KvOperation to_operation(Erase erase) {
  model::KvOperation operation;
  operation.verb = erase.prefix        ? model::Verb::kDeleteTree
                   : erase.if_modified ? model::Verb::kDeleteCas
                                       : model::Verb::kDelete;
  operation.key = std::move(erase.key);
  operation.index = erase.if_modified.value_or(0);
  return operation;
}

model::KvOperation to_operation(Require require) {
  model::KvOperation operation;
  operation.key = std::move(require.key);
  if (auto* session = std::get_if<std::string>(&require.expected)) {
    operation.verb = model::Verb::kCheckSession;
    operation.session = std::move(*session);
    return operation;
  }
  operation.index = std::get<Index>(require.expected);
  operation.verb = operation.index == 0 ? model::Verb::kCheckNotExists : model::Verb::kCheckIndex;
  return operation;
}

std::size_t size_of(const model::KvOperation& operation) {
  return operation.key.size() + operation.value.size();
}

Status too_large(std::size_t size, std::size_t limit) {
  return {Code::kResourceExhausted, "the value has " + std::to_string(size) + " bytes, over the limit of " +
                                        std::to_string(limit) + " (limits.kv_max_value_size)"};
}

/// Whether the state takes so much in one commit.
Status check_size(const model::TxnCommand& command, const AgentCore::Parts& parts) {
  if (command.operations.size() > parts.max_operations) {
    return {Code::kResourceExhausted, "the commit has " + std::to_string(command.operations.size()) +
                                          " operations, over the limit of " +
                                          std::to_string(parts.max_operations) +
                                          " (limits.txn_max_operations)"};
  }
  for (const model::TxnOperation& operation : command.operations) {
    const auto* kv = std::get_if<model::KvOperation>(&operation);
    if (kv != nullptr && kv->value.size() > parts.max_value_size)
      return too_large(kv->value.size(), parts.max_value_size);
  }
  return {};
}

Async<Index> apply(AgentCore& core, const Call& call, model::KvOperation command) {
  const std::size_t cost = api::CallBudget::kOverhead + size_of(command);
  return core.ask<Index>(
      call, CallKind::kWrite,
      [command = std::move(command), call = call](const AgentCore::Parts& parts,
                                                  Completion<Index> done) mutable {
        if (command.value.size() > parts.max_value_size)
          return done(too_large(command.value.size(), parts.max_value_size));
        std::string key = command.key;
        call.stop = done.stop_token();
        call.timeout -= done.waited();
        parts.backend->apply(std::move(command), call)
            .then([done = std::move(done),
                   key = std::move(key)](const Result<model::Outcome>& outcome) mutable {
              if (!outcome.ok()) return done(outcome.status());
              if (!outcome->result) return done(conflict(key));
              done(outcome->index);
            });
      },
      cost);
}

/// Why a transaction failed: its first error, with the place of its operation.
Status failure_of(const model::TxnResults& results) {
  if (results.errors.empty()) return {Code::kConflict, "the commit failed; nothing was changed"};
  const model::TxnError& first = results.errors.front();
  return {Code::kConflict,
          "operation " + std::to_string(first.operation) + ": " + first.what + "; nothing was changed"};
}

}  // namespace

KVStore::KVStore(std::shared_ptr<AgentCore> core) : core_(std::move(core)) {}

Async<View<std::optional<KvPair>>> KVStore::get(std::string key, Read read) const {
  return api::read_view<std::optional<KvPair>>(*core_, model::GetKey{std::move(key)},
                                               to_model(std::move(read)), to_key);
}

Async<View<KvPairs>> KVStore::list(std::string prefix, Read read) const {
  return api::read_view<KvPairs>(*core_, model::ListKeysWithValues{std::move(prefix)},
                                 to_model(std::move(read)), to_pairs);
}

Async<View<std::vector<std::string>>> KVStore::keys(std::string prefix, std::string separator,
                                                    Read read) const {
  return keys_page(std::move(prefix), std::move(separator), {.limit = 0}, std::move(read));
}

Async<View<KvPairs>> KVStore::list_page(std::string prefix, KvPage page, Read read) const {
  const Call call = read.call;
  auto work = [core = core_.get(),
               query = model::ListKeysWithValues{std::move(prefix), {std::move(page.after), page.limit}},
               how = to_model(std::move(read))](const AgentCore::Parts& parts,
                                                Completion<View<KvPairs>> done) mutable {
    how.call.stop = done.stop_token();
    how.call.timeout -= done.waited();
    api::read_page(
        *core, std::move(query), std::move(how),
        [&clock = parts.env->clock(), done = std::move(done)](Result<model::Answer> answer) mutable {
          if (!answer.ok()) return done(answer.status());
          api::set_liveness(answer->meta, clock);
          done(View<KvPairs>{api::meta_of(*answer), to_pairs(answer->value())});
        });
  };
  return core_->ask<View<KvPairs>>(call, CallKind::kRead, std::move(work), api::CallBudget::kOverhead);
}

Async<View<std::vector<std::string>>> KVStore::keys_page(std::string prefix, std::string separator,
                                                         KvPage page, Read read) const {
  const auto to_names = [](const model::Value& value) {
    return std::make_shared<const std::vector<std::string>>(std::get<model::Names>(value));
  };
  return api::read_view<std::vector<std::string>>(
      *core_, model::ListKeys{std::move(prefix), std::move(separator), {std::move(page.after), page.limit}},
      to_model(std::move(read)), to_names);
}

Async<Index> KVStore::put(Put put, const Call& call) const {
  if (Status status = check_expiry(put); !status.ok()) return status;
  return apply(*core_, call, to_operation(std::move(put)));
}

Async<Index> KVStore::put(std::string key, std::string value, const Call& call) const {
  return put(Put{.key = std::move(key), .value = std::move(value)}, call);
}

Async<Index> KVStore::erase_key(std::string key, const Call& call) const {
  return erase(Erase{.key = std::move(key)}, call);
}

Async<Index> KVStore::erase(Erase erase, const Call& call) const {
  if (erase.prefix && erase.if_modified)
    return invalid_argument("Erase::if_modified cannot be used with a prefix");
  return apply(*core_, call, to_operation(std::move(erase)));
}

Async<Index> KVStore::commit(std::vector<KvOperation> operations, const Call& call) const {
  model::TxnCommand command;
  std::size_t cost = api::CallBudget::kOverhead;
  for (KvOperation& operation : operations) {
    if (const auto* write = std::get_if<Put>(&operation)) {
      if (Status status = check_expiry(*write); !status.ok()) return status;
    }
    command.operations.emplace_back(
        std::visit([](auto& kind) { return to_operation(std::move(kind)); }, operation));
    cost += sizeof(model::TxnOperation) + size_of(std::get<model::KvOperation>(command.operations.back()));
  }
  return core_->ask<Index>(
      call, CallKind::kWrite,
      [command = std::make_unique<model::TxnCommand>(std::move(command)), call = call](
          const AgentCore::Parts& parts, Completion<Index> done) mutable {
        if (Status status = check_size(*command, parts); !status.ok()) return done(std::move(status));
        call.stop = done.stop_token();
        call.timeout -= done.waited();
        parts.backend->apply(std::move(*command), call)
            .then([done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
              if (!outcome.ok()) return done(outcome.status());
              if (!outcome->result && !outcome->details) return done(failure_of({}));
              if (!outcome->result)
                return done(failure_of(std::get<model::TxnResults>(outcome->details->value())));
              done(outcome->index);
            });
      },
      cost);
}

Watch<std::optional<KvPair>> KVStore::watch_key(std::string key, Read read) const {
  const model::GetKey query{std::move(key)};
  return api::make_watch<std::optional<KvPair>>(core_, query.key, query, to_model(std::move(read)), to_key);
}

Watch<KvPairs> KVStore::watch(std::string prefix, Read read) const {
  const model::ListKeysWithValues query{std::move(prefix)};
  return api::make_watch<KvPairs>(core_, query.prefix, query, to_model(std::move(read)), to_pairs);
}

Changes<KvPair> diff(const KvPairs& before, const KvPairs& after) {
  Changes<KvPair> changes;
  auto old = before.begin();
  for (const KvPair& pair : after) {
    for (; old != before.end() && old->key < pair.key; ++old) changes.removed.push_back(*old);
    if (old == before.end() || old->key != pair.key) {
      changes.added.push_back(pair);
      continue;
    }
    if (!(*old == pair)) changes.updated.push_back(pair);
    ++old;
  }
  changes.removed.insert(changes.removed.end(), old, before.end());
  return changes;
}

}  // namespace discovery::inline v0
