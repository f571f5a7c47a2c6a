// Compiles and fills in the templates of prepared queries.

#include <array>
#include <utility>

#include "lib/foundation/filter/pattern.h"
#include "lib/foundation/hcl/interpolation.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::model {
namespace {

/// Calls `visit(path, text)` for each text that says which instances are wanted, until one fails.
template <class Visit>
class Walk {
 public:
  explicit Walk(Visit visit) : visit_(std::move(visit)) {}

  Status over(ServiceQuery& query) {
    one(".Service", query.service);
    one(".SamenessGroup", query.sameness_group);
    list(".Failover.Datacenters", query.failover.datacenters);
    if (query.failover.targets) {
      for (std::size_t at = 0; at < query.failover.targets->size(); ++at) {
        const std::string path = ".Failover.Targets[" + std::to_string(at) + "]";
        one(path + ".Peer", (*query.failover.targets)[at].peer);
        one(path + ".Datacenter", (*query.failover.targets)[at].datacenter);
      }
    }
    list(".IgnoreCheckIDs", query.ignore_check_ids);
    one(".Near", query.near);
    list(".Tags", query.tags);
    map(".NodeMeta", query.node_meta);
    map(".ServiceMeta", query.service_meta);
    one(".Peer", query.peer);
    return std::move(status_);
  }

 private:
  void one(const std::string& path, std::string& text) {
    if (status_.ok()) status_ = visit_(path, text);
  }
  void list(const std::string& path, std::optional<std::vector<std::string>>& texts) {
    if (!texts) return;
    for (std::size_t at = 0; at < texts->size(); ++at)
      one(path + "[" + std::to_string(at) + "]", (*texts)[at]);
  }
  void map(const std::string& path, std::optional<Labels>& labels) {
    if (!labels) return;
    Labels changed;
    for (const auto& [key, value] : *labels) {
      std::string text = value.str();
      one(path + "[" + key.str() + "]", text);
      changed.set(key.str(), text);
    }
    *labels = std::move(changed);
  }

  Visit visit_;
  Status status_;
};

Result<std::vector<std::string>> find_groups(const std::string& regexp, std::string_view name) {
  if (regexp.empty()) return std::vector<std::string>();
  const Result<filter::Pattern> pattern = filter::Pattern::compile(regexp);
  if (!pattern.ok()) return invalid_argument("Bad Regexp: " + std::string(pattern.status().message()));
  return pattern->find_groups(name);
}

}  // namespace

Status check_template(const PreparedQuery& query) {
  const QueryTemplateOptions& options = query.template_options;
  Status wrong;
  if (options.type != kNamePrefixMatch) {
    wrong = invalid_argument("Bad Template.Type '" + options.type + "'");
  } else {
    // All texts are read before the first is filled in, as their errors come in that order.
    ServiceQuery copy = query.service;
    wrong = Walk([](const std::string& path, const std::string& text) -> Status {
              const Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(text);
              if (parsed.ok()) return {};
              return invalid_argument("Bad format '" + text + "' in Service" + path + ": " +
                                      std::string(parsed.status().message()));
            }).over(copy);
  }
  if (wrong.ok()) wrong = fill_in(query, query.name, {}).status();
  if (wrong.ok()) return {};
  return {Code::kFailedPrecondition, "failed compiling template: " + std::string(wrong.message())};
}

Result<PreparedQuery> fill_in(const PreparedQuery& query, std::string_view name, std::string_view segment) {
  const Result<std::vector<std::string>> groups = find_groups(query.template_options.regexp, name);
  if (!groups.ok()) return groups.status();
  const std::string_view suffix = name.starts_with(query.name) ? name.substr(query.name.size()) : name;
  const std::array<std::pair<std::string_view, std::string_view>, 4> variables{{{"name.full", name},
                                                                                {"name.prefix", query.name},
                                                                                {"name.suffix", suffix},
                                                                                {"agent.segment", segment}}};
  const hcl::Scope scope{variables, *groups};
  PreparedQuery filled = query;
  Status status = Walk([&scope](const std::string& path, std::string& text) -> Status {
                    if (text.find('$') == std::string::npos) return {};
                    const Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(text);
                    Result<std::string> value =
                        parsed.ok() ? parsed->evaluate(scope) : Result<std::string>(parsed.status());
                    if (!value.ok()) {
                      return invalid_argument("Bad evaluation for '" + text + "' in Service" + path + ": " +
                                              std::string(value.status().message()));
                    }
                    text = *std::move(value);
                    return {};
                  }).over(filled.service);
  if (!status.ok()) return status;
  if (query.template_options.remove_empty_tags) {
    if (!filled.service.tags) filled.service.tags.emplace();
    std::erase(*filled.service.tags, std::string());
  }
  return filled;
}

}  // namespace discovery::model
