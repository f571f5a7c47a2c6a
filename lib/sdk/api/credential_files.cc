#include "lib/sdk/api/credential_files.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "lib/foundation/os/files.h"
#include "lib/foundation/os/paths.h"

namespace discovery::api {
namespace {

/// Changes with each edit of a file. Empty if there is nothing to follow: a pipe can be read only once.
std::string file_versions(const std::set<std::string>& paths) {
  std::string versions;
  for (const std::string& path : paths) {
    if (path.empty()) continue;
    const std::string version = os::file_version(path);
    if (version.empty()) return {};
    versions += version + '\n';
  }
  return versions;
}

std::string token_version(const AgentOptions& options) { return file_versions({options.token_file}); }

std::string certificate_versions(const AgentOptions& options) {
  const TlsOptions& tls = options.tls;
  std::set<std::string> paths{tls.ca_file, tls.ca_path, tls.cert_file, tls.key_file};
  if (tls.ca_path.empty()) return file_versions(paths);
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator entry(os::native_path(tls.ca_path), error), end;
       !error && entry != end; entry.increment(error)) {
    if (entry->is_regular_file(ignored)) paths.insert(os::path_text(entry->path()));
  }
  return file_versions(paths);
}

}  // namespace

CredentialFiles::CredentialFiles(const AgentOptions& options)
    : groups_{{{"token file", token_version, &ModeStack::reload_token, token_version(options)},
               {"certificate files", certificate_versions, &ModeStack::reload_certificates,
                certificate_versions(options)}}} {}

void CredentialFiles::start(AgentCore& core) {
  core_ = &core;
  timer_ = core.parts().env->make_timer();
  core.add(*this);
  if (std::ranges::any_of(groups_, [](const Group& group) { return !group.applied.empty(); }))
    on_settings_changed();
}

void CredentialFiles::on_settings_changed() {
  timer_->start(Duration::zero(), [this] { poll(); });
}

void CredentialFiles::poll() {
  constexpr Duration kInterval = std::chrono::milliseconds(500),
                     kTimeToFinishEdit = std::chrono::milliseconds(100);
  Duration next = Duration::max();
  for (Group& group : groups_) {
    const std::string versions = group.versions(ModeStack::of(core_->parts()).options());
    if (versions.empty()) continue;
    const bool is_stable = std::exchange(group.seen, versions) == versions;
    next = std::min(next, is_stable ? kInterval : kTimeToFinishEdit);
    if (is_stable && versions != group.applied) load(group);
  }
  if (next != Duration::max()) timer_->start(next, [this] { poll(); });
}

void CredentialFiles::load(Group& group) {
  LogSink& log = core_->parts().env->log();
  const std::string files = std::string("the changed ") + group.name;
  if (const Status status = (ModeStack::of(core_->parts()).*group.load)(); !status.ok()) {
    if (group.retry.note_failure(status))
      log.write(Level::kWarn, "api", "cannot load " + files + ": " + status.message());
    return;
  }
  group.retry.note_success();
  group.applied = group.seen;
  log.write(Level::kInfo, "api", "loaded " + files);
  core_->announce_settings();
}

}  // namespace discovery::api
