#include "lib/audit/entry.h"

#include <new>
#include <variant>

#include "lib/audit/grants.h"
#include "lib/audit/token_parameter.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/explain.h"

namespace discovery::audit {
namespace {

bool is_refusal(const Status& status) {
  return acl::is_denial(status) && base::reason_of(status) != base::Reason::kAclsDisabled;
}

/// Abbreviates each UUID for which `is_secret` accepts the text before it.
void abbreviate_uuids(std::string& text, bool (*is_secret)(std::string_view before)) {
  constexpr std::size_t kUuidBytes = 36;
  for (std::size_t at = 0; at < kMaxNameBytes && at + kUuidBytes <= text.size(); ++at) {
    const std::string_view before(text.data(), at), id(text.data() + at, kUuidBytes);
    if (is_secret(before) && base::is_uuid(id)) text.replace(at, kUuidBytes, model::abbreviated(id));
  }
}

/// Whether the target is a session ID. Deleting an unknown session succeeds, so no result rules out a secret.
bool targets_session(std::string_view operation) {
  return operation == "session.delete" || operation == "session.renew";
}

/// A secret is easily mistaken for the ID of an ACL record or a session, or appended to a URL with the wrong
/// separator.
void hide_secrets(Event& event, bool succeeded) {
  model::Activity& activity = event.activity;
  for (std::string* name : {&activity.target, &event.datacenter, &event.permission})
    abbreviate_uuids(*name, ends_with_token_parameter);
  for (model::Activity::Change& change : activity.changes) {
    if (change.operation.starts_with("session.")) change.target = model::abbreviated(change.target);
  }
  const bool is_session = targets_session(activity.operation);
  if ((succeeded && !is_session) || activity.target.empty()) return;
  if (is_session || activity.may_name_secret) {
    activity.target = model::abbreviated(activity.target);
  } else if (activity.operation.starts_with("acl.") || event.request.find(" /v1/acl/") != std::string::npos) {
    abbreviate_uuids(activity.target, [](std::string_view) { return true; });
  }
}

}  // namespace

Entry::Entry(const Origin& origin, std::optional<std::string> token, std::string datacenter)
    : log_(origin.log->shared_from_this()),
      token_(std::move(token)),
      event_{.interface = origin.interface,
             .source = std::string(origin.source),
             .request = std::string(origin.request),
             .datacenter = std::move(datacenter)} {
  shorten(event_);
}

Entry::~Entry() { finish_as("unknown", {}); }

void Entry::identify() {
  if (!caller_ && token_) caller_ = log_->identify(*token_);
}

void Entry::describe(model::Activity activity) {
  event_.activity = std::move(activity);
  if (!event_.activity.routine && !event_.activity.operation.empty()) identify();
}

std::shared_ptr<Entry> Entry::sibling(model::Activity activity) const {
  auto entry = std::make_shared<Entry>(Origin{log_.get(), event_.interface, event_.source, event_.request},
                                       token_, event_.datacenter);
  entry->describe(std::move(activity));
  return entry;
}

void Entry::disown() {
  event_.interface = "agent";
  token_.reset();
  caller_.reset();
}

void Entry::note_certificate(const std::string& certificate) { describe_certificate(certificate, event_); }

void Entry::finish_as(std::string_view result, std::string error) {
  if (std::exchange(finished_, true)) return;
  model::Activity& activity = event_.activity;
  if (result != "denied" && (activity.operation.empty() || activity.routine)) return;
  try {
    if (activity.operation.empty()) activity.operation = "read";
    hide_secrets(event_, result == "ok");
    event_.result = result;
    event_.error = std::move(error);
    identify();
    log_->record(caller_, std::move(event_));
  } catch (const std::bad_alloc&) {
    log_->drop();
  }
}

void Entry::refuse(std::string_view message, std::string error) {
  if (finished_) return;
  if (const std::optional<acl::Use> lacking = acl::read_refusal(message)) {
    event_.permission =
        std::string(to_string(lacking->resource)).append(":").append(to_string(lacking->access));
    if (event_.activity.target.empty()) event_.activity.target = lacking->name;
  }
  finish_as("denied", std::move(error));
}

void Entry::finish(const Status& status) {
  if (status.ok()) return finish_as("ok", {});
  const Code code = status.code();
  std::string error(to_string(code));
  if (is_refusal(status)) return refuse(status.message(), std::move(error));
  const bool unknown = code == Code::kUnknownOutcome || code == Code::kCancelled;
  finish_as(unknown ? "unknown" : code == Code::kConflict ? "conflict" : "failed", std::move(error));
}

/// A transaction reports a refusal as the error of an operation.
bool Entry::refuse_transaction(const model::SharedAnswer* details) {
  const auto* results = details != nullptr ? std::get_if<model::TxnResults>(&details->value()) : nullptr;
  if (results == nullptr) return false;
  for (const model::TxnError& error : results->errors) {
    if (!error.what.starts_with(acl::permission_denied().message())) continue;
    refuse(error.what, std::string(to_string(Code::kPermissionDenied)));
    return true;
  }
  return false;
}

void Entry::finish(const Result<model::Outcome>& outcome) {
  if (!outcome.ok() || finished_) return finish(outcome.status());
  if (refuse_transaction(outcome->details.get())) return;
  if (!outcome->result) return finish_as("conflict", {});
  event_.index = outcome->index;
  if (event_.activity.makes_id) event_.id = outcome->id.str();
  const auto* records =
      outcome->details ? std::get_if<model::AclRecords>(&outcome->details->value()) : nullptr;
  if (records != nullptr && !records->empty()) describe_grants(records->front(), event_);
  const auto* chain = outcome->details ? std::get_if<model::Names>(&outcome->details->value()) : nullptr;
  if (chain != nullptr && !chain->empty() && event_.activity.operation.starts_with("ca.sign"))
    note_certificate(chain->front());
  finish_as("ok", {});
}

void Entry::finish(const Result<model::Answer>& answer) {
  if (!answer.ok()) return finish(answer.status());
  if (refuse_transaction(answer->shared.get())) return;
  const auto* records = std::get_if<model::AclRecords>(&answer->value());
  const bool missing = event_.activity.may_name_secret && records != nullptr && records->empty();
  missing ? finish_as("failed", std::string(to_string(Code::kNotFound))) : finish_as("ok", {});
}

std::shared_ptr<Entry> begin(const Origin& origin, const Call& call, model::Activity activity) {
  if (origin.log == nullptr) return nullptr;
  auto entry = std::make_shared<Entry>(origin, call.token, call.datacenter);
  entry->describe(std::move(activity));
  return entry;
}

}  // namespace discovery::audit
