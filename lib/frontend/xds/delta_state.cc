#include "lib/frontend/xds/delta_state.h"

#include <algorithm>
#include <utility>

namespace discovery::xds {
namespace {

constexpr std::size_t kVersionDigits = 64;

bool refers_to_clusters(ResourceType type) { return type == kListeners || type == kRoutes; }

}  // namespace

Status DeltaState::on_request(const Request& request) {
  if (!request.type) return {};
  TypeState& state = types_[*request.type];
  const bool answers = !request.nonce.empty() && request.nonce == state.pending_nonce;
  if (answers) acknowledge(state, request);
  update_subscriptions(*request.type, request);
  if (!state.rejection.empty() && (answers ? !request.error : !request.unsubscribe.empty()) &&
      std::none_of(state.entries.begin(), state.entries.end(),
                   [](const auto& one) { return one.second.rejected; }))
    state.rejection.clear();
  if (answers && request.type == kClusters) {
    for (TypeState& other : types_) other.dirty = other.dirty || other.held_back;
  }
  if (state.entries.size() <= kMaxResourceNames) return {};
  return {Code::kResourceExhausted, "the stream subscribes to too many resources"};
}

void DeltaState::update_subscriptions(ResourceType type, const Request& request) {
  TypeState& state = types_[type];
  if (!std::exchange(state.requested, true)) {
    state.wildcard = is_parent(type) && request.subscribe.empty();
    state.dirty = true;
    for (const auto& [name, version] : request.initial_versions)
      entry(state, name) = {.version = std::string(version.size() == kVersionDigits ? version : "foreign"),
                            .accepted = true};
  }
  for (const std::string_view name : request.unsubscribe) {
    if (name == "*") state.wildcard = false;
    if (const auto found = state.entries.find(name); found != state.entries.end()) erase(state, found);
    state.dirty = state.dirty || state.wildcard;
  }
  for (const std::string_view name : request.subscribe) {
    state.dirty = true;
    if (name == "*" && is_parent(type)) {
      state.wildcard = true;
    } else {
      Entry& wanted = entry(state, name);
      wanted.subscribed = wanted.awaited = state.awaited = true;
    }
  }
}

void DeltaState::acknowledge(TypeState& state, const Request& request) {
  state.pending_nonce.clear();
  state.pending_awaited = false;
  if (request.error) state.rejection = reason_of(request);
  for (const std::string& name : std::exchange(state.pending_names, {})) {
    const auto found = state.entries.find(name);
    if (found == state.entries.end()) continue;
    Entry& sent = found->second;
    sent.rejected = request.error.has_value();
    if (sent.rejected) continue;
    sent.accepted = !sent.version.empty();
    if (!sent.accepted && !sent.subscribed) erase(state, found);
  }
}

void DeltaState::set_resources(const ResourceSet& resources) {
  for (const ResourceType type : kTypes) {
    if (resources[type] == resources_[type]) continue;
    types_[type].dirty = true;
    if (type != kEndpoints || !types_[type].rejection.empty()) retry_rejected();
  }
  resources_ = resources;
}

void DeltaState::retry_rejected() {
  for (TypeState& state : types_) state.retry = !state.rejection.empty() || !state.pending_nonce.empty();
}

std::optional<Response> DeltaState::next_response() {
  if (!resources_[kClusters]) return std::nullopt;
  // Endpoints cannot wait for the clusters' ACK, which Envoy withholds until the clusters have warmed.
  if (auto response = updates(kClusters)) return response;
  if (auto response = updates(kEndpoints)) return response;
  // Only endpoints that warm a cluster are waited for. Otherwise constant churn would starve the listeners.
  if (!types_[kClusters].pending_nonce.empty() || types_[kEndpoints].awaited ||
      types_[kEndpoints].pending_awaited)
    return std::nullopt;
  if (auto response = updates(kListeners)) return response;
  if (auto response = updates(kRoutes)) return response;
  for (const ResourceType type : {kListeners, kRoutes}) {
    const TypeState& state = types_[type];
    if (!state.pending_nonce.empty() || !state.rejection.empty() || state.held_back) return std::nullopt;
  }
  if (auto response = removals(kClusters)) return response;
  return removals(kEndpoints);
}

std::optional<Response> DeltaState::updates(ResourceType type) {
  TypeState& state = types_[type];
  if (!state.requested || !state.pending_nonce.empty()) return std::nullopt;
  Response response{.type = type};
  const auto empty = [&] { return response.resources.empty() && response.removed.empty(); };
  if (std::exchange(state.dirty, false)) {
    state.held_back = state.awaited = false;
    response = collect(type, false);
  }
  if (empty() && std::exchange(state.retry, false)) response = collect(type, true);
  // Envoy does not become ready before its wildcard subscriptions are answered.
  if (empty() && (state.answered || !state.wildcard || state.held_back)) return std::nullopt;
  return record_sent(std::move(response));
}

Response DeltaState::collect(ResourceType type, bool rejected) {
  TypeState& state = types_[type];
  const ResourceMap& resources = *resources_[type];
  if (state.wildcard) {
    for (const auto& [name, resource] : resources) entry(state, name);
  }
  Response response{.type = type};
  for (auto next = state.entries.begin(); next != state.entries.end();) {
    const auto position = next++;
    const auto& [name, known] = *position;
    const auto found = resources.find(name);
    const bool exists = found != resources.end();
    const bool differs = exists ? known.version != found->second->version : !known.version.empty();
    if (!(rejected ? known.rejected : differs || known.awaited)) {
      if (!exists && !differs && !known.subscribed && !known.rejected) erase(state, position);
    } else if (!exists) {
      const bool may_be_in_use = !refers_to_clusters(type) && differs && known.accepted && !known.awaited;
      state.has_removal = state.has_removal || may_be_in_use;
      if (!may_be_in_use) response.removed.push_back(name);
    } else if (refers_to_clusters(type) && needs_rejected_cluster(*found->second)) {
      state.held_back = true;
    } else if (state.wildcard || known.subscribed) {
      response.resources.push_back(found->second);
    }
  }
  return response;
}

std::optional<Response> DeltaState::removals(ResourceType type) {
  TypeState& state = types_[type];
  if (!state.pending_nonce.empty() || !std::exchange(state.has_removal, false)) return std::nullopt;
  Response response{.type = type};
  for (const auto& [name, known] : state.entries) {
    if (!known.version.empty() && !resources_[type]->contains(name)) response.removed.push_back(name);
  }
  if (response.removed.empty()) return std::nullopt;
  return record_sent(std::move(response));
}

Response DeltaState::record_sent(Response response) {
  TypeState& state = types_[response.type];
  state.answered = true;
  state.pending_nonce = response.nonce = format_nonce(++last_nonce_);
  const auto record = [&](const std::string& name, std::string_view version) {
    Entry& sent = entry(state, name);
    sent.version = version;
    state.pending_awaited = std::exchange(sent.awaited, false) || state.pending_awaited;
    state.pending_names.push_back(name);
  };
  for (const std::string& name : response.removed) record(name, {});
  for (const ResourcePtr& resource : response.resources) {
    record(resource->name, resource->version);
    if (!is_parent(response.type)) continue;
    // A replaced parent warms until it gets its children again, and does not ask for them.
    TypeState& children = types_[response.type == kClusters ? kEndpoints : kRoutes];
    for (const std::string& name : resource->children) {
      const auto child = children.entries.find(name);
      if (child != children.entries.end() && child->second.subscribed)
        child->second.awaited = children.awaited = children.dirty = true;
    }
  }
  return response;
}

/// Searching the bytes also finds references inside extensions that the schema does not know.
bool DeltaState::needs_rejected_cluster(const Resource& resource) const {
  const TypeState& clusters = types_[kClusters];
  return !clusters.rejection.empty() &&
         std::any_of(clusters.entries.begin(), clusters.entries.end(), [&](const auto& cluster) {
           return cluster.second.rejected && !cluster.second.accepted &&
                  resource.bytes.find(cluster.first) != std::string::npos;
         });
}

DeltaState::Entry& DeltaState::entry(TypeState& state, std::string_view name) {
  if (const auto found = state.entries.find(name); found != state.entries.end()) return found->second;
  bytes_ += name.size() + kBytesPerName;
  return state.entries[std::string(name)];
}

void DeltaState::erase(TypeState& state, Entries::iterator position) {
  bytes_ -= position->first.size() + kBytesPerName;
  state.entries.erase(position);
}

}  // namespace discovery::xds
