#include "lib/frontend/http/feeds.h"

#include <utility>

#include "lib/frontend/http/exchange.h"

namespace discovery::http {

void Feeds::add(http1::ResponseStream stream, Duration interval, Fill fill) {
  const std::uint64_t id = ++last_id_;
  auto feed = std::make_unique<Feed>(Feed{std::move(stream), interval, std::move(fill), env_.make_timer()});
  Feed& added = *feed;
  feeds_.emplace(id, std::move(feed));
  added.stream.on_disconnect([this, id] { feeds_.erase(id); });
  arm(id, added);
}

void Feeds::arm(std::uint64_t id, Feed& feed) {
  feed.timer->start(feed.interval, [this, id] { send(id); });
}

void Feeds::send(std::uint64_t id) {
  Feed& feed = *feeds_.at(id);  // whose timer this is
  arm(id, feed);
  if (feed.writing) return;
  std::string piece;
  feed.fill(piece);
  if (piece.empty()) return;
  feed.writing = true;
  feed.stream.write(std::move(piece), [&feed](const Status& status) {
    if (status.ok()) feed.writing = false;  // else the client has gone, and the feed goes at once
  });
}

// --- bound sessions ----------------------------------------------------------------------------------------

void BoundSession::on_connection_end() {
  ended_ = true;
  if (!id_.empty()) owner_.end(*this);
}

std::shared_ptr<BoundSession> BoundSessions::tie(Reply& reply, Call call) {
  auto session = std::make_shared<BoundSession>(*this, std::move(call));
  return reply.on_connection_end(session) ? session : nullptr;
}

void BoundSessions::made(const std::shared_ptr<BoundSession>& session, std::string_view id) {
  session->id_ = id;
  if (session->ended_) return end(*session);
  sessions_[session->id_] = session;
}

void BoundSessions::forget(std::string_view id) {
  if (const auto found = sessions_.find(id); found != sessions_.end()) sessions_.erase(found);
}

void BoundSessions::end(BoundSession& session) {
  model::SessionCommand command;
  command.verb = model::SessionVerb::kDestroy;
  command.session.id = session.id_;
  backend_.apply(std::move(command), session.call_).then([](const Result<model::Outcome>&) {});
  forget(std::string(session.id_));  // which may be the last to hold it
}

}  // namespace discovery::http
