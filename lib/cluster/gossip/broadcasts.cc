#include "lib/cluster/gossip/broadcasts.h"

#include <iterator>
#include <limits>
#include <utility>

namespace discovery::gossip {

void Broadcasts::remove(Items::const_iterator item) {
  if (!item->key.empty()) keys_.erase(item->key);
  items_.erase(item);
}

void Broadcasts::add(base::Text message, base::Text key, bool urgent) {
  if (const auto known = keys_.find(key); known != keys_.end()) remove(known->second);
  const std::size_t size = message.size();
  const auto item = items_.insert({{urgent, 0, size, ++added_}, std::move(message), std::move(key)}).first;
  if (!item->key.empty()) keys_.emplace(item->key, item);
  while (items_.size() > limit_) remove(std::prev(items_.end()));
}

void Broadcasts::take(std::size_t overhead, std::size_t& room, unsigned transmits, std::size_t max_count,
                      std::vector<base::Text>& out) {
  std::vector<Items::node_type> taken;  // what is sent once more comes back only now, to be sent once here
  for (Rank group{.urgent = true}; room > overhead && out.size() < max_count;) {
    group.size = room - overhead;
    group.number = std::numeric_limits<std::uint64_t>::max();
    const auto item = items_.lower_bound(group);
    if (item == items_.end()) break;
    if (item->rank.urgent != group.urgent || item->rank.known != group.known) {
      group = item->rank;  // nothing of the last group fits; this one may begin with larger ones
      continue;
    }
    out.push_back(item->message);
    room -= overhead + item->rank.size;
    if (group.known + 2 >= 2 * transmits) {
      remove(item);
    } else {
      taken.push_back(items_.extract(item));
    }
  }
  for (Items::node_type& item : taken) put_back(std::move(item), 2);
}

void Broadcasts::put_back(Items::node_type item, unsigned known) {
  item.value().rank.known += known;
  const auto back = items_.insert(std::move(item)).position;
  if (!back->key.empty()) keys_.find(back->key)->second = back;
}

void Broadcasts::note_heard(std::string_view key, unsigned transmits) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  const auto item = found->second;
  item->rank.known + 1 >= 2 * transmits ? remove(item) : put_back(items_.extract(item), 1);
}

}  // namespace discovery::gossip
