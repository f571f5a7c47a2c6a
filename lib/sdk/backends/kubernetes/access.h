#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/agent/cloud/kubeconfig.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends::kubernetes {

/// How to send one request.
struct Access {
  health::Url server{};
  health::Route route{};
  std::shared_ptr<const tls::Context> tls{};
  std::string authorization{};   ///< empty: none
  std::uint64_t generation = 0;  ///< rises when the credentials are replaced
};

/// The API server and the credentials, from a kubeconfig or the pod's service account.
class AccessSource {
 public:
  /// `kubeconfig` may be empty. Copies the process's environment variables.
  AccessSource(env::Env& env, const std::string& kubeconfig);

  /// Reads the files, and has a plugin run again. After a failure, or if they no longer name the first
  /// server, the earlier settings stay. Blocks on the disk.
  Status load();
  /// Reads the files after a request with the credentials of `generation` has failed, unless newer ones
  /// exist. If `expired`, a plugin runs again even if its settings are the same. Logs and returns a failure.
  Status refresh(std::uint64_t generation, bool expired);
  std::uint64_t generation() const noexcept { return generation_; }
  std::string server() const { return cluster_.server.to_string(); }
  /// Calls `done`, at once unless a credential plugin must run. A token file is read each time, because the
  /// kubelet rotates it. REQUIRES: load() has succeeded.
  void get(Callback<Access> done);

 private:
  Status read_files();
  void expire_plugin_result();
  Result<Access> current();
  void on_plugin_result(const Result<env::ProcessResult>& result);

  env::Env& env_;
  const cloud::Entry entry_;
  const cloud::Variables variables_;
  cloud::ClusterAccess configured_;  // as in the files
  cloud::ClusterAccess cluster_;     // with the plugin's result, or the content of the token file
  std::uint64_t generation_ = 0;
  base::RetryState causes_;
  std::shared_ptr<const tls::Context> tls_;
  bool needs_plugin_ = false;
  std::vector<Callback<Access>> waiting_;  // for the plugin
  std::unique_ptr<env::Process> plugin_;
};

}  // namespace discovery::backends::kubernetes
