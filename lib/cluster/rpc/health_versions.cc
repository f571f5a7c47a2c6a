#include "lib/cluster/rpc/health_versions.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/list_edit.h"

namespace discovery::rpc {
namespace {

/// Shorter lists are always sent whole.
constexpr std::size_t kMinVersionedRows = 16;

/// The values of ListRequest::condition.
constexpr std::uint8_t kPassingOnly = 1, kWithoutCritical = 2;

std::size_t held_bytes(const ListVersion& version) {
  return version.rows.size() * sizeof(model::CheckServiceNode) + version.reply_bytes;
}

std::size_t encoded_bytes(const model::CheckServiceNodes& rows, std::size_t first, std::size_t count) {
  std::string encoded;
  for (std::size_t at = first; at < first + count; ++at) codec::append_msgpack(encoded, rows[at]);
  return encoded.size();
}

std::optional<ListVersion> apply_response(const ListVersion& base, const ListResponse& response,
                                          const model::CheckServiceNodes& inserted) {
  if (base.name != response.base || response.edits.size() % 3 != 0) return std::nullopt;
  std::vector<model::ListEdit> edits;
  for (std::size_t at = 0; at < response.edits.size(); at += 3)
    edits.push_back({response.edits[at], response.edits[at + 1], response.edits[at + 2]});
  std::optional<model::CheckServiceNodes> rows = model::edit_list(base.rows, edits, inserted);
  if (!rows || rows->size() != response.rows) return std::nullopt;
  std::size_t bytes = base.reply_bytes + encoded_bytes(inserted, 0, inserted.size());
  for (const model::ListEdit& edit : edits)
    bytes -= std::min(bytes, encoded_bytes(base.rows, edit.at, edit.removed));
  return ListVersion{response.version, *std::move(rows), bytes};
}

}  // namespace

ListVersionPtr RecentVersions::find(const std::string& key) const {
  const auto found = by_key_.find(key);
  return found == by_key_.end() ? nullptr : found->second->version;
}

void RecentVersions::put(const std::string& key, ListVersionPtr version) {
  if (const auto found = by_key_.find(key); found != by_key_.end()) erase(found->second);
  if (!version) return;
  bytes_ += held_bytes(*version);
  entries_.push_back({key, std::move(version), env_.clock().monotonic() + kLifetime});
  by_key_.emplace(entries_.back().key, std::prev(entries_.end()));
  while (bytes_ > max_bytes_ && entries_.size() > 1) erase(entries_.begin());
  if (!expiring_) expire();
}

void RecentVersions::erase(std::list<Entry>::iterator entry) {
  bytes_ -= held_bytes(*entry->version);
  by_key_.erase(entry->key);
  entries_.erase(entry);
}

void RecentVersions::expire() {
  const Duration now = env_.clock().monotonic();
  while (!entries_.empty() && entries_.front().expires <= now) erase(entries_.begin());
  expiring_ = !entries_.empty();
  if (expiring_) expiry_->start(entries_.front().expires - now + kLifetime / 8, [this] { expire(); });
}

bool has_versions(const QueryMethod& method) { return method.name == "Health.ServiceNodes"; }

void EditSender::narrow(model::Query& query) const {
  auto& health = std::get<model::ListServiceHealth>(query);
  health.passing_only = condition_ == kPassingOnly;
  health.without_critical = condition_ == kWithoutCritical;
}

std::optional<ListResponse> EditSender::shorten(model::Answer& answer) {
  const ListVersionPtr base = std::exchange(base_, nullptr);
  const auto& rows = std::get<model::CheckServiceNodes>(answer.value());
  if (rows.size() < kMinVersionedRows) return std::nullopt;
  const auto name = answer.shared->bytes(model::SharedAnswer::Form::kVersion, [this](const model::Value&) {
    return std::to_string(env_.random().next());
  });
  base_ = recent_.find(*name);
  if (!base_) base_ = std::make_shared<const ListVersion>(ListVersion{*name, rows, answer.reply_bytes});
  recent_.put(*name, base_);

  ListResponse response{.version = *name, .rows = rows.size()};
  std::optional<model::HealthEdits> change =
      base ? model::find_edits(base->rows, rows, rows.size() / 2) : std::nullopt;
  if (!change) return response;
  response.base = base->name;
  for (const model::ListEdit& edit : change->edits)
    response.edits.insert(response.edits.end(), {edit.at, edit.removed, edit.inserted});
  answer = make_answer(answer.meta, std::move(change->inserted), answer.shared->filtered());
  return response;
}

EditReceiver::EditReceiver(RecentVersions& recent, std::string key, const model::Query& query)
    : recent_(recent), key_(std::move(key)), base_(recent.find(key_)) {
  const auto& health = std::get<model::ListServiceHealth>(query);
  if (health.without_critical) condition_ = kWithoutCritical;
  if (health.passing_only) condition_ = kPassingOnly;
}

Status EditReceiver::complete(const ListResponse& response, model::Answer& answer) {
  const ListVersionPtr base = std::exchange(base_, nullptr);
  recent_.put(key_, nullptr);
  if (!response.base.empty()) {
    const auto& inserted = std::get<model::CheckServiceNodes>(answer.value());
    std::optional<ListVersion> whole = base ? apply_response(*base, response, inserted) : std::nullopt;
    if (!whole) return makes_no_sense("the edits do not fit the list");
    answer = make_answer(answer.meta, std::move(whole->rows), answer.shared->filtered());
    answer.reply_bytes = whole->reply_bytes;
  }
  const auto& rows = std::get<model::CheckServiceNodes>(answer.value());
  if (response.version.empty() || rows.empty() || rows.size() != response.rows) return {};
  base_ = std::make_shared<const ListVersion>(ListVersion{response.version, rows, answer.reply_bytes});
  recent_.put(key_, base_);
  return {};
}

}  // namespace discovery::rpc
