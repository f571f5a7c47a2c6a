#pragma once

#include <memory>

#include "lib/agent/remote/options.h"
#include "lib/agent/remote/remote_agent.h"
#include "lib/agent/remote/remote_backend.h"
#include "lib/agent/remote/remote_events.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/node/stack.h"

namespace discovery::node {

/// An agent that asks another one over HTTP. Threads: the loop's.
class RemoteStack final : public Stack {
 public:
  RemoteStack(env::Env& env, remote::Options options)
      : env_(env), options_(std::move(options)), metrics_(env.clock(), {}) {}

  Status start() override;
  void shutdown(Duration grace, UniqueFunction<void()> done) override;
  Parts parts() override;
  std::string http_address() const override { return {}; }
  std::string dns_address() const override { return {}; }

 private:
  /// Sets the gauges that tell of the way to the other agent.
  void show_link();
  void end();

  env::Env& env_;
  remote::Options options_;  // until start()
  metrics::Registry metrics_;
  std::unique_ptr<remote::RemoteBackend> backend_;
  // These two ask the backend, so they go first.
  std::unique_ptr<remote::RemoteAgent> agent_;
  std::unique_ptr<remote::RemoteEvents> events_;
  UniqueFunction<void()> ended_;  // while it shuts down
  std::unique_ptr<env::Timer> patience_;
};

}  // namespace discovery::node
