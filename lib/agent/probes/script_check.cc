// Script checks: a program's exit code
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#script-checks).

#include <memory>
#include <utility>
#include <vector>

#include "lib/agent/health/probe.h"
#include "lib/agent/probes/bounded_probe.h"
#include "lib/foundation/base/go_time.h"

namespace discovery::health {
namespace {

class ScriptProbe final : public Probe {
 public:
  ScriptProbe(env::Env& env, std::vector<std::string> arguments, Duration timeout, std::size_t max_output)
      : env_(env), arguments_(std::move(arguments)), timeout_(timeout), max_output_(max_output) {}

  void start(Done done) override {
    done_ = std::move(done);
    process_ = env_.spawn(
        {.arguments = arguments_, .max_output = max_output_, .timeout = timeout_},
        [this](const Result<env::ProcessResult>& result) {
          end(result.ok() ? judge(*result) : ProbeResult{Health::kCritical, 0, failure(result.status())});
        });
  }

 private:
  /// In the words of Go.
  std::string failure(const Status& status) const {
    const std::string& program = arguments_.front();
    if (status.code() == Code::kNotFound && program.find('/') == std::string::npos) {
      return "exec: \"" + program + "\": executable file not found in $PATH";
    }
    return std::string(status.message());
  }

  ProbeResult judge(const env::ProcessResult& result) const {
    std::string output = captured_output(result.output, result.output_size);
    if (result.timed_out) {
      std::string message = "Timed out (" + base::format_go_duration(timeout_) + ") running check";
      if (!output.empty()) message += "\n\n" + output;
      return {Health::kCritical, result.exit_code, std::move(message)};
    }
    return {health_of_exit(result.exit_code), result.exit_code, std::move(output)};
  }

  void end(ProbeResult result) {
    auto done = std::move(done_);
    const auto process = std::move(process_);
    done(std::move(result));  // may destroy this
  }

  env::Env& env_;
  const std::vector<std::string> arguments_;
  const Duration timeout_;
  const std::size_t max_output_;
  Done done_;
  std::unique_ptr<env::Process> process_;
};

}  // namespace

std::unique_ptr<Probe> make_script_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output) {
  return std::make_unique<ScriptProbe>(world.env, spec.args, timeout_of(spec, kProgramTimeout), max_output);
}

}  // namespace discovery::health
