#include "lib/audit/log.h"

#include <filesystem>
#include <system_error>
#include <utility>

namespace discovery::audit {
namespace {

constexpr std::string_view kUnknownAccessor = "unknown";
constexpr std::size_t kUsualLineBytes = 512;

bool was_refused(const Event& event) { return event.result == "denied" || event.result == "failed"; }

/// Whether it counts as a refusal if the caller has no valid token. Some operations succeed without the
/// permission that gives them an effect, so the caller's `rights` decide; null stands for none.
bool had_no_effect(const Event& event, const acl::Authorizer* rights) {
  using acl::Access, acl::Resource;
  if (was_refused(event) || event.result == "conflict") return true;
  const std::string& operation = event.activity.operation;
  if (operation == "session.delete")
    return rights == nullptr || !rights->allows_any(Resource::kSession, Access::kWrite);
  if (operation == "keyring.list" || operation == "acl.token.list") return event.result != "ok";
  return operation.ends_with(".list") || operation == "query.read" || operation == "acl.login.begin" ||
         (operation == "txn" && event.activity.changes.empty());
}

}  // namespace

struct Log::Caller {
  bool pending = true;
  std::string accessor{kUnknownAccessor};  ///< constant once it is not pending
  std::stop_token revoked{};
  std::vector<Event> waiting{};
  std::string subject{};
  acl::Share share = acl::Share::kOpenHalf;
  std::shared_ptr<const acl::Authorizer> rights{};
};

Result<std::shared_ptr<Log>> Log::open(const LogFile::Options& file, Parts parts) {
  std::error_code ignored;  // opening the file reports the cause
  if (std::filesystem::is_directory(file.path, ignored))
    return invalid_argument("audit.sink: path " + file.path + " is a directory; it must name a file");
  std::filesystem::create_directories(std::filesystem::path(file.path).parent_path(), ignored);
  Result<LogFile> opened = LogFile::open(file);
  if (!opened.ok()) return Status(opened.status().code(), "audit.sink: " + opened.status().message());
  try {
    return std::make_shared<Log>(*std::move(opened), file.max_bytes, std::move(parts));
  } catch (const std::system_error& failure) {
    return Status(Code::kUnavailable, std::string("audit: cannot start a thread: ") + failure.what());
  }
}

Log::Log(LogFile file, std::int64_t max_file_bytes, Parts parts)
    : parts_(std::move(parts)),
      writer_(std::move(file), max_file_bytes, parts_.log,
              [this](Writer::Note note, std::uint64_t lines) { return note_line(note, lines); }) {
  writer_.add(own_line("audit.start"));
}

std::shared_ptr<Log::Caller> Log::identify(const std::string& token) {
  if (!parts_.identify) return nullptr;
  std::unique_lock lock(mutex_);
  const auto found = callers_.find(token);
  if (found != callers_.end() && !found->second->revoked.stop_requested()) return found->second;
  auto caller = std::make_shared<Caller>();
  if (callers_.size() >= kMaxCachedTokens)
    absl::erase_if(callers_, [](const auto& one) { return !one.second->pending; });
  if (detached_ || callers_.size() >= kMaxCachedTokens) {
    caller->pending = false;
    return caller;
  }
  callers_.insert_or_assign(token, caller);
  lock.unlock();
  parts_.identify(token, [self = shared_from_this(), token, caller](const Result<Identified>& who) {
    self->resolve(token, caller, who);
  });
  return caller;
}

void Log::resolve(const std::string& token, const std::shared_ptr<Caller>& caller,
                  const Result<Identified>& who) {
  const acl::IdentityPtr identity = who.ok() ? who->identity : nullptr;
  const bool known = who.ok() && (!identity || identity->accessor != acl::kDownPolicyAccessor);
  // The lines are written under the lock, so that no later one of this caller overtakes them.
  const std::lock_guard lock(mutex_);
  if (!std::exchange(caller->pending, false)) return;
  if (known) {
    caller->accessor = identity ? identity->accessor : "";
    caller->subject = who->subject;
    caller->share = acl::share_for(identity);
    if (identity) {
      caller->revoked = identity->revoked;
      caller->rights = identity->rights;
    }
  }
  // Without ACLs nothing would revoke the entry when they are enabled.
  if (!known || !identity) callers_.erase(token);
  waiting_ -= caller->waiting.size();
  for (Event& event : std::exchange(caller->waiting, {})) write(event, *caller);
}

void Log::record(const std::shared_ptr<Caller>& caller, Event event) {
  if (was_refused(event)) shorten(event);
  std::unique_lock lock(mutex_);
  if (closed_) return;
  event.time = parts_.clock.wall();
  const bool pending = caller && caller->pending;
  if (pending && waiting_ < (was_refused(event) ? kMaxWaitingEvents / 2 : kMaxWaitingEvents)) {
    caller->waiting.push_back(std::move(event));
    ++waiting_;
    return;
  }
  lock.unlock();
  if (pending) return write(event, Caller());
  if (caller) return write(event, *caller);
  write(event, {.accessor = "", .share = parts_.identify ? acl::Share::kOpenHalf : acl::Share::kWhole});
}

void Log::write(Event& event, const Caller& caller) {
  const bool is_refusal =
      caller.share == acl::Share::kWhole ? was_refused(event) : had_no_effect(event, caller.rights.get());
  if (is_refusal && !was_refused(event)) shorten(event);
  std::string line;
  line.reserve(kUsualLineBytes);
  append_line(line, event, parts_.node, caller.accessor, caller.subject);
  is_refusal ? writer_.add_refusal(line, caller.share) : writer_.add(line);
}

std::string Log::own_line(std::string operation, std::string target, std::string_view result) const {
  std::string line;
  append_line(line,
              {.time = parts_.clock.wall(),
               .interface = "agent",
               .activity = {std::move(operation), std::move(target)},
               .result = result},
              parts_.node, "");
  return line;
}

std::string Log::note_line(Writer::Note note, std::uint64_t lines) const {
  if (note == Writer::Note::kReopened) return own_line("audit.reopen");
  if (note == Writer::Note::kGap)
    return own_line("audit.gap", std::to_string(lines) + " lines were lost", "failed");
  return own_line("audit.suppressed", std::to_string(lines) + " refusals were only counted");
}

void Log::detach() {
  const std::lock_guard lock(mutex_);
  detached_ = true;
}

void Log::close() {
  {
    const std::lock_guard lock(mutex_);
    detached_ = closed_ = true;
    for (const auto& [token, caller] : std::exchange(callers_, {})) {
      caller->pending = false;
      for (Event& event : std::exchange(caller->waiting, {})) write(event, *caller);
    }
  }
  writer_.stop(own_line("audit.stop"));
}

}  // namespace discovery::audit
