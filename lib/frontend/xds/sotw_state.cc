#include "lib/frontend/xds/sotw_state.h"

#include <algorithm>
#include <utility>

namespace discovery::xds {

Status SotwState::on_request(const Request& request) {
  if (!request.type) return {};
  TypeState& state = types_[*request.type];
  if (!request.nonce.empty() && request.nonce == state.pending_nonce) {
    state.pending_nonce.clear();
    state.rejection = request.error ? reason_of(request) : "";
  }
  if (request.nonce.empty() && !request.version.empty()) state.resumed = true;
  const auto before = std::exchange(state.sent, {});
  state.bytes = 0;
  for (const std::string_view name : request.subscribe) {
    const auto known = before.find(name);
    state.dirty = state.dirty || known == before.end();
    state.sent.emplace(name, known == before.end() ? nullptr : known->second);
    state.bytes += name.size() + kBytesPerName;
  }
  return {};
}

void SotwState::set_resources(const ResourceSet& resources) {
  for (const ResourceType type : kTypes)
    types_[type].dirty = types_[type].dirty || resources[type] != resources_[type];
  resources_ = resources;
}

std::optional<Response> SotwState::next_response() {
  for (const ResourceType type : kTypes) {
    if (auto response = updates(type)) return response;
  }
  return std::nullopt;
}

std::optional<Response> SotwState::updates(ResourceType type) {
  TypeState& state = types_[type];
  if (!resources_[type] || !state.pending_nonce.empty() || !std::exchange(state.dirty, false))
    return std::nullopt;
  Response response{.type = type};
  bool any_changed = false;
  for (auto& [name, sent] : state.sent) {
    const auto found = resources_[type]->find(name);
    ResourcePtr current = type == kListeners ? nullptr : sent;
    if (found != resources_[type]->end() && !(found->second->provisional && (sent || state.resumed)))
      current = found->second;
    const bool changed = current && sent ? current->version != sent->version : current != sent;
    any_changed = any_changed || changed;
    sent = std::move(current);
    // A listener or cluster that is missing from a response is deleted. The other types need only changes.
    if (sent && (changed || is_parent(type))) response.resources.push_back(sent);
  }
  if (!any_changed) return std::nullopt;
  state.pending_nonce = response.nonce = format_nonce(++last_nonce_);
  return response;
}

bool SotwState::holds(ResourceType type) const {
  const TypeState& state = types_[type];
  return !state.pending_nonce.empty() || std::any_of(state.sent.begin(), state.sent.end(),
                                                     [](const auto& one) { return one.second != nullptr; });
}

std::size_t SotwState::bytes() const {
  std::size_t total = 0;
  for (const TypeState& state : types_) total += state.bytes;
  return total;
}

}  // namespace discovery::xds
