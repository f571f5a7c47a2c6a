#include <algorithm>
#include <array>
#include <chrono>
#include <iomanip>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/mesh/explanation.h"
#include "daemon/mesh/proxy_lookup.h"
#include "lib/cluster/ca/certificates.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

struct GradeWording {
  std::string_view label, verdict;
  int exit_code;
};

const GradeWording& wording_of(Finding::Grade grade) {
  static constexpr std::array<GradeWording, 5> kByGrade{{{"ok", " can reach ", 0},
                                                         {"note", " can reach ", 0},
                                                         {"WARN", " may not always reach ", 2},
                                                         {"ERROR", " could not be traced to ", 1},
                                                         {"FAIL", " cannot reach ", 2}}};
  return kByGrade[static_cast<std::size_t>(grade)];
}

class ConnectExplain final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect explain [options] SOURCE DESTINATION\n"
           "\n"
           "  Explains why one service can or cannot reach another: upstream, routes, health,\n"
           "  intentions, certificates and rejected updates. It sends no traffic. Envoys are checked\n"
           "  only if they use the queried agent.\n"
           "\n"
           "  Exits with 0 if no problem was found, 2 if some or all requests may fail, and 1 if it\n"
           "  cannot tell.\n";
  }
  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.size() != 2)
      return fail_with_help(context, *this, "Must specify a source and a destination service");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    const std::vector<Finding> findings =
        explain_connection([&](const ApiRequest& request) { return get_json(*client, request); }, args[0],
                           args[1], mesh::format_time(now));

    Finding::Grade worst = Finding::Grade::kGood;
    for (const Finding& finding : findings) worst = std::max(worst, finding.grade);
    const GradeWording& outcome = wording_of(worst);
    if (format_.is_json())
      return print_json_text(context, as_json(args, outcome, findings), outcome.exit_code);
    for (const Finding& finding : findings) {
      std::string text = finding.text;
      std::replace_if(
          text.begin(), text.end(), [](unsigned char c) { return c < ' '; }, ' ');
      context.out << std::left << std::setw(7) << wording_of(finding.grade).label << std::setw(13)
                  << finding.topic << text << '\n';
    }
    context.out << '\n' << args[0] << outcome.verdict << args[1] << '\n';
    return outcome.exit_code;
  }

 private:
  static std::string as_json(const std::vector<std::string>& services, const GradeWording& outcome,
                             const std::vector<Finding>& findings) {
    std::vector<KeyValues> rows;
    rows.reserve(findings.size());
    for (const Finding& finding : findings) {
      rows.push_back({{"Level", base::to_lower(wording_of(finding.grade).label)},
                      {"Topic", finding.topic},
                      {"Text", finding.text}});
    }
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.field("Source", services[0]);
    writer.field("Destination", services[1]);
    writer.field("Level", base::to_lower(outcome.label));
    writer.field("Findings", rows);
    writer.end_object();
    return json;
  }

  HttpOptions http_;
  OutputFormat format_;
};

}  // namespace

std::unique_ptr<Command> make_connect_explain() { return std::make_unique<ConnectExplain>(); }

}  // namespace discovery::cli
