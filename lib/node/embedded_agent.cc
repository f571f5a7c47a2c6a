#include "lib/node/embedded_agent.h"

#include <utility>

#include "lib/agent/local/config.h"
#include "lib/agent/stack/stack.h"
#include "lib/agent/stack/stack_thread.h"
#include "lib/audit/entry.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/node/agent_stack.h"

namespace discovery::node {

class EmbeddedAgent::Impl {
 public:
  AgentFacts facts;
  std::unique_ptr<StackThread> thread;
};

Result<std::unique_ptr<EmbeddedAgent>> EmbeddedAgent::start(agent::Config config, Environment environment,
                                                            AgentHost host) {
  host.log = std::make_shared<env::LogTap>(std::move(environment.log));
  environment.log = host.log;
  if (!environment.on_fatal) environment.on_fatal = host.broken;
  MakeStack make = [&](env::Env& env) -> Result<std::unique_ptr<Stack>> {
    auto stack = AgentStack::create(env, std::move(config), std::move(host));
    if (!stack.ok()) return stack.status();
    return std::unique_ptr<Stack>(*std::move(stack));
  };
  auto impl = std::make_unique<Impl>();
  StackThread::Hooks hooks;
  hooks.begin = [&facts = impl->facts](env::Env&, Stack& stack) {
    facts = static_cast<AgentStack&>(stack).facts();
  };
  auto thread = StackThread::start(environment, std::move(make), std::move(hooks));
  if (!thread.ok()) return thread.status();
  impl->thread = *std::move(thread);
  return std::unique_ptr<EmbeddedAgent>(new EmbeddedAgent(std::move(impl)));
}

EmbeddedAgent::EmbeddedAgent(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EmbeddedAgent::~EmbeddedAgent() = default;

void EmbeddedAgent::reload(AgentHost::Done done) {
  impl_->thread->post([done = std::move(done)](Stack& stack) {
    auto& whole = static_cast<AgentStack&>(stack);
    const std::shared_ptr<audit::Entry> entry = whole.begin_audit({"agent.reload"}, {});
    if (entry) entry->disown();
    audit::recorded(entry, whole.control().reload({})).then([done](const Result<Unit>& result) {
      done(result.status());
    });
  });
}

void EmbeddedAgent::leave() {
  impl_->thread->post([](Stack& stack) {
    static_cast<AgentStack&>(stack).control().leave({}).then([](const Result<Unit>&) {});
  });
}

void EmbeddedAgent::read_metrics(UniqueFunction<void(std::string)> done) {
  impl_->thread->post(
      [done = std::move(done)](Stack& stack) mutable { done(stack.parts().metrics->to_json(false)); });
}

const AgentFacts& EmbeddedAgent::facts() const noexcept { return impl_->facts; }

}  // namespace discovery::node
