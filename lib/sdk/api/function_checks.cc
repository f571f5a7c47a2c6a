#include "lib/sdk/api/function_checks.h"

#include "lib/agent/health/passive_checks.h"
#include "lib/sdk/api/checks.h"
#include "lib/sdk/api/service_conversion.h"

namespace discovery::api {

FunctionChecks::FunctionChecks(env::Env& env, model::LocalAgent& local)
    : local_(local),
      scheduler_(env, {.min_interval = kMinCheckInterval},
                 [this](const health::Report& result) { report(result); }) {}

std::uint64_t FunctionChecks::add(const std::string& check_id, const CheckSpec& check,
                                  const std::string& token) {
  const std::string key = std::to_string(++last_);
  targets_.emplace(key, Target{check_id, token, check.initial});
  scheduler_.add(to_call_spec(key, check), health::kDefaultMaxOutput);
  return last_;
}

void FunctionChecks::remove(std::uint64_t number) {
  const std::string key = std::to_string(number);
  targets_.erase(key);
  scheduler_.remove(key);
}

void FunctionChecks::report(const health::Report& result) {
  const auto found = targets_.find(result.check_id);
  if (found == targets_.end()) return;
  Target& target = found->second;
  if (result.health) target.health = public_health(*result.health);
  // An unchanged status is reported too, or the TTL would expire.
  local_
      .update_check(target.check_id, std::string(status_word(target.health)), result.seen.output,
                    Call{.token = target.token})
      .then([](const Result<Unit>&) {});
}

}  // namespace discovery::api
