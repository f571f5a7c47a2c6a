#include "lib/agent/remote/agent_requests.h"

#include <utility>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"

namespace discovery::remote {
namespace {

Request put(std::string target, std::string body = {}) {
  Request request;
  request.message.method = "PUT";
  request.message.target = std::move(target);
  request.message.body = std::move(body);
  return request;
}

}  // namespace

Request register_request(const model::ServiceSpec& spec) {
  std::string target = "/v1/agent/service/register";
  if (spec.replace_existing_checks) target += "?replace-existing-checks=true";
  Request request = put(std::move(target), service_body(spec));
  request.must_not_arrive_late = true;
  return request;
}

Request register_request(const model::CheckSpec& spec) {
  return put("/v1/agent/check/register", check_body(spec));
}

Request deregister_request(bool is_service, const std::string& id) {
  return put((is_service ? "/v1/agent/service/deregister/" : "/v1/agent/check/deregister/") +
             base::percent_encode(id));
}

Request maintenance_request(const std::string& service, bool enable, const std::string& reason) {
  Target target("/v1/agent/service/maintenance/" + base::percent_encode(service));
  target.add("enable", enable ? "true" : "false").add_if("reason", reason);
  return put(std::move(target).take());
}

Request report_request(const std::string& check, std::string_view status, std::string_view output) {
  return put("/v1/agent/check/update/" + base::percent_encode(check), check_update_body(status, output));
}

Status agent_failure(const http1::ClientResponse& response, bool writes) {
  const Status failure = failure_of(response, writes);
  const base::Reason reason = base::reason_of(failure);
  const bool missing = reason == base::Reason::kUnknownCheck || reason == base::Reason::kUnknownService;
  return missing && response.status == 500 ? Status(Code::kNotFound, failure.message()) : failure;
}

Status change_result(const Ending& ending) {
  return ending.response.ok() ? agent_failure(*ending.response, true)
                              : failure_of(ending.response.status(), ending.sent, true);
}

}  // namespace discovery::remote
