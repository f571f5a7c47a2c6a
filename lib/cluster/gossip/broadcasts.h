#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "lib/foundation/base/text.h"

namespace discovery::gossip {

/// Messages that everybody is to hear of, each of which rides on a number of packets and is then forgotten:
/// the urgent ones first, then those that were sent least, of them the largest that fits, of these the
/// newest. Pure. Threads: not shared.
class Broadcasts {
 public:
  /// Keeps at most `limit` messages; what is over it is what was sent most.
  explicit Broadcasts(std::size_t limit) : limit_(limit) {}

  /// Adds a message, of less than 64 KiB. It takes the place of another with the same key, unless that is
  /// empty.
  void add(base::Text message, base::Text key = {}, bool urgent = false);
  /// Somebody else spreads the message with this key as well. That counts half of sending it: what others
  /// know already can wait for what they do not.
  void note_heard(std::string_view key, unsigned transmits);
  /// Whether the message with this key has still to be sent.
  bool contains(std::string_view key) const { return keys_.find(key) != keys_.end(); }
  /// Appends what fits into `room` bytes, where each takes `overhead` more than its own, to `out`, until
  /// that has `max_count`. What was taken `transmits` times is gone.
  void take(std::size_t overhead, std::size_t& room, unsigned transmits, std::size_t max_count,
            std::vector<base::Text>& out);

  /// Forgets all, as if they had been sent often enough.
  void clear() {
    keys_.clear();
    items_.clear();
  }
  std::size_t size() const noexcept { return items_.size(); }
  bool empty() const noexcept { return items_.empty(); }

 private:
  struct Rank {
    bool urgent = false;
    unsigned known = 0;  ///< two for each time that it was sent, one for each that it was heard
    std::size_t size = 0;
    std::uint64_t number = 0;
    friend bool operator<(const Rank& a, const Rank& b) noexcept {
      if (a.urgent != b.urgent) return a.urgent;
      if (a.known != b.known) return a.known < b.known;
      return a.size != b.size ? a.size > b.size : a.number > b.number;
    }
  };
  struct Item {
    Rank rank{};
    base::Text message{}, key{};
  };
  struct Order {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the standard's name
    bool operator()(const Item& a, const Item& b) const noexcept { return a.rank < b.rank; }
    bool operator()(const Item& a, const Rank& b) const noexcept { return a.rank < b; }
    bool operator()(const Rank& a, const Item& b) const noexcept { return a < b.rank; }
  };
  using Items = std::set<Item, Order>;

  void remove(Items::const_iterator item);
  void put_back(Items::node_type item, unsigned known);

  std::size_t limit_;
  std::uint64_t added_ = 0;
  Items items_;
  std::map<base::Text, Items::const_iterator, std::less<>> keys_;
};

}  // namespace discovery::gossip
