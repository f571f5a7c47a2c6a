#include "lib/api/credential_files.h"

#include <sys/stat.h>

#include <chrono>
#include <utility>

#include "lib/api/mode_stack.h"

namespace discovery::api {
namespace {

/// Changes with each edit of a file. Empty if there is nothing to follow: a pipe can be read only once.
std::string file_versions(const AgentOptions& options) {
  std::string versions;
  const TlsOptions& tls = options.tls;
  for (const std::string* path :
       {&options.token_file, &tls.ca_file, &tls.ca_path, &tls.cert_file, &tls.key_file}) {
    if (path->empty()) continue;
    struct stat file {};
    if (::stat(path->c_str(), &file) == 0 && !S_ISREG(file.st_mode) && !S_ISDIR(file.st_mode)) return {};
    versions += std::to_string(file.st_ino) + ' ' + std::to_string(file.st_size) + ' ' +
                std::to_string(file.st_ctim.tv_sec) + '.' + std::to_string(file.st_ctim.tv_nsec) + '\n';
  }
  return versions;
}

}  // namespace

CredentialFiles::CredentialFiles(const AgentOptions& options) : applied_(file_versions(options)) {}

void CredentialFiles::start(AgentCore& core) {
  core_ = &core;
  timer_ = core.parts().env->make_timer();
  core.add(*this);
  if (!applied_.empty()) on_settings_changed();
}

void CredentialFiles::on_settings_changed() {
  timer_->start(Duration::zero(), [this] { poll(); });
}

void CredentialFiles::poll() {
  constexpr Duration kInterval = std::chrono::milliseconds(500),
                     kTimeToFinishEdit = std::chrono::milliseconds(100);
  ModeStack& stack = ModeStack::of(core_->parts());
  const std::string versions = file_versions(stack.options());
  if (versions.empty()) return;
  const bool is_stable = std::exchange(seen_, versions) == versions;
  timer_->start(is_stable ? kInterval : kTimeToFinishEdit, [this] { poll(); });
  if (versions == applied_ || !is_stable) return;
  LogSink& log = core_->parts().env->log();
  if (const Status status = stack.set_credentials(stack.options()); !status.ok()) {
    if (retry_.note_failure(status))
      log.write(Level::kWarn, "api", "cannot load the changed credentials: " + status.message());
    return stack.reload_token();
  }
  retry_.note_success();
  applied_ = versions;
  log.write(Level::kInfo, "api", "loaded the changed token or certificate files");
  core_->announce_settings();
}

}  // namespace discovery::api
