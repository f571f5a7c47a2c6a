// Registry's management of prepared queries.

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include <discovery/registry.h>

#include "lib/model/catalog/prepared_query.h"
#include "lib/sdk/api/instances.h"
#include "lib/sdk/api/reads.h"
#include "lib/sdk/api/service_conversion.h"

namespace discovery::inline v0 {
namespace {

template <class List>
std::optional<List> unless_empty(List list) {
  return list.empty() ? std::nullopt : std::optional(std::move(list));
}

model::PreparedQuery to_prepared_query(const PreparedQuerySpec& spec) {
  std::vector<model::QueryFailoverTarget> targets;
  targets.reserve(spec.failover.targets.size());
  for (const QueryTarget& target : spec.failover.targets)
    targets.push_back({.peer = target.peer, .datacenter = target.datacenter});
  return {.id = spec.id,
          .name = spec.name,
          .session = spec.session,
          .token = spec.token,
          .template_options = {.type = std::string(spec.is_template ? model::kNamePrefixMatch : ""),
                               .regexp = spec.regexp,
                               .remove_empty_tags = spec.remove_empty_tags},
          .service = {.service = spec.service,
                      .failover = {.nearest_n = spec.failover.nearest,
                                   .datacenters = unless_empty(spec.failover.datacenters),
                                   .targets = unless_empty(std::move(targets))},
                      .only_passing = spec.passing_only,
                      .ignore_check_ids = unless_empty(spec.ignored_checks),
                      .near = spec.near,
                      .tags = unless_empty(spec.tags),
                      .node_meta = unless_empty(api::to_model_labels(spec.node_meta)),
                      .service_meta = unless_empty(api::to_model_labels(spec.service_meta)),
                      .connect = spec.connect,
                      .peer = spec.peer},
          .dns = {.ttl = spec.dns_ttl}};
}

PreparedQuerySpec to_query_spec(const model::PreparedQuery& query) {
  const model::ServiceQuery& service = query.service;
  QueryFailover failover{.nearest = service.failover.nearest_n,
                         .datacenters = service.failover.datacenters.value_or(model::Names())};
  if (service.failover.targets) {
    for (const model::QueryFailoverTarget& target : *service.failover.targets)
      failover.targets.push_back({.datacenter = target.datacenter, .peer = target.peer});
  }
  return {.id = query.id,
          .name = query.name,
          .service = service.service,
          .tags = service.tags.value_or(model::Names()),
          .passing_only = service.only_passing,
          .near = service.near,
          .failover = std::move(failover),
          .node_meta = api::to_labels(service.node_meta.value_or(model::Labels())),
          .service_meta = api::to_labels(service.service_meta.value_or(model::Labels())),
          .ignored_checks = service.ignore_check_ids.value_or(model::Names()),
          .connect = service.connect,
          .peer = service.peer,
          .dns_ttl = query.dns.ttl,
          .session = query.session,
          .token = query.token,
          .is_template = query.is_template(),
          .regexp = query.template_options.regexp,
          .remove_empty_tags = query.template_options.remove_empty_tags};
}

/// Consul's HTTP API and RPC tell these failures apart only by their messages.
Status classify_query_failure(const Status& failure) {
  const std::string& message = failure.message();
  std::string unquoted = message;
  if (const std::size_t first = message.find_first_of("'\"`"); first != std::string::npos)
    unquoted.erase(first, message.find_last_of("'\"`") - first);
  const auto has = [&](std::string_view phrase) { return unquoted.find(phrase) != std::string::npos; };
  if (has("non-existent prepared query")) return {Code::kNotFound, message};
  if (has("aliases an existing") || has("empty name already exists")) return {Code::kConflict, message};
  if (has("lookup failed") || has("invalid session") || has("failed compiling template"))
    return invalid_argument(message);
  return failure;
}

/// The result is the ID of a new query.
Async<std::string> write_query(api::AgentCore& core, model::PreparedQuery query, bool deletes,
                               const Call& call) {
  if (Status status = deletes ? Status() : model::validate(query); !status.ok()) return status;
  const model::PreparedQueryCommand command{deletes,
                                            std::make_shared<const model::PreparedQuery>(std::move(query))};
  return core.ask<std::string>(
      call, api::CallKind::kWrite,
      [command, call = call](const api::AgentCore::Parts& parts, api::Completion<std::string> done) mutable {
        call.stop = done.stop_token();
        parts.backend->apply(command, call)
            .then([done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
              outcome.ok() ? done(outcome->id.str()) : done(classify_query_failure(outcome.status()));
            });
      });
}

Async<Unit> change_query(api::AgentCore& core, model::PreparedQuery query, bool deletes, const Call& call) {
  if (query.id.empty()) return invalid_argument("the query's ID is required");
  return api::map_async<Unit>(write_query(core, std::move(query), deletes, call),
                              [](const std::string&) { return Unit{}; });
}

}  // namespace

Async<std::string> Registry::create_query(const PreparedQuerySpec& query, const Call& call) const {
  if (!query.id.empty()) return invalid_argument("PreparedQuerySpec::id must be empty for a new query");
  return write_query(*core_, to_prepared_query(query), false, call);
}

Async<Unit> Registry::update_query(const PreparedQuerySpec& query, const Call& call) const {
  return change_query(*core_, to_prepared_query(query), false, call);
}

Async<Unit> Registry::delete_query(std::string id, const Call& call) const {
  return change_query(*core_, {.id = std::move(id)}, true, call);
}

Async<View<std::vector<PreparedQuerySpec>>> Registry::queries(Read read) const {
  using Specs = std::vector<PreparedQuerySpec>;
  if (!read.filter.empty()) return invalid_argument("prepared queries cannot be filtered");
  return api::read_view<Specs>(
      *core_, model::ListPreparedQueries{}, api::to_model(std::move(read)), [](const model::Value& value) {
        auto specs = std::make_shared<Specs>();
        for (const model::PreparedQueryPtr& query : std::get<model::PreparedQueries>(value))
          specs->push_back(to_query_spec(*query));
        return specs;
      });
}

}  // namespace discovery::inline v0
