#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace discovery::agent {

/// Tells a write that has waited for its token whether a later write to the same subject was applied
/// meanwhile. Threads: the loop's.
class WriteOrder {
 public:
  class Ticket;
  using Pending = std::multimap<std::string, Ticket*>;  // equal subjects are in order of arrival

  /// Stands for one write, from its arrival. It may outlive the WriteOrder.
  class Ticket {
   public:
    /// A later write overtakes this one only by the first subject.
    Ticket(WriteOrder& order, const std::vector<std::string>& subjects) : pending_(order.pending_) {
      for (const std::string& subject : subjects) entries_.push_back(pending_->emplace(subject, this));
    }
    ~Ticket() {
      for (const auto entry : entries_) pending_->erase(entry);
    }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    bool overtaken() const noexcept { return overtaken_; }

    void note_applied() {
      for (const auto entry : entries_) {
        for (auto earlier = pending_->lower_bound(entry->first); earlier != entry; ++earlier)
          earlier->second->overtaken_ |= earlier == earlier->second->entries_.front();
      }
    }

   private:
    std::shared_ptr<Pending> pending_;
    std::vector<Pending::iterator> entries_;
    bool overtaken_ = false;
  };

 private:
  std::shared_ptr<Pending> pending_ = std::make_shared<Pending>();
};

}  // namespace discovery::agent
