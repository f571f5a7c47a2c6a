#include "lib/cluster/state/txn.h"

#include <optional>
#include <utility>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/rollback.h"
#include "lib/cluster/state/sessions.h"
#include "lib/cluster/state/txn_reader.h"

namespace discovery::state {
namespace {

using model::Verb;

/// Whether the index that an operation names is that of the record; 0 names one that is not there.
template <class Record>
bool index_fits(const std::shared_ptr<const Record>& record, Index wanted) {
  return wanted == 0 ? record == nullptr : record != nullptr && record->index.modify == wanted;
}

/// What a comparison that was lost is told with.
std::string stale(std::string_view doing, const std::string& what) {
  return "failed to " + std::string(doing) + " " + what + ", index is stale";
}

/// What the catalog refuses, with nothing before it.
TxnFailure failure_of(const Status& status) { return std::string(status.message()); }

constexpr const char* kNoNode = "Missing node registration";

/// Carries out operations.
class Writer {
 public:
  Writer(Transaction& tx, std::vector<model::TxnRow>& rows) : tx_(tx), reader_(tx, kMaxWriteTxnRows, rows) {}

  TxnFailure operator()(const model::KvOperation& operation);
  TxnFailure operator()(const model::NodeOperation& operation);
  TxnFailure operator()(const model::ServiceOperation& operation);
  TxnFailure operator()(const model::CheckOperation& operation);
  TxnFailure operator()(const model::SessionOperation& operation);

 private:
  TxnFailure write(const model::KvOperation& operation);
  TxnFailure set(const model::Node& node);
  TxnFailure set(const std::string& node, const model::ServiceInstance& service);
  TxnFailure set(const model::HealthCheck& check);
  /// Ends a `cas` of a node or a check. Where its index fits and the catalog refuses it, Consul's servers
  /// show what is there and go on, and so must whoever shares their log.
  template <class Record>
  TxnFailure show_if_there(std::shared_ptr<const Record> record) {
    return record ? reader_.show(std::move(record)) : TxnFailure();
  }

  Transaction& tx_;
  TxnReader<Transaction> reader_;
};

TxnFailure Writer::operator()(const model::KvOperation& operation) {
  return model::writes(operation.verb) ? write(operation) : reader_(operation);
}

/// What a write that lost is told with.
TxnFailure lost(model::Verb verb, std::string_view key) {
  const std::string quoted = "key " + base::go_quote(key);
  switch (verb) {
    case model::Verb::kLock:
      return "failed to lock " + quoted + ", lock is already held";
    case model::Verb::kUnlock:
      return "failed to unlock " + quoted + ", lock isn't held, or is held by another session";
    case model::Verb::kDeleteCas:
      return stale("delete", quoted);
    default:
      return stale("set", quoted);
  }
}

bool deletes(model::Verb verb) {
  return verb == model::Verb::kDelete || verb == model::Verb::kDeleteCas || verb == model::Verb::kDeleteTree;
}

TxnFailure Writer::write(const model::KvOperation& operation) {
  const auto show = [this](const model::KvEntry* entry) {
    return reader_.show(model::TxnKey{model::KvEntryRef::share(entry), false});
  };
  if (operation.verb == Verb::kSet) return show(&set_key(tx_, operation));
  const Result<bool> won = write_key(tx_, operation);
  if (!won.ok()) return failure_of(won.status());
  if (!*won) return lost(operation.verb, operation.key);
  return deletes(operation.verb) ? TxnFailure() : show(reader_.key(operation.key));
}

TxnFailure Writer::set(const model::Node& node) {
  if (const Status status = ensure_node(tx_, node); !status.ok()) return failure_of(status);
  return reader_.show(reader_.node(node.name, node.peer));
}

TxnFailure Writer::operator()(const model::NodeOperation& operation) {
  const model::Node& node = operation.node;
  const auto quoted = [&] { return "node " + base::go_quote(node.name); };
  switch (model::parse_verb(operation.verb)) {
    case Verb::kGet:
      return reader_(operation);
    case Verb::kSet:
      return set(node);
    case Verb::kCas:
      if (!index_fits(reader_.node(node.name, node.peer), node.index.modify)) return stale("set", quoted());
      (void)ensure_node(tx_, node);
      return show_if_there(node.id.empty() ? reader_.node(node.name, node.peer)
                                           : reader_.node_by_id(node.id, node.peer));
    case Verb::kDelete:
      if (const auto before = reader_.node(node.name, node.peer)) delete_node(tx_, *before);
      return {};
    case Verb::kDeleteCas: {
      const auto before = reader_.node(node.name, node.peer);
      if (!before || before->index.modify != node.index.modify) return stale("delete", quoted());
      delete_node(tx_, *before);
      return {};
    }
    default:
      return unknown_verb("Node", operation.verb);
  }
}

TxnFailure Writer::set(const std::string& node, const model::ServiceInstance& service) {
  const auto on = reader_.node(node, service.peer);
  if (!on) return kNoNode;
  if (const Status status = admit_service(node, service); !status.ok()) return failure_of(status);
  if (service.peer.empty() && has_gateway_rows(tx_)) link_instance(tx_, service);
  ensure_service(tx_, *on, service);
  return reader_.show(reader_.service(node, service.id, service.peer));
}

TxnFailure Writer::operator()(const model::ServiceOperation& operation) {
  const model::ServiceInstance& service = operation.service;
  const auto before = [&] { return reader_.service(operation.node, service.id, service.peer); };
  const auto quoted = [&] {
    return "service " + base::go_quote(service.id) + " on node " + base::go_quote(operation.node);
  };
  switch (model::parse_verb(operation.verb)) {
    case Verb::kGet:
      return reader_(operation);
    case Verb::kSet:
      return set(operation.node, service);
    case Verb::kCas:
      return index_fits(before(), service.index.modify) ? set(operation.node, service)
                                                        : stale("set", quoted());
    case Verb::kDelete:
      if (const auto found = before()) delete_service(tx_, operation.node, *found);
      return {};
    case Verb::kDeleteCas: {
      const auto found = before();
      if (!found || found->index.modify != service.index.modify) return stale("delete", quoted());
      delete_service(tx_, operation.node, *found);
      return {};
    }
    default:
      return unknown_verb("Service", operation.verb);
  }
}

TxnFailure Writer::set(const model::HealthCheck& check) {
  const auto on = reader_.node(check.node, check.peer);
  if (!on) return kNoNode;
  if (const Status status = ensure_check(tx_, *on, check); !status.ok()) return failure_of(status);
  return reader_.show(reader_.check(check.node, check.check_id, check.peer));
}

TxnFailure Writer::operator()(const model::CheckOperation& operation) {
  const model::HealthCheck& check = operation.check;
  const auto before = [&] { return reader_.check(check.node, check.check_id, check.peer); };
  const auto quoted = [&] {
    return "check " + base::go_quote(check.check_id) + " on node " + base::go_quote(check.node);
  };
  switch (model::parse_verb(operation.verb)) {
    case Verb::kGet:
      return reader_(operation);
    case Verb::kSet:
      return set(check);
    case Verb::kCas:
      if (!index_fits(before(), check.index.modify)) return stale("set", quoted());
      if (const auto on = reader_.node(check.node, check.peer)) (void)ensure_check(tx_, *on, check);
      return show_if_there(before());
    case Verb::kDelete:
      delete_check(tx_, check.node, check.check_id, check.peer);
      return {};
    case Verb::kDeleteCas: {
      const auto found = before();
      if (!found || found->index.modify != check.index.modify) return stale("delete", quoted());
      delete_check(tx_, check.node, check.check_id, check.peer);
      return {};
    }
    default:
      return unknown_verb("Check", operation.verb);
  }
}

TxnFailure Writer::operator()(const model::SessionOperation& operation) {
  if (model::parse_verb(operation.verb) != Verb::kDelete) return reader_(operation);
  return failure_of(destroy_session(tx_, operation.session.id));
}

/// Carries out all operations, also behind one that fails: all errors are told.
template <class Each>
void run(const model::TxnOperations& operations, model::TxnResults& results, Each&& each) {
  for (std::size_t at = 0; at < operations.size(); ++at) {
    TxnFailure failure = std::visit(each, operations[at]);
    if (!failure.empty()) results.errors.push_back({at, std::move(failure)});
  }
  if (!results.errors.empty()) results.rows.clear();
}

/// What an operation that only reads depends on.
struct Interest {
  Touched& touched;

  void operator()(const model::KvOperation& operation) const {
    const bool tree = operation.verb == Verb::kGetTree;
    touched.add(tree ? Topic::kKeyPrefix : Topic::kKey, operation.key);
  }
  void operator()(const model::NodeOperation& operation) const {
    // One that is found by its ID may be renamed.
    if (operation.node.id.empty()) {
      touched.add(Topic::kNode, lower(operation.node.name));
    } else {
      touched.add(Topic::kNodes);
    }
  }
  void operator()(const model::ServiceOperation& operation) const {
    touched.add(Topic::kNode, lower(operation.node));
  }
  void operator()(const model::CheckOperation& operation) const {
    touched.add(Topic::kNodeChecks, lower(operation.check.node));
  }
  void operator()(const model::SessionOperation&) const {}
};

}  // namespace

model::TxnResults apply_txn(Transaction& tx, const model::TxnCommand& command) {
  if (command.rollback) return apply_rollback(tx, command);
  model::TxnResults results;
  results.rows.reserve(command.operations.size());
  tx.touched().reserve(command.operations.size());
  run(command.operations, results, Writer(tx, results.rows));
  return results;
}

model::TxnResults read_txn(const model::ReadTxn& query, const Snapshot& snapshot) {
  model::TxnResults results;
  results.errors = model::find_missing_keys(query.operations);
  if (!results.errors.empty()) return results;
  run(query.operations, results, TxnReader<Snapshot>(snapshot, kMaxReadTxnRows, results.rows));
  return results;
}

Evaluation evaluate_txn(const model::ReadTxn& query, const Snapshot& snapshot) {
  Evaluation result{read_txn(query, snapshot), {}, {}};
  for (const model::TxnOperation& operation : query.operations)
    std::visit(Interest{result.touched}, operation);
  return result;
}

}  // namespace discovery::state
