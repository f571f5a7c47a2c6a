#include "daemon/cli/secure/install.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/key_files.h"
#include "daemon/cli/program.h"
#include "daemon/cli/secure/directory.h"
#include "daemon/cli/secure/plan.h"
#include "lib/agent/config/host.h"
#include "lib/agent/config/production.h"
#include "lib/audit/sink.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/os/users.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::cli::secure {
namespace {

namespace fs = std::filesystem;

constexpr const char* kConfigDirectory = "/etc/discoveryd";
constexpr const char* kUser = "discoveryd";
constexpr const char* kOwnUnit = "/etc/systemd/system/discoveryd.service";
constexpr const char* kDropIns = "/etc/systemd/system/discoveryd.service.d";
constexpr const char* kPrevious = "previous";
constexpr const char* kMainFile = "discoveryd.hcl";
constexpr const char* kStaging = "/etc/discoveryd/.staging";

/// Contents by file name.
using Files = std::map<fs::path, std::string>;

struct Owner {
  uid_t user;
  gid_t group;
};

Result<Owner> unit_user() {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  ::getpwnam_r(kUser, &entry, buffer.data(), buffer.size(), &found);
  if (found == nullptr || !is_taken(kConfigDirectory))
    return invalid_argument(
        "-install needs the package's user discoveryd and /etc/discoveryd; "
        "without the package, run `discoveryd agent -config-dir=DIR`");
  if (::geteuid() != 0) return invalid_argument("-install must run as root");
  return Owner{entry.pw_uid, entry.pw_gid};
}

Status systemctl(Context& context, const std::string& verb) {
  context.out.flush();
  const SignalGate gate;
  Result<Program> program =
      Program::start({.arguments = {"systemctl", verb, "discoveryd"}, .shell = false}, context.env, gate);
  Status status = program.ok() ? program->wait() : program.status();
  if (status.ok()) return status;
  return {status.code(),
          "systemctl " + verb + " discoveryd: " + status.message() + "; see journalctl -u discoveryd"};
}

/// Without kPrevious and the file system's own directory. Throws std::filesystem::filesystem_error.
std::vector<fs::path> entries_of(const fs::path& folder) {
  if (!fs::exists(folder)) return {};
  std::vector<fs::path> entries(fs::directory_iterator(folder), fs::directory_iterator{});
  std::erase_if(entries, [](const fs::path& each) {
    return each.filename() == kPrevious || each.filename() == "lost+found";
  });
  return entries;
}

fs::path next_previous(const fs::path& folder) {
  int number = 1;
  while (is_taken(folder / kPrevious / std::to_string(number))) ++number;
  return folder / kPrevious / std::to_string(number);
}

void replace_all(std::string& text, const std::string& from, const std::string& to) {
  for (std::size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
}

/// agent.hcl replaces the package's file, which an upgrade might bring back if it were removed.
/// Paths in the configuration are changed to `target`.
Result<Files> read_files(const std::string& folder, const agent::Config& config, const char* target) {
  std::string old_path = hcl_quote(fs::path(config.tls.defaults.cert_file).parent_path().string() + "/");
  old_path.pop_back();
  const std::string new_path = std::string("\"") + target + "/";
  Files files;
  for (const fs::path& path : entries_of(folder)) {
    if (!fs::is_regular_file(path)) continue;
    const bool is_config = path.extension() == ".hcl" || path.extension() == ".json";
    Result<std::string> text = is_config ? read_file(path) : read_bytes(path);
    if (!text.ok()) return text.status();
    if (is_config) replace_all(*text, old_path, new_path);
    const fs::path name = path.filename() == "agent.hcl" ? kMainFile : path.filename();
    if (!files.emplace(name, *std::move(text)).second)
      return invalid_argument("agent.hcl is installed as discoveryd.hcl: rename " + folder +
                              "/discoveryd.hcl");
  }
  return files;
}

Status check_source(const std::string& folder, const agent::Config& config) {
  if (config.acl.tokens.agent.empty())
    return invalid_argument(folder +
                            " has no agent token; create a client with `discoveryd secure -add-client`");
  const auto interfaces = config::this_host().interfaces();
  if (!interfaces.ok()) return interfaces.status();
  const std::string& address = config.bind_addr;
  if (address == "0.0.0.0" || address == "::" || address.starts_with("127.") ||
      std::ranges::any_of(*interfaces,
                          [&](const config::InterfaceAddress& each) { return each.address == address; }))
    return {};
  return invalid_argument(folder + " is for " + address + ", which is not an address of this machine");
}

Status check_unit() {
  for (const fs::path& path : entries_of(kDropIns)) {
    const Result<std::string> text = read_bytes(path);
    if (path.extension() == ".conf" && text.ok() && text->find("\nExecStart=") != std::string::npos)
      return invalid_argument(path.string() +
                              " changes the unit's command, which may not read /etc/discoveryd; "
                              "copy the files to that agent's -config-dir and reload it");
  }
  return {};
}

std::vector<std::string> written_paths(const agent::Config& config) {
  std::vector<std::string> paths{config.data_dir, config.snapshot_dir, config.log_file};
  const auto sink = audit::read_sink(config.audit.sink);
  // A pipe can be written on a read-only mount.
  if (config.audit.enabled && sink.ok() && !fs::is_fifo(fs::symlink_status(sink->path)))
    paths.push_back(sink->path);
  return paths;
}

/// The packaged unit can keep files only in its state directory. A customized one is not judged, nor are the
/// paths `in_use`, which must not hold up a renewal.
Status check_sandbox(const agent::Config& config, const std::vector<std::string>& in_use) {
  if (is_taken(kOwnUnit) || !entries_of(kDropIns).empty()) return {};
  const std::string writable = fs::weakly_canonical(config::kDataDirectory) / "";
  for (const std::string& path : written_paths(config)) {
    if (std::ranges::find(in_use, path) != in_use.end()) continue;
    if (!path.empty() && !(fs::weakly_canonical("/" / fs::path(path)) / "").string().starts_with(writable))
      return invalid_argument("the unit cannot keep files in " + path +
                              "; add that to ReadWritePaths with `systemctl edit discoveryd`");
  }
  return {};
}

/// Validates the staged files as the unit's user, who may not be able to read all that root can.
Status validate_as(Context& context, Owner owner) {
  const gid_t own_group = ::getegid();
  const bool switched = ::initgroups(kUser, owner.group) == 0 && os::act_as_user(owner.user, owner.group);
  Status status = switched ? Status() : env::posix_error("cannot act as the user discoveryd", errno);
  if (switched && make_validate()->run(context, {kStaging}) != kExitSuccess)
    status = invalid_argument("Nothing was installed. The files were checked as the user discoveryd.");
  if (!os::act_as_root(own_group)) return env::posix_error("cannot act as root again", errno);
  return status;
}

/// Only the single server that the package starts may be replaced together with its data.
Status check_data(const agent::Config& installed, const std::string& data_dir) {
  const bool is_packaged_default = installed.bootstrap && installed.bind_addr == "127.0.0.1" &&
                                   !installed.acl.enabled && !is_taken(data_dir + "/serf/local.keyring");
  for (const std::string& folder : {installed.data_dir, data_dir}) {
    if (!entries_of(folder).empty() && !(is_packaged_default && folder == installed.data_dir))
      return invalid_argument(
          folder + " has the data of another agent; to replace that agent, stop it and move the data away");
  }
  return {};
}

/// The directory itself stays, since it may be a mount point.
Status set_data_aside(Context& context, const std::string& data_dir) {
  const std::vector<fs::path> entries = entries_of(data_dir);
  if (entries.empty()) return {};
  env::PosixFiles files;
  const auto lock = files.lock_directory(data_dir);
  const fs::path previous = next_previous(data_dir);
  Status status = lock.ok() ? files.make_directory(previous) : lock.status();
  for (const fs::path& entry : entries) {
    if (status.ok()) status = files.rename(entry, previous / entry.filename());
  }
  if (status.ok()) context.out << "==> Moved the previous server's data to " << previous.string() << '\n';
  return status;
}

/// Holds new files in kStaging, where the agent does not read them.
class Staging {
 public:
  Staging() {
    fs::remove_all(kStaging);
    fs::create_directory(kStaging);
    fs::permissions(kStaging, fs::perms::owner_all | fs::perms::others_read | fs::perms::others_exec |
                                  fs::perms::group_read | fs::perms::group_exec);
  }
  Staging(const Staging&) = delete;
  Staging& operator=(const Staging&) = delete;
  ~Staging() {
    std::error_code ignored;
    fs::remove_all(path_, ignored);
  }

  Status write(const Files& files, Owner owner) const {
    for (const auto& [name, content] : files) {
      const fs::path path = path_ / name;
      if (Status status = env::PosixFiles().replace(path, content); !status.ok()) return status;
      if (::lchown(path.c_str(), owner.user, owner.group) != 0)
        return env::posix_error("cannot change the owner of " + path.string(), errno);
    }
    return {};
  }

 private:
  const fs::path path_ = kStaging;
};

/// Stages one of the operator's files with its permissions, so that it names the new certificates.
Status stage_own_file(const Staging& staging, const fs::path& path) {
  const std::string installed = std::string("\"") + kConfigDirectory + "/";
  const fs::path staged = kStaging / path.filename();
  struct stat facts {};
  const bool is_config = path.extension() == ".hcl" || path.extension() == ".json";
  const bool is_file = is_config && ::stat(path.c_str(), &facts) == 0 && S_ISREG(facts.st_mode);
  Result<std::string> text = is_file ? is_config ? read_file(path) : read_bytes(path) : std::string();
  if (!text.ok()) return text.status();
  const std::string before = *text;
  for (const char* name : {"ca.pem\"", "agent.pem\"", "agent-key.pem\""})
    replace_all(*text, installed + name, std::string("\"") + kStaging + "/" + name);
  if (*text == before) {
    fs::create_symlink(path, staged);
    return {};
  }
  Status status = staging.write({{path.filename(), *text}}, {facts.st_uid, facts.st_gid});
  if (status.ok()) fs::permissions(staged, fs::status(path).permissions());
  return status;
}

/// Returns the configuration that the files in `folder` would give together with the operator's, if it is
/// valid.
Result<agent::Config> try_files(Context& context, const std::string& folder, const agent::Config& config,
                                Owner owner) {
  const Result<Files> files = read_files(folder, config, kStaging);
  if (!files.ok()) return files.status();
  const Staging staging;
  for (const fs::path& path : entries_of(kConfigDirectory)) {
    if (path == kStaging || files->contains(path.filename())) continue;
    if (Status status = stage_own_file(staging, path); !status.ok()) return status;
  }
  Status status = staging.write(*files, owner);
  if (status.ok()) status = validate_as(context, owner);
  if (!status.ok()) return status;
  Result<agent::Config> merged = read_agent_config(kStaging);
  // `validate` only warns of this for a client, but here all agents have the same CAs.
  if (merged.ok()) status = node::try_rpc_certificate(*merged);
  if (!status.ok()) return status;
  return merged;
}

/// Replaces files in the configuration directory, and puts the old ones back unless commit() is called.
class Replacement {
 public:
  explicit Replacement(Context& context) : context_(context) {}
  Replacement(const Replacement&) = delete;
  Replacement& operator=(const Replacement&) = delete;
  ~Replacement() { undo(); }

  void undo() {
    std::error_code error;
    for (const auto& [path, copy] : replaced_) {
      if (copy.empty())
        fs::remove(path, error);
      else
        fs::rename(copy, path, error);
      if (error) context_.err << "Cannot restore " << path << ": " << error.message() << '\n';
    }
    replaced_.clear();
    fs::remove(previous_, error);  // if it is empty
  }

  /// Renames the staged files into place. The main file goes last, since it names the others.
  Status install(const Files& files) {
    env::PosixFiles disk;
    if (Status status = disk.make_directory(previous_); !status.ok()) return status;
    for (const auto& [name, content] : files) {
      const fs::path path = kConfigDirectory / name, copy = is_taken(path) ? previous_ / name : fs::path();
      if (!copy.empty()) fs::create_hard_link(path, copy);
      replaced_.emplace(path, copy);
      if (name != kMainFile) fs::rename(kStaging / name, path);
    }
    return disk.rename(fs::path(kStaging) / kMainFile, fs::path(kConfigDirectory) / kMainFile);
  }

  void commit() {
    replaced_.clear();
    context_.out << "==> Installed in " << kConfigDirectory << "; replaced files are in "
                 << previous_.string() << '\n';
  }

 private:
  Context& context_;
  const fs::path previous_ = next_previous(kConfigDirectory);
  std::map<fs::path, fs::path> replaced_;  ///< with the copy of each; empty for a new file
};

/// Unlike a signal, the API reports a refusal. Returns false if the agent does not answer.
Result<bool> reload(ApiClientConfig api, const std::string& token) {
  api.token = token;
  Result<ApiClient> client = ApiClient::create(std::move(api));
  if (!client.ok()) return client.status();
  const Result<ApiResponse> response = client->send({.method = "PUT", .path = "/v1/agent/reload"});
  if (response.ok() && response->status != kOk)
    return invalid_argument("nothing was installed, because the agent refused the reload: " + response->body);
  return response.ok();
}

Status update(Context& context, const Files& files, const ApiClientConfig& api, const std::string& token) {
  Replacement replacement(context);
  if (Status status = replacement.install(files); !status.ok()) return status;
  const Result<bool> reloaded = reload(api, token);
  if (!reloaded.ok()) {
    replacement.undo();
    // The agent reports refused files until it has read good ones.
    if (!reload(api, token).ok()) warn(context, "the agent also refuses to reload the previous files");
    return reloaded.status();
  }
  replacement.commit();
  return *reloaded ? Status() : systemctl(context, "reload-or-restart");
}

/// The old data goes before the new files come, so that no interruption leaves the two together.
Status start_anew(Context& context, const Files& files, const std::string& data_dir) {
  Replacement replacement(context);
  Status status = systemctl(context, "enable");
  if (status.ok()) status = systemctl(context, "stop");
  if (status.ok()) status = set_data_aside(context, data_dir);
  if (status.ok()) status = replacement.install(files);
  if (!status.ok()) return status;
  replacement.commit();
  return systemctl(context, "start");
}

/// Waits for a paused agent while the command can still be interrupted.
void await_agent(Context& context, const ApiClientConfig& api) {
  context.out << "==> Contacting the agent\n" << std::flush;
  Result<ApiClient> client = ApiClient::create(api);
  if (client.ok() && !client->send({.path = "/"}).ok())
    warn(context, "the agent does not answer, so a refusal of the files will show only in its log");
}

}  // namespace

Status install_agent(Context& context, const std::string& folder, const ApiClientConfig& api) {
  for (const char* file : {"/agent.hcl", "/ca.pem", "/agent.pem", "/agent-key.pem"}) {
    if (!is_taken(folder + file))
      return invalid_argument(folder + file +
                              " is missing: name one agent's directory, such as cluster/server-1");
  }
  const Result<Owner> owner = unit_user();
  if (!owner.ok()) return owner.status();
  const auto lock = env::PosixFiles().lock_directory(kConfigDirectory);
  if (lock.status().code() == Code::kUnavailable)
    return {Code::kUnavailable, "another `secure -install` is running"};
  if (!lock.ok()) return lock.status();
  const Result<agent::Config> config = read_agent_config(folder),
                              installed = read_agent_config(kConfigDirectory);
  if (!config.ok()) return config.status();
  if (!installed.ok()) return installed.status();
  const Result<Files> files = read_files(folder, *config, kConfigDirectory);
  if (!files.ok()) return files.status();
  // Names repeat across clusters; a recovery token belongs to one agent.
  const std::string& recovery = config->acl.tokens.agent_recovery;
  const bool is_update = !recovery.empty() && recovery == installed->acl.tokens.agent_recovery;
  if (is_update) await_agent(context, api);

  const SignalGate uninterrupted;
  Status status = check_source(folder, *config);
  if (status.ok()) status = check_unit();
  if (!status.ok()) return status;
  const Result<agent::Config> merged = try_files(context, folder, *config, *owner);
  if (!merged.ok()) return merged.status();
  status = check_sandbox(*merged, is_update ? written_paths(*installed) : std::vector<std::string>());
  if (status.ok() && !is_update) status = check_data(*installed, merged->data_dir);
  const Staging staging;
  if (status.ok()) status = staging.write(*files, *owner);
  if (!status.ok()) return status;
  return is_update ? update(context, *files, api, recovery) : start_anew(context, *files, merged->data_dir);
}

}  // namespace discovery::cli::secure
