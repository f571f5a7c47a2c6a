#include "lib/frontend/http/live/watch_streams.h"

#include <utility>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"

namespace discovery::http::live {

void WatchStreams::free_failed_watches() {
  constexpr Duration kPatience = std::chrono::seconds(1);
  const Duration now = context_.env.clock().monotonic();
  if (!is_crowded() || now - freed_at_ < kPatience) return;
  freed_at_ = now;
  const auto is_stuck = [since = now - kPatience](const auto& entry) {
    return entry.second.stream->holds_failed_watch(since);
  };
  if (std::erase_if(streams_, is_stuck) > 0) has_left_sources_ = true;
}

Status WatchStreams::make_room(acl::Share share, std::size_t places) {
  const std::size_t limit = acl::limit_for(share, kMaxWatches);
  if (places_ + places > limit && std::exchange(has_left_sources_, false))
    drop_sources_left_before(Duration::max());
  if (places_ + places <= limit) return {};
  return {Code::kResourceExhausted, "too many watches are open (limit " + std::to_string(limit) + ")"};
}

Status WatchStreams::admit(acl::Share share, std::size_t places) {
  const std::size_t limit = acl::limit_for(share, kMaxStreams);
  if (streams_.size() < limit) return make_room(share, places);
  return {Code::kResourceExhausted, "too many watch streams are open (limit " + std::to_string(limit) + ")"};
}

Stream& WatchStreams::open(Reply reply) {
  auto stream = std::make_unique<Stream>(context_, std::move(reply), [this](const WatchSource& source) {
    if (!source.watched()) sources_.erase(source.id());
  });
  const std::string id = stream->id();
  stream->on_disconnect([this, id] {
    has_left_sources_ = true;
    streams_.erase(id);
  });
  if (!timer_) {
    timer_ = context_.env.make_timer();
    timer_->start(Stream::kBeat, [this] { beat(); });
  }
  return *(streams_[id].stream = std::move(stream));
}

Stream* WatchStreams::find(std::string_view id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second.stream.get();
}

Status WatchStreams::add(Stream& stream, Wanted wanted) {
  const std::string& token = wanted.read.read.call.token;
  std::optional<std::string>& default_used = streams_.find(stream.id())->second.default_token;
  if (wanted.uses_default_token && !default_used) default_used = token;

  const auto earlier = sources_.find(std::string(WatchSource::id_in(wanted.version)));
  if (earlier != sources_.end() && earlier->second->serves(wanted.path, token)) {
    const std::shared_ptr<QuerySource> source = earlier->second;
    source->evict_viewers();  // the agent may not have noticed yet that the earlier stream is broken
    sources_.emplace(source->id(), source);
    const std::uint64_t version =
        source->resume(wanted.version, std::move(wanted.read), std::move(wanted.entry));
    stream.set(wanted.number, source, version, /*has_result=*/true);
    return {};
  }
  const std::size_t places = wanted.places();
  if (Status status = make_room(wanted.share, places); !status.ok()) return status;
  auto made = std::make_unique<QuerySource>(context_, std::move(wanted.path), std::move(wanted.read),
                                            std::move(wanted.entry));
  places_ += places;
  std::shared_ptr<QuerySource> source(made.release(), [this, places](const QuerySource* ended) {
    places_ -= places;
    delete ended;
  });
  sources_.emplace(source->id(), source);
  stream.set(wanted.number, std::move(source), 0, !wanted.version.empty());
  return {};
}

void WatchStreams::drop_sources_left_before(Duration time) {
  std::erase_if(sources_, [time](const auto& entry) {
    return !entry.second->watched() && entry.second->left_at() <= time;
  });
}

void WatchStreams::beat() {
  free_failed_watches();
  // The client of such a stream opens another, whose watches get the new token.
  const std::string current = default_token(context_);
  std::erase_if(streams_,
                [&](const auto& entry) { return entry.second.default_token.value_or(current) != current; });

  drop_sources_left_before(context_.env.clock().monotonic() - Stream::kBeat);
  for (const auto& [id, source] : sources_) source->trim();
  for (const auto& [id, open] : streams_) open.stream->beat();
  if (streams_.empty() && sources_.empty()) return timer_.reset();
  timer_->start(Stream::kBeat, [this] { beat(); });
}

void WatchStreams::clear() {
  streams_.clear();
  sources_.clear();
  timer_.reset();
}

}  // namespace discovery::http::live
