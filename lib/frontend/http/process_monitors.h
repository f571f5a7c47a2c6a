#pragma once

/// \file
/// Ends a session as soon as its process on this host has exited (docs/reference/http-api.md).
///
/// The process keeps a loopback UDP port bound. The kernel frees that port only when the process closes it or
/// exits, so a successful bind() proves what a closed connection cannot.

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/model/acl/share.h"
#include "lib/model/backend.h"

namespace discovery::http {

/// The monitored processes of one API, by session. Threads: the loop's.
class ProcessMonitors {
 public:
  struct Spec {
    std::string session{};
    std::uint16_t port = 0;
    std::string proof{};  ///< the reply that the port must give
    std::string key{};    ///< is released before the session ends, so without its lock delay; may be empty
    Call call{};
    acl::Share share = acl::Share::kOpenHalf;
  };
  using Done = UniqueFunction<void(Status)>;

  ProcessMonitors(env::Env& env, model::Backend& backend);
  ~ProcessMonitors();
  ProcessMonitors(const ProcessMonitors&) = delete;
  ProcessMonitors& operator=(const ProcessMonitors&) = delete;

  /// Starts or prolongs a monitor. kFailedPrecondition: the port is free, so the process is not on this host.
  /// kUnavailable: the port has not given the proof. kResourceExhausted: there are too many monitors.
  /// REQUIRES: `spec.call` may destroy the session.
  void add(Spec spec, Done done);
  /// Whether a caller's share may matter by the time its session is renewed.
  bool is_crowded() const;

 private:
  class Monitor;

  env::Env& env_;
  model::Backend& backend_;
  std::map<std::string, std::unique_ptr<Monitor>> monitors_;
};

}  // namespace discovery::http
