#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <discovery/status.h>

namespace discovery::xds {

/// Finds the parts that make a client reject a resource, by trying it with some of them off. Single parts are
/// tried first, because an accepted trial interrupts every part that it has off. Pure.
class PartSearch {
 public:
  using Keys = std::vector<std::string>;
  /// The client's reason, by the key of the part at fault.
  using Faults = std::map<std::string, std::string>;

  /// `parts` lists outer parts before inner ones. The client has accepted `proven` before. The first trial
  /// has only `known` off. With `hurry`, single parts are not tried.
  PartSearch(Keys parts, const Keys& proven, const Faults& known, bool hurry = false);

  /// The parts to leave out: for the current trial, or as the result.
  const std::set<std::string>& off() const { return off_; }
  /// REQUIRES: !done().
  void on_verdict(const Status& verdict);
  /// Tries the faulty parts again, since the cause may have passed. REQUIRES: done() and !failed().
  void retry();

  bool done() const { return trials_.empty() && doubtful_.empty(); }
  /// Whether the resource is rejected even without its parts.
  bool failed() const { return failed_; }
  /// Why it is rejected without the parts that are known to be at fault.
  const std::string& reason() const { return reason_; }
  const Faults& faults() const { return faults_; }

 private:
  static constexpr std::size_t kMaxSingleTrials = 128;

  void plan_trials();
  void add_single_trials(const Keys& keys);
  /// Keys that are rejected together: one is at fault, and several are tried in halves.
  void blame(const Keys& keys, const std::string& reason);
  void prepare_trial();

  Keys parts_;
  std::set<std::string> proven_;
  bool hurry_;
  Faults faults_;
  std::deque<Keys> trials_;    ///< what to leave out besides `faults_`, until one is accepted
  std::deque<Keys> doubtful_;  ///< after that, groups that are off and are put back one by one
  std::set<std::string> off_;
  std::string reason_;
  bool failed_ = false;
};

}  // namespace discovery::xds
