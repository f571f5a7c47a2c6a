#include "lib/audit/log.h"

#include <filesystem>
#include <system_error>
#include <utility>

namespace discovery::audit {
namespace {

constexpr std::string_view kUnknownAccessor = "unknown";
constexpr std::size_t kUsualLineBytes = 512;

}  // namespace

struct Log::Caller {
  bool pending = true;
  std::string accessor{kUnknownAccessor};  ///< constant once it is not pending
  std::stop_token revoked{};
  std::vector<Event> waiting{};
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
              [this](std::uint64_t lost) { return gap_line(lost); }) {}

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
  parts_.identify(token, [self = shared_from_this(), token, caller](const Result<acl::IdentityPtr>& who) {
    self->resolve(token, caller, who);
  });
  return caller;
}

void Log::resolve(const std::string& token, const std::shared_ptr<Caller>& caller,
                  const Result<acl::IdentityPtr>& who) {
  const bool known = who.ok() && (!*who || (*who)->accessor != acl::kDownPolicyAccessor);
  // The lines are written under the lock, so that no later one of this caller overtakes them.
  const std::lock_guard lock(mutex_);
  if (!std::exchange(caller->pending, false)) return;
  if (known) caller->accessor = *who ? (*who)->accessor : "";
  if (known && *who) caller->revoked = (*who)->revoked;
  // Without ACLs nothing would revoke the entry when they are enabled.
  if (!known || !*who) callers_.erase(token);
  waiting_ -= caller->waiting.size();
  for (const Event& event : std::exchange(caller->waiting, {})) write(event, caller->accessor);
}

void Log::record(const std::shared_ptr<Caller>& caller, Event event) {
  std::unique_lock lock(mutex_);
  if (closed_) return;
  event.time = parts_.clock.wall();
  const bool pending = caller && caller->pending;
  if (pending && waiting_ < kMaxWaitingEvents) {
    caller->waiting.push_back(std::move(event));
    ++waiting_;
    return;
  }
  lock.unlock();
  write(event, pending ? kUnknownAccessor : caller ? std::string_view(caller->accessor) : "");
}

void Log::write(const Event& event, std::string_view accessor) {
  std::string line;
  line.reserve(kUsualLineBytes);
  append_line(line, event, parts_.node, accessor);
  writer_.add(line);
}

std::string Log::gap_line(std::uint64_t lost) const {
  std::string line;
  append_line(line,
              {.time = parts_.clock.wall(),
               .interface = "agent",
               .activity = {"audit.gap", std::to_string(lost) + " lines were lost"},
               .result = "failed"},
              parts_.node, "");
  return line;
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
      for (const Event& event : std::exchange(caller->waiting, {})) write(event, caller->accessor);
    }
  }
  writer_.stop();
}

}  // namespace discovery::audit
