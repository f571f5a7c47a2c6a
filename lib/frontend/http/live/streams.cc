#include "lib/frontend/http/live/streams.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"

namespace discovery::http::live {
namespace {

/// Stands for a board for which there is no room.
class RefusedBoard final : public WatchSource {
 public:
  explicit RefusedBoard(env::Env& env) : WatchSource(env) {
    set_trouble("too many watches are open on this agent", 429);
  }
  std::optional<Piece> next(std::uint64_t /*version*/) override { return std::nullopt; }
  std::uint64_t latest() const override { return 0; }
};

}  // namespace

Streams::Streams(Context& context) : context_(context) {}
Streams::~Streams() = default;

bool Streams::is_crowded() const {
  return !admit(acl::Share::kOpenHalf).ok() ||
         boards_.size() + kMaxWatches > acl::limit_for(acl::Share::kOpenHalf, kMaxBoards);
}

Status Streams::admit(acl::Share share) const {
  if (streams_.size() < acl::limit_for(share, kMaxStreams)) return {};
  return {Code::kResourceExhausted, "too many live streams are open"};
}

void Streams::open(Reply reply, const Wishes& wishes, const Request& request) {
  auto stream = std::make_unique<Stream>(context_, std::move(reply));
  const std::string id = stream->id();
  stream->on_disconnect([this, id] { streams_.erase(id); });
  show(streams_[id] = Page{std::move(stream), 1}, wishes, request);
  arm();
}

Status Streams::change(std::string_view id, std::uint64_t turn, const Wishes& wishes,
                       const Request& request) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return {Code::kNotFound, "unknown stream ID"};
  if (turn <= found->second.turn) return {};
  found->second.turn = turn;
  show(found->second, wishes, request);
  return {};
}

void Streams::show(Page& page, const Wishes& wishes, const Request& request) {
  Stream& stream = *page.stream;
  if (request.share == acl::Share::kWhole && context_.options.enforces_acls() &&
      (!page.reservation || page.reservation->token() != request.own_token())) {
    page.reservation = std::make_unique<Reservation>(context_, request.token(),
                                                     [this, id = stream.id()] { streams_.erase(id); });
  }
  for (const std::uint32_t number : stream.numbers()) {
    const auto has_number = [number](const Wish& wish) { return wish.number == number; };
    if (std::none_of(wishes.begin(), wishes.end(), has_number)) stream.erase(number);
  }
  page.refused.reset();
  for (const Wish& wish : wishes) {
    const std::shared_ptr<Board> board = board_for(wish, request);
    if (!board) {
      page.refused = request.share;
      stream.set(wish.number, std::make_shared<RefusedBoard>(context_.env), 0);
    } else if (stream.source_of(wish.number) != board.get()) {
      if (request.audit) board->record(*request.audit);
      stream.set(wish.number, board, board->find(wish.version));
    }
  }
  stream.send();
}

std::shared_ptr<Board> Streams::board_for(const Wish& wish, const Request& request) {
  const Call call = request.call();
  std::string key(wish.topic->name);
  for (const std::string_view part :
       {std::string_view(call.datacenter), std::string_view(call.token), std::string_view(wish.argument)}) {
    key += '\0';
    key += std::to_string(part.size());
    key += ':';
    key += part;
  }
  const std::size_t limit = acl::limit_for(request.share, kMaxBoards);
  if (const auto found = boards_.find(key); found != boards_.end()) {
    // A token that is no longer valid must not keep the boards that it has made in the reserved half.
    return boards_.size() <= limit || acl::is_anonymous(request.own_token()) ? found->second : nullptr;
  }
  if (boards_.size() >= limit)
    std::erase_if(boards_, [](const auto& entry) { return !entry.second->watched(); });
  if (boards_.size() >= limit) return nullptr;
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
  // Such a page reconnects, and then gets its boards.
  std::erase_if(streams_, [this](const auto& entry) {
    return entry.second.refused && boards_.size() < acl::limit_for(*entry.second.refused, kMaxBoards);
  });
  for (const auto& [id, page] : streams_) page.stream->beat();
  if (streams_.empty() && boards_.empty()) {
    timer_.reset();
    return;
  }
  timer_->start(Stream::kBeat, [this] { beat(); });
}

}  // namespace discovery::http::live
