#include "lib/model/queries/encoded_size.h"

#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "lib/model/acl/acl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::model {
namespace size_estimate {
namespace {

/// The usual lengths of records: names of fields, punctuation, short values.
constexpr std::size_t kJsonKey = 160;
constexpr std::size_t kMsgpackKey = 72;
constexpr std::size_t kSmallRecord = 250;
constexpr std::size_t kService = 450;
constexpr std::size_t kText = 8;  // in a list or a map, without what it says

template <class T>
concept List = !std::is_convertible_v<const T&, std::string_view> && requires(const T& list) {
  list.begin();
};

/// Adds up, until it is enough. Large may be what has no bound of its own: texts and lists.
class Counter {
 public:
  Counter(Encoding encoding, std::size_t enough) : encoding_(encoding), enough_(enough) {}

  std::size_t size() const noexcept { return size_; }

  void add(std::string_view text) { size_ += kText + text.size(); }
  void add(const model::KvEntryRef& entry) { add_key(*entry, true); }
  void add(const model::NodePtr& node) {
    size_ += kSmallRecord;
    add(node->tagged_addresses);
    add(node->meta);
  }
  void add(const model::ServicePtr& service) {
    size_ += kService;
    add(service->tags);
    add(service->meta);
    add(service->tagged_addresses);
    if (!service->proxy) return;
    add(service->proxy->config.json);
    for_each(service->proxy->expose.paths,
             [&](const auto& path) { size_ += kSmallRecord + path.path.size(); });
    for_each(service->proxy->upstreams,
             [&](const auto& upstream) { size_ += kSmallRecord + upstream.config.json.size(); });
  }
  void add(const model::CheckPtr& check) {
    size_ += kSmallRecord + check->notes.size() + check->output.size();
    add(check->service_tags);
    if (!check->definition) return;
    add(check->definition->body);
    add(check->definition->header);
    add(check->definition->script_args);
  }
  void add(const model::SessionPtr& session) {
    size_ += kSmallRecord;
    add(session->checks);
    if (session->node_checks) add(*session->node_checks);
    if (session->service_checks) size_ += kSmallRecord * session->service_checks->size();
  }
  void add(const model::AuthorityPtr& authority) {
    for_each(authority->roots, [&](const auto& root) { size_ += kSmallRecord + root.root_cert.size(); });
  }
  void add(const model::QueryExecutionPtr& found) { add(found->nodes); }
  void add(const model::AclRecord& record) {
    size_ += kSmallRecord;
    if (const auto* policy = std::get_if<AclPolicyPtr>(&record)) size_ += (*policy)->rules.size();
  }
  void add(const ConfigEntryPtr& entry) {
    size_ += kSmallRecord;
    add_tree(entry->content);
  }
  void add(const FederationStatePtr& state) {
    size_ += kSmallRecord;
    add(state->mesh_gateways);
  }
  void add(const IntentionPtr& intention) {
    size_ += kSmallRecord + intention->description.size() + intention->permissions.json.size();
  }
  void add(const KvRollbackResult& result) {
    size_ += kSmallRecord;
    add(result.set);
    add(result.deleted);
    add(result.skipped);
    add(result.locked);
  }
  void add(const model::ServedService& service) { add(service.instances); }
  void add(const model::TopologyPtr& topology) {
    add(topology->upstreams.instances);
    add(topology->downstreams.instances);
  }
  /// Records that are small, and few.
  template <class Record>
  void add(const std::shared_ptr<const Record>&) {
    size_ += kSmallRecord;
  }
  void add(const model::CoordinatePtr& coordinate) {
    size_ += kSmallRecord + 3 * kText * coordinate->coordinate.vec.size();
  }
  void add(const model::ServiceNode& row) {
    add(row.node);
    add(row.service);
  }
  void add(const model::CheckServiceNode& row) {
    add(row.node);
    add(row.service);
    add(row.checks);
  }
  void add(const model::NodeServices& of_node) { add(of_node.services); }
  void add(const model::NodeDetail& row) {
    add(row.node);
    add(row.services);
    add(row.checks);
  }
  void add(const model::PeeredService&) { size_ += kSmallRecord; }
  void add(const model::KeyVersion& version) { add(version.entry); }
  void add(const model::OneOf<KvHistoryUsage, ProtectionStatus> auto&) { size_ += kSmallRecord; }
  void add(const model::Count&) { size_ += kText; }
  void add(const model::AgentService& own) { add(own.service); }
  void add(const model::ServiceAddress& address) { add(address.address); }
  void add(const model::TxnKey& key) { add_key(*key.entry, key.shows_value); }
  void add(const model::TxnRow& row) {
    std::visit([&](const auto& shown) { add(shown); }, row);
  }
  void add(const model::TxnResults& results) { add(results.rows); }
  template <class Key, class Value>
  void add(const std::pair<Key, Value>& entry) {
    add(entry.first);
    add(entry.second);
  }
  template <List Items>
  void add(const Items& items) {
    for_each(items, [&](const auto& item) { add(item); });
  }

 private:
  template <class Items, class Add>
  void for_each(const Items& items, Add&& add_one) {
    for (const auto& item : items) {
      if (size_ > enough_) return;
      add_one(item);
    }
  }
  void add_key(const model::KvEntry& entry, bool shows_value) {
    const std::size_t value = shows_value ? entry.value().size() : 0;
    size_ +=
        entry.key().size() + (encoding_ == Encoding::kJson ? kJsonKey + value / 3 * 4 : kMsgpackKey + value);
  }
  /// The recursion is bounded by the depth that the tree was parsed with.
  void add_tree(const hcl::Value& value) {
    size_ += kText + (value.as_string() != nullptr ? value.as_string()->size() : 0);
    if (value.as_list() != nullptr)
      for_each(*value.as_list(), [&](const hcl::Value& item) { add_tree(item); });
    if (value.as_object() == nullptr) return;
    for_each(*value.as_object(), [&](const hcl::Member& member) {
      size_ += member.key.size();
      add_tree(member.value);
    });
  }

  std::size_t size_ = 0;
  const Encoding encoding_;
  const std::size_t enough_;
};

template <class What>
std::size_t count(const What& what, Encoding encoding, std::size_t enough) {
  Counter counter(encoding, enough);
  counter.add(what);
  return counter.size();
}

}  // namespace
}  // namespace size_estimate

std::size_t encoded_size(const Value& value, Encoding encoding, std::size_t enough) {
  return std::visit([=](const auto& rows) { return size_estimate::count(rows, encoding, enough); }, value);
}
std::size_t encoded_size(std::span<const AgentService> services, Encoding encoding, std::size_t enough) {
  return size_estimate::count(services, encoding, enough);
}
std::size_t encoded_size(std::span<const CheckPtr> checks, Encoding encoding, std::size_t enough) {
  return size_estimate::count(checks, encoding, enough);
}

}  // namespace discovery::model
