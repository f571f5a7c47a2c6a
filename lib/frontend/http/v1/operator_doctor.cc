// /v1/operator/doctor: the problems of the datacenter's agents, and their remedies.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/model/agent/finding.h"

namespace discovery::http::v1 {
namespace {

std::string_view severity_name(model::Finding::Severity severity) {
  using Severity = model::Finding::Severity;
  return severity == Severity::kCritical ? "critical" : severity == Severity::kWarning ? "warning" : "advice";
}

std::string render_findings(const std::vector<model::Finding>& findings, codec::JsonStyle style) {
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.key("Findings");
  writer.begin_array();
  for (const model::Finding& finding : findings) {
    writer.element();
    writer.begin_object();
    writer.field("Check", finding.check);
    writer.field("Severity", severity_name(finding.severity));
    writer.field("Node", finding.node);
    writer.field("Message", finding.message);
    writer.field("Remedy", finding.remedy);
    writer.end_object();
  }
  writer.end_array();
  writer.end_object();
  return json;
}

/// GET /v1/operator/doctor: 200 with the findings, the most severe first.
void operator_doctor(Request& request, Reply reply) {
  const auto& diagnose = request.context.around.diagnose;
  if (!diagnose)
    return std::move(reply).text(501,
                                 "/v1/operator/doctor is not available: the agent has no control interface");
  diagnose(request.call())
      .then([reply = std::move(reply)](const Result<std::vector<model::Finding>>& findings) mutable {
        if (!findings.ok()) return std::move(reply).refuse(findings.status());
        std::string json = render_findings(*findings, reply.style());
        std::move(reply).json(std::move(json));
      });
}

constexpr Route kOperatorDoctorRoutes[] = {
    {"/v1/operator/doctor", kGet, operator_doctor, kOperator},
};

}  // namespace

std::span<const Route> operator_doctor_routes() { return kOperatorDoctorRoutes; }

}  // namespace discovery::http::v1
