#include "lib/cluster/query/permissions.h"

#include <string>
#include <string_view>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/reads.h"
#include "lib/model/answer.h"
#include "lib/model/queries/all.h"

namespace discovery::query {

namespace {

using model::queries::with_traits;

/// Takes a snapshot only when a rule needs one.
class StoreLookup final : public model::queries::RecordLookup {
 public:
  explicit StoreLookup(const state::Store& store) : store_(store) {}

  bool finds_only_hidden(const model::Query& query, const acl::Identity& caller) const override {
    auto found = state::evaluate(query, store_.snapshot());
    if (!found || model::value_rows(found->value) == 0) return false;
    hide(query, found->value, caller);
    return model::value_rows(found->value) == 0;
  }
  bool has_prepared_query(std::string_view id_or_name) const override {
    const auto found = state::resolve_prepared_query(store_.snapshot(), id_or_name);
    return found.ok() && *found;
  }
  model::NodePtr node_by_id(std::string_view prefix) const override {
    return state::find_node_by_id(store_.snapshot(), prefix);
  }

 private:
  const state::Store& store_;
};

}  // namespace

Status permit(const model::Query& query, const acl::Identity& caller, const state::Store& store,
              AclSettings settings) {
  const StoreLookup lookup(store);
  const model::queries::AclCheck check{caller, lookup, settings.key_list_policy, settings.conceal};
  return with_traits(query, [&](auto traits, const auto& one) { return traits.permit(one, check); });
}

std::string* concealed_name(model::Query& query, const acl::Identity& caller, const state::Store& store) {
  const StoreLookup lookup(store);
  const model::queries::AclCheck check{.caller = caller, .state = lookup, .conceal = true};
  return with_traits(query, [&](auto traits, auto& one) { return traits.concealed_name(one, check); });
}

bool hide(const model::Query& query, model::Value& value, const acl::Identity& reader) {
  const model::queries::Reader rules(reader);
  return with_traits(query, [&](auto traits, const auto& one) { return traits.filter(one, value, rules); });
}

}  // namespace discovery::query
