#include "lib/agent/diagnosis/journal.h"

#include <utility>

namespace discovery::diagnosis {
namespace {

bool may_pass_by_itself(std::string_view check) {
  return check == "leader" || check == "server" || check == "non-voter" || check == "failure-tolerance" ||
         check == "version";
}

}  // namespace

std::vector<Journal::Entry> Journal::update(std::span<const Problem> problems, Duration now) {
  std::vector<Entry> entries;
  std::map<Key, Open> ended = std::exchange(open_, {});
  for (const Problem& problem : problems) {
    if (problem.severity == Severity::kAdvice || problem.check == "setting") continue;
    const Key key{problem.check, problem.rule, problem.node};
    if (open_.contains(key)) continue;
    const auto known = ended.extract(key);
    Open& open = open_[key] = known.empty() ? Open{problem, now} : known.mapped();
    const bool due = open.logged_at
                         ? now - *open.logged_at >= kReminder || open.problem.severity != problem.severity
                         : now - open.since >= kGrace || !may_pass_by_itself(problem.check);
    open.problem = problem;
    if (!due) continue;
    open.logged_at = now;
    entries.push_back({problem});
  }
  for (auto& [key, open] : ended) {
    if (open.logged_at) entries.push_back({std::move(open.problem), true});
  }
  return entries;
}

}  // namespace discovery::diagnosis
