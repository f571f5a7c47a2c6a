#include "lib/api/remote_stack.h"

#include <utility>

namespace discovery::node {

Status RemoteStack::start() {
  auto backend = remote::RemoteBackend::create(env_, std::move(options_));
  if (!backend.ok()) return backend.status();
  backend_ = *std::move(backend);
  agent_ = std::make_unique<remote::RemoteAgent>(env_, *backend_);
  events_ = std::make_unique<remote::RemoteEvents>(env_, *backend_);
  metrics_.on_collect([this] { show_link(); });
  return {};
}

void RemoteStack::show_link() {
  const auto set = [this](const char* name, std::size_t level) {
    metrics_.set(metrics_.series(metrics::Kind::kGauge, name), static_cast<double>(level));
  };
  const remote::LinkFacts facts = backend_->facts();
  set("remote.up", facts.up ? 1 : 0);
  set("remote.idle_connections", facts.idle_connections);
  set("remote.queries_waiting", facts.waiting);
  set("remote.watches", facts.questions);
}

void RemoteStack::shutdown(Duration grace, UniqueFunction<void()> done) {
  // What was changed last, such as a service that was deregistered, shall still arrive.
  ended_ = std::move(done);
  patience_ = env_.make_timer();
  patience_->start(grace, [this] { end(); });
  backend_->link().when_settled([this] { end(); });
}

void RemoteStack::end() {
  if (!ended_) return;
  patience_.reset();
  // Who still waits is told that it is over.
  events_.reset();
  agent_.reset();
  backend_.reset();
  std::exchange(ended_, nullptr)();
}

Parts RemoteStack::parts() {
  return {.env = &env_,
          .backend = backend_.get(),
          .local = agent_.get(),
          .events = events_.get(),
          .metrics = &metrics_,
          .in_process = false,
          .ends_with_process = false};
}

}  // namespace discovery::node
