#include "lib/frontend/http/live/streams.h"

#include <iterator>
#include <utility>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/reply.h"

namespace discovery::http::live {

Streams::Streams(Context& context) : context_(context) {}
Streams::~Streams() = default;

Status Streams::admit(bool anonymous) const {
  if (streams_.size() < (anonymous ? kMaxStreams / 2 : kMaxStreams)) return {};
  return {Code::kResourceExhausted, "too many live streams are open"};
}

void Streams::open(Reply reply, const Wishes& wishes, const Call& call) {
  auto stream = std::make_unique<Stream>(context_, std::move(reply));
  const std::string id = stream->id();
  stream->on_disconnect([this, id] { streams_.erase(id); });
  streams_[id].stream = std::move(stream);
  (void)change(id, 1, wishes, call);
  arm();
}

Status Streams::change(std::string_view id, std::uint64_t turn, const Wishes& wishes, const Call& call) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return {Code::kNotFound, "unknown stream ID"};
  if (turn <= found->second.turn) return {};
  found->second.turn = turn;
  std::map<std::uint32_t, std::pair<std::shared_ptr<Board>, std::string_view>> wanted;
  for (const Wish& wish : wishes) {
    std::shared_ptr<Board> board = board_for(wish, call);
    if (!board) return {Code::kResourceExhausted, "too many watches are open"};
    wanted[wish.number] = {std::move(board), wish.version};
  }
  Stream& stream = *found->second.stream;
  for (const std::uint32_t number : stream.numbers()) {
    if (!wanted.contains(number)) stream.erase(number);
  }
  for (const auto& [number, watch] : wanted) {
    const auto& [board, version] = watch;
    if (stream.source_of(number) != board.get()) stream.set(number, board, board->find(version));
  }
  stream.send();
  return {};
}

std::shared_ptr<Board> Streams::board_for(const Wish& wish, const Call& call) {
  std::string key(wish.topic->name);
  for (const std::string_view part :
       {std::string_view(call.datacenter), std::string_view(call.token), std::string_view(wish.argument)}) {
    key += '\0';
    key += std::to_string(part.size());
    key += ':';
    key += part;
  }
  if (const auto found = boards_.find(key); found != boards_.end()) return found->second;
  if (boards_.size() >= kMaxBoards) return nullptr;
  auto board = std::make_shared<Board>(context_, *wish.topic, wish.argument, call);
  boards_.emplace(std::move(key), board);
  return board;
}

void Streams::clear() {
  streams_.clear();
  boards_.clear();
  timer_.reset();
}

void Streams::arm() {
  if (timer_) return;
  timer_ = context_.env.make_timer();
  timer_->start(Stream::kBeat, [this] { beat(); });
}

void Streams::beat() {
  const Duration now = context_.env.clock().monotonic();
  for (auto at = boards_.begin(); at != boards_.end();) {
    const bool over = !at->second->watched() && now - at->second->left_at() >= Stream::kBeat;
    at = over ? boards_.erase(at) : std::next(at);
  }
  for (const auto& [id, page] : streams_) page.stream->beat();
  if (streams_.empty() && boards_.empty()) {
    timer_.reset();
    return;
  }
  timer_->start(Stream::kBeat, [this] { beat(); });
}

}  // namespace discovery::http::live
