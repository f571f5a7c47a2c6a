// `discoveryd doctor`: the findings of GET /v1/operator/doctor, or why there are none to be had.

#include <algorithm>
#include <chrono>
#include <future>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "lib/agent/diagnosis/problem.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

constexpr int kExitProblems = 2;

/// Texts only, so that the checks and severities of later releases pass through.
struct DoctorFinding {
  std::string check{}, severity{}, node{}, message{}, remedy{};
};
template <class Archive, codec::Described<DoctorFinding> R>
void describe(Archive& archive, R& finding) {
  archive.field("Check", finding.check);
  archive.field("Severity", finding.severity);
  archive.field("Node", finding.node);
  archive.field("Message", finding.message);
  archive.field("Remedy", finding.remedy);
}

struct DoctorReport {
  std::vector<DoctorFinding> findings{};
};
template <class Archive, codec::Described<DoctorReport> R>
void describe(Archive& archive, R& report) {
  archive.field("Findings", report.findings);
}

/// A hanging agent must not hang the command. The limit leaves it time to wait for a leader.
Result<ApiResponse> ask_for_findings(ApiClient& client) {
  constexpr std::chrono::seconds kTimeout{20};
  auto response =
      std::async(std::launch::async, [&] { return client.send({.path = "/v1/operator/doctor"}); });
  if (response.wait_for(kTimeout) == std::future_status::ready) return response.get();
  client.cancel();
  return Status(Code::kDeadlineExceeded, "no response within " + std::to_string(kTimeout.count()) + " s");
}

DoctorFinding explain_failure(const Result<ApiResponse>& response) {
  constexpr int kForbidden = 403, kServerError = 500;
  if (!response.ok()) {
    return {"agent", "critical", "", "The agent does not answer: " + response.status().message(),
            "Start it and read its log. Check -http-addr and the TLS options, or ask another agent."};
  }
  const std::string cause(base::trim(response->body));
  if (response->status == kNotFound) {
    return {"version", "warning", "", "The agent is Consul or a discoveryd without this check.",
            "Upgrade it, or ask another agent with -http-addr."};
  }
  if (response->status == kForbidden) {
    return {"agent", "warning", "", "The agent refuses the request: " + cause,
            "Pass a token with operator:read."};
  }
  if (response->status == kServerError && cause.find("cannot verify the ACL token") != std::string::npos) {
    return {"leader", "critical", "", "The agent reaches no leader: " + cause,
            "Start the stopped servers; `discoveryd members` with the agent_recovery token lists them. If "
            "they run, check this agent's certificate with `discoveryd validate`, and ask a server."};
  }
  return {"agent", "warning", "", unexpected_response(*response).message(),
          "Check the options, and that -http-addr names an agent of the datacenter in question."};
}

class Doctor final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd doctor [options]\n"
           "\n"
           "  Checks all agents of the datacenter for expiring certificates, full disks, unhealthy\n"
           "  servers, overdue backups, mixed versions and risky settings, and prints each problem\n"
           "  with its remedy. It prints nothing if there is none. The token needs operator:read.\n"
           "\n"
           "  Exits with 0 without a problem, 2 with one, and 1 if the agent could not be asked.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"advice", "", "Also print advice, which does not change the exit status."}, advice_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<ApiResponse> response = ask_for_findings(*client);
    DoctorReport report;
    if (!response.ok() || response->status != kOk ||
        !codec::from_json(response->body, report, {.ignore_unknown_fields = true}).ok()) {
      print(context, {{explain_failure(response)}});
      return kExitFailure;
    }
    const auto is_advice = [](const DoctorFinding& finding) { return finding.severity == "advice"; };
    if (!advice_) std::erase_if(report.findings, is_advice);
    print(context, report);
    return std::ranges::all_of(report.findings, is_advice) ? kExitSuccess : kExitProblems;
  }

 private:
  void print(Context& context, const DoctorReport& report) const {
    if (format_.is_json()) {
      print_json_text(context, codec::to_json(report));
      return;
    }
    using diagnosis::printable;
    for (const DoctorFinding& finding : report.findings) {
      context.out << printable(finding.severity) << ": " << printable(finding.check) << ": "
                  << (finding.node.empty() ? "" : printable(finding.node) + ": ")
                  << printable(finding.message) << "\n  " << printable(finding.remedy) << '\n';
    }
  }

  HttpOptions http_;
  OutputFormat format_;
  bool advice_ = false;
};

}  // namespace

std::unique_ptr<Command> make_doctor() { return std::make_unique<Doctor>(); }

}  // namespace discovery::cli
