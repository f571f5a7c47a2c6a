#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/agent/cloud/kubeconfig.h"
#include "lib/backends/driver/driver.h"

namespace discovery::backends::kubernetes {

/// How to send one request.
struct Access {
  health::Url server{};
  health::Route route{};
  std::shared_ptr<const tls::Context> tls{};
  std::string authorization{};  ///< empty: none
};

/// The API server and the credentials, from a kubeconfig or the pod's service account.
class AccessSource {
 public:
  /// `kubeconfig` may be empty. Copies the process's environment variables.
  AccessSource(env::Env& env, const std::string& kubeconfig);

  /// Reads the files. After a failure, or if they name another server, the earlier settings stay. Blocks on
  /// the disk.
  Status load();
  std::string server() const { return cluster_.server.to_string(); }
  /// Calls `done`, at once unless a credential plugin must run. A token file is read each time, because the
  /// kubelet rotates it. REQUIRES: load() has succeeded.
  void get(Callback<Access> done);

 private:
  Result<Access> current();
  void on_plugin_result(const Result<env::ProcessResult>& result);

  env::Env& env_;
  const cloud::Entry entry_;
  const cloud::Variables variables_;
  cloud::ClusterAccess cluster_;
  std::shared_ptr<const tls::Context> tls_;
  bool needs_plugin_ = false;
  std::vector<Callback<Access>> waiting_;  // for the plugin
  std::unique_ptr<env::Process> plugin_;
};

}  // namespace discovery::backends::kubernetes
