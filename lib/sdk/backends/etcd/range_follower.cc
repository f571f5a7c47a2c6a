#include "lib/sdk/backends/etcd/range_follower.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::backends::etcd {
namespace {

constexpr std::size_t kKeysPerPage = 1000;

/// With an allowance for what is kept about it.
std::size_t cost_of(const KeyValue& entry) { return entry.key.size() + entry.value.size() + 100; }

}  // namespace

RangeFollower::RangeFollower(Client& client, Options options, RecordObserver<KeyValue>& observer)
    : client_(client),
      options_(std::move(options)),
      what_("reading " + base::go_quote(options_.span.key)),
      observer_(observer),
      page_size_(kKeysPerPage),
      resync_(
          client.env(), [this] { list(); }, [this](const Status& cause) { observer_.on_error(cause); }) {
  list();
}

void RangeFollower::list() {
  // A watch must not start from a member that is cut off, or from the cache of a proxy.
  next_page_ = {.span = options_.span,
                .serializable = options_.reading.allow_stale && options_.reading.once,
                .keys_only = options_.keys_only};
  listed_ = bytes_ = 0;
  read_page();
}

void RangeFollower::read_page() {
  next_page_.limit = options_.limit == 0 ? page_size_ : std::min(page_size_, options_.limit - listed_);
  client_.range(next_page_, {.what = what_, .work = Work::kRead, .needs_leader = !next_page_.serializable},
                lifetime_.guard([this](const Result<RangeResponse>& page) { on_page(page); }));
}

void RangeFollower::on_page(const Result<RangeResponse>& page) {
  if (page.status().code() == Code::kResourceExhausted && page_size_ > 1) {
    page_size_ = (page_size_ + 3) / 4;
    return read_page();
  }
  if (!page.ok()) return on_listing_failed(page.status());
  if (next_page_.revision == 0) {
    next_page_.revision = page->revision;
    observer_.on_listing();
  }
  for (const KeyValue& entry : page->entries) {
    if (!next_page_.span.contains(entry.key))
      return on_listing_failed(
          in_context("etcd: " + what_, {Code::kUnavailable, "the response has a key outside the range"}));
    bytes_ += cost_of(entry);
    observer_.on_put(entry);
  }
  listed_ += page->entries.size();
  if (bytes_ > kMaxResultBytes)
    return on_listing_failed(
        in_context("etcd: " + what_, {Code::kResourceExhausted, "the keys exceed 256 MiB"}));
  if (page->more && !page->entries.empty() && (options_.limit == 0 || listed_ < options_.limit)) {
    next_page_.span.key = std::string(page->entries.back().key) + '\0';
    return read_page();
  }

  resync_.on_listed();
  bytes_ = 0;
  if (!options_.reading.once) {
    watch_ = client_.watch({options_.span, next_page_.revision, WatchLedger(next_page_.revision, listed_)},
                           [this](const Result<WatchResponse>& response) { on_watch(response); });
  }
  observer_.on_commit(next_page_.revision);
  if (!options_.reading.once && !watch_) lose_watch({Code::kUnavailable, "the connection has ended"});
}

void RangeFollower::on_listing_failed(const Status& cause) {
  const bool compacted = base::reason_of(cause) == base::Reason::kCompacted;
  compacted ? resync_.on_watch_lost(cause) : resync_.on_listing_failed(cause);
}

void RangeFollower::on_watch(const Result<WatchResponse>& response) {
  if (!response.ok()) return lose_watch(response.status());
  for (const WatchEvent& event : response->events) {
    if (!options_.span.contains(event.entry.key))
      return lose_watch({Code::kUnavailable, "an event is outside the range"});
    event.deleted ? observer_.on_delete(event.entry.key) : observer_.on_put(event.entry);
    bytes_ += event.entry.created == event.entry.modified ? cost_of(event.entry) : event.entry.value.size();
  }
  observer_.on_commit(response->events.back().entry.modified);
  // Only a listing can tell whether the keys have outgrown their limit.
  if (bytes_ > kMaxResultBytes) lose_watch({Code::kUnavailable, "it is restarted after 256 MiB of changes"});
}

void RangeFollower::lose_watch(const Status& cause) {
  const Status named = in_context("etcd: watching " + base::go_quote(options_.span.key), cause);
  watch_.reset();
  resync_.on_watch_lost(named);
}

}  // namespace discovery::backends::etcd
