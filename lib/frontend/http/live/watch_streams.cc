#include "lib/frontend/http/live/watch_streams.h"

#include <utility>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"

namespace discovery::http::live {

std::size_t WatchStreams::share_of(std::size_t limit, bool has_token) const {
  return has_token || !context_.options.enforces_acls() ? limit : limit / 2;
}

Status WatchStreams::make_room(bool has_token, std::size_t watches) {
  const std::size_t limit = share_of(kMaxWatches, has_token);
  if (sources_.size() + watches > limit && std::exchange(has_left_sources_, false))
    drop_sources_left_before(Duration::max());
  if (sources_.size() + watches <= limit) return {};
  return {Code::kResourceExhausted, "too many watches are open (limit " + std::to_string(limit) + ")"};
}

Status WatchStreams::admit(bool has_token, std::size_t watches) {
  const std::size_t limit = share_of(kMaxStreams, has_token);
  if (streams_.size() < limit) return make_room(has_token, watches);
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
    stream.set(wanted.number, source, source->resume(wanted.version));
    return {};
  }
  if (Status status = make_room(wanted.has_own_token, 1); !status.ok()) return status;
  auto source = std::make_shared<QuerySource>(context_, std::move(wanted.path), std::move(wanted.read));
  sources_.emplace(source->id(), source);
  stream.set(wanted.number, std::move(source), 0);
  return {};
}

void WatchStreams::drop_sources_left_before(Duration time) {
  std::erase_if(sources_, [time](const auto& entry) {
    return !entry.second->watched() && entry.second->left_at() <= time;
  });
}

void WatchStreams::beat() {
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
