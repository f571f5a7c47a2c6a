#pragma once

/// \file
/// Finds the Kubernetes API server and the credentials for it.

#include <optional>
#include <string>

#include <discovery/status.h>

#include "lib/agent/cloud/exec_plugin.h"
#include "lib/agent/cloud/lookup.h"

namespace discovery::cloud {

/// How to call an API server.
struct ClusterAccess {
  health::Url server{};
  tls::Context::Options tls{};  ///< with PEM texts instead of file names
  std::string proxy_url{};
  std::string token_file{};  ///< if set, it replaces `token`
  std::string token{};       ///< a bearer token; empty: none
  std::string basic_auth{};  ///< instead of a token: the user name and password, in base64
  std::string tls_server_name{};
  std::optional<ExecPlugin> plugin{};  ///< to be run for the credentials
  std::string context{};               ///< its name; empty for a service account
};

/// Reads the current context of the entry's `kubeconfig`, of the files in KUBECONFIG or of ~/.kube/config.
/// Without one, it uses the pod's service account. kInvalidArgument for malformed files and unsupported
/// settings, kFailedPrecondition if there is no source, and the errors of Files::read(). Blocks: reads files.
/// `context_name`, if given, replaces the current context.
Result<ClusterAccess> load_cluster_access(Lookup& lookup, const std::string& context_name = {});

}  // namespace discovery::cloud
