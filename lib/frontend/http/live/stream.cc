#include "lib/frontend/http/live/stream.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/random.h"
#include "lib/frontend/http/context.h"
#include "lib/frontend/http/reply.h"
#include "lib/model/staleness.h"

namespace discovery::http::live {
namespace {

/// Smaller pieces are joined into writes of about this size. A larger one is sent without a copy.
constexpr std::size_t kLargePiece = 32U << 10;
/// How often delayed lines are checked, and those without room are retried.
constexpr Duration kTick = std::chrono::seconds(1);
/// A longer delay is reported at the next tick.
constexpr Duration kMaxDelay = model::kMaxLag - kTick;
constexpr const char* kLate = "the latest result waits to be rendered or sent";

http1::ResponseStream begin_lines(Reply reply) {
  http1::Response head = reply.response();
  head.headers.add("Content-Type", "application/x-ndjson");
  head.headers.add("Cache-Control", "no-store");
  head.headers.add("X-Accel-Buffering", "no");  // or nginx would hold lines back
  return std::move(reply).stream(std::move(head));
}

std::string line_start(std::uint32_t number) { return "{\"watch\":" + std::to_string(number) + ','; }

std::string trouble_line(std::uint32_t number, const WatchSource::Trouble& trouble) {
  std::string line = line_start(number) + "\"error\":";
  line += trouble.number == 0 ? "null" : codec::to_json(trouble.text);
  if (trouble.status != 0) line += ",\"status\":" + std::to_string(trouble.status);
  if (trouble.ended) line += ",\"ended\":true";
  return line + "}\n";
}

}  // namespace

struct Stream::Watch final : WatchSource::Viewer {
  Watch(Stream& owner, std::uint32_t id, std::shared_ptr<WatchSource> shown, std::uint64_t version)
      : stream(owner),
        number(id),
        source(std::move(shown)),
        first_read(source->request_read()),
        seen(version) {
    source->add(*this);
  }
  ~Watch() {
    stream.abandon_rendering(*this);
    dequeue(*this);
    source->remove(*this);
  }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  void on_news() override {
    if (stream.is_superseded(*this) && !delay.superseded_at) delay.superseded_at = stream.now();
    // A further version keeps its place, or is queued after rendering. An error does not wait for either.
    if ((queue != nullptr || stream.is_rendering(*this)) && source->trouble().number == trouble) return;
    stream.enqueue(*this, stream.ready_);
    stream.send();
  }
  void on_evicted() override { stream.erase(number); }

  /// The line that ends an outage, if the client knows of one.
  std::string catch_up() { return std::exchange(delay, {}).reported ? trouble_line(number, {}) : ""; }

  Stream& stream;
  const std::uint32_t number;
  const std::shared_ptr<WatchSource> source;
  const model::FirstReads::Number first_read;
  std::uint64_t seen;         ///< the version that was sent last
  std::uint64_t trouble = 0;  ///< the number of the error that was sent last
  bool had_result = false;    ///< see set()
  /// Of a line that waits for a worker or for room.
  struct Delay {
    std::optional<Duration> since{};
    std::optional<Duration> superseded_at{};  ///< of the version that is being rendered
    bool reported = false;
    std::size_t refused_bytes = 0;
    std::uint64_t measured_version = 0;
    Duration measured_at{};
  } delay{};
  Queue* queue = nullptr;
  Queue::iterator place{};
};

struct Stream::Rendering {
  std::shared_ptr<Turns::Ticket> turn;
  Watch* watch = nullptr;  ///< null before the turn, and if the line is no longer wanted
  WatchSource::Piece piece{};
};

Stream::Stream(Context& context, Reply reply, UniqueFunction<void(WatchSource&)> released)
    : context_(context),
      id_(env::random_uuid(context.env.random())),
      out_(begin_lines(std::move(reply))),
      released_(std::move(released)) {
  unsent_.emplace_back(R"({"stream":")" + id_ + "\"}\n");
  send();
}

Stream::~Stream() { watches_.clear(); }

void Stream::set(std::uint32_t number, std::shared_ptr<WatchSource> source, std::uint64_t version,
                 bool has_result) {
  erase(number);
  auto& added = watches_[number] = std::make_unique<Watch>(*this, number, std::move(source), version);
  added->had_result = has_result;
  enqueue(*added, ready_);
}

void Stream::erase(std::uint32_t number) {
  const auto found = watches_.find(number);
  if (found == watches_.end()) return;
  const std::shared_ptr<WatchSource> source = found->second->source;
  watches_.erase(found);
  if (released_) released_(*source);
}

const WatchSource* Stream::source_of(std::uint32_t number) const {
  const auto found = watches_.find(number);
  return found == watches_.end() ? nullptr : found->second->source.get();
}

std::vector<std::uint32_t> Stream::numbers() const {
  std::vector<std::uint32_t> all;
  all.reserve(watches_.size());
  for (const auto& [number, watch] : watches_) all.push_back(number);
  return all;
}

bool Stream::holds_failed_watch(Duration time) const {
  return sending_ && write_began_ <= time &&
         std::any_of(ready_.begin(), ready_.end(),
                     [](const Watch* watch) { return watch->source->trouble().ended; });
}

Duration Stream::now() const { return context_.env.clock().monotonic(); }

void Stream::enqueue(Watch& watch, Queue& queue) {
  if (watch.queue == &queue) return;
  dequeue(watch);
  watch.queue = &queue;
  watch.place = queue.insert(queue.end(), &watch);
}

void Stream::dequeue(Watch& watch) {
  if (watch.queue != nullptr) std::exchange(watch.queue, nullptr)->erase(watch.place);
}

void Stream::beat() {
  if (sending_) return;
  unsent_.emplace_back("\n");
  send();
}

void Stream::send() {
  if (std::exchange(sending_, true)) return;
  if (unsent_.empty()) {
    if (!rendering_ && std::exchange(has_reservation_, false)) out_.release_reservation();
    gather();
    if (!rendering_ && !deferred_.empty())
      rendering_ =
          std::make_unique<Rendering>(Rendering{context_.line_turns.request([this] { take_turn(); })});
  }
  if (unsent_.empty()) {
    sending_ = false;
    return;
  }
  http1::Body body = std::move(unsent_.front());
  unsent_.pop_front();
  write_began_ = now();
  out_.write(std::move(body), [this](const Status& status) {
    if (!status.ok()) return;  // on_disconnect() follows
    sending_ = false;
    send();
  });
}

void Stream::gather() {
  std::string text;
  while (unsent_.empty() && text.size() <= kLargePiece && !ready_.empty()) {
    Watch& watch = *ready_.front();
    dequeue(watch);
    gather(watch, text);
  }
  if (!text.empty()) unsent_.emplace_front(std::move(text));
}

/// Appends one line to `text`, except for a large piece, which goes to `unsent_`.
void Stream::gather(Watch& watch, std::string& text) {
  const WatchSource::Trouble& trouble = watch.source->trouble();
  if (trouble.number == 0 && watch.source->latest_read() < watch.first_read) return;
  if (std::exchange(watch.trouble, trouble.number) != trouble.number) {
    // For the client, an outage lasts until its next version is ready.
    if (trouble.number != 0) text += trouble_line(watch.number, trouble);
    watch.delay = {.reported = trouble.number == 0};
    abandon_rendering(watch);
    if (trouble.ended) return erase(watch.number);
  }
  if (is_rendering(watch)) return;
  std::optional<WatchSource::Piece> piece = watch.source->next(watch.seen);
  if (piece && piece->render) return defer(watch, deferred_);
  text += watch.catch_up();
  if (!piece) return;
  watch.seen = piece->version;
  enqueue(watch, ready_);  // there may be further versions
  text += line_start(watch.number);
  if (piece->text->size() > kLargePiece) {
    unsent_.emplace_back(std::move(piece->text));
  } else {
    text += *piece->text;
  }
}

bool Stream::is_rendering(const Watch& watch) const { return rendering_ && rendering_->watch == &watch; }

bool Stream::is_superseded(const Watch& watch) const {
  return is_rendering(watch) && rendering_->piece.version != watch.source->latest();
}

void Stream::abandon_rendering(const Watch& watch) {
  if (is_rendering(watch)) rendering_->watch = nullptr;
}

void Stream::defer(Watch& watch, Queue& queue) {
  if (!watch.delay.since) watch.delay.since = now();
  enqueue(watch, queue);
  arm_tick();
}

void Stream::arm_tick() {
  if (!tick_) tick_ = context_.env.make_timer();
  if (!std::exchange(ticks_, true)) tick_->start(kTick, [this] { tick(); });
}

/// Reports the watches whose clients would take an outdated version for the current one, and retries the
/// refused.
void Stream::tick() {
  ticks_ = false;
  const auto report_if_late = [this](Watch& watch) {
    if ((watch.seen != 0 || watch.had_result) && now() - *watch.delay.since >= kMaxDelay)
      report_delay(watch, kLate);
  };
  if (rendering_ && rendering_->watch != nullptr) report_if_late(*rendering_->watch);
  for (Watch* const watch : deferred_) report_if_late(*watch);
  while (!refused_.empty()) enqueue(*refused_.front(), ready_);
  if (rendering_ || !deferred_.empty()) arm_tick();
  send();
}

void Stream::report_delay(Watch& watch, const std::string& why) {
  if (!std::exchange(watch.delay.reported, true))
    unsent_.emplace_back(trouble_line(watch.number, {1, why, 503}));
}

/// Takes the piece only now, because the result may have changed during the wait.
void Stream::take_turn() {
  Watch* const watch = deferred_.empty() ? nullptr : deferred_.front();
  std::optional<WatchSource::Piece> piece =
      watch != nullptr ? watch->source->next(watch->seen) : std::nullopt;
  rendering_->watch = watch;
  if (!piece || !piece->render) {
    end_rendering();
    return send();
  }
  dequeue(*watch);
  rendering_->piece = *std::move(piece);
  // A refused line needs its room before it is rendered again, but a changed one may have shrunk.
  Watch::Delay& delay = watch->delay;
  delay.superseded_at.reset();
  const bool measures_again =
      delay.measured_version != rendering_->piece.version && now() - delay.measured_at >= kBeat;
  reserve(measures_again ? 0 : delay.refused_bytes, &Stream::render);
}

void Stream::reserve(std::size_t bytes, void (Stream::*then)()) {
  if (bytes <= http1::kSlice) return (this->*then)();
  has_reservation_ = true;
  out_.reserve(bytes, [this, bytes, then](const Status& status) {
    status.ok() ? (this->*then)() : refuse(bytes, status);
  });
}

void Stream::render() {
  const auto text = std::make_shared<std::string>();
  // The turn lasts until the worker is done, also if the stream ends.
  auto done = [this, text, turn = rendering_->turn](const Status& status) {
    if (!status.ok()) return fail(status);
    auto& line = rendering_->piece.text;
    line = context_.renderings->freed_by_worker(std::make_shared<const std::string>(std::move(*text)));
    if (rendering_->watch == nullptr) return deliver();
    rendering_->watch->delay.measured_version = rendering_->piece.version;
    rendering_->watch->delay.measured_at = now();
    reserve(line->size(), &Stream::deliver);
  };
  context_.renderings->run([text, make = std::move(rendering_->piece.render)] { *text = make(); },
                           lifetime_.guard(std::move(done)));
}

void Stream::deliver() {
  WatchSource::Piece piece = std::move(rendering_->piece);
  if (Watch* const watch = end_rendering(); watch != nullptr && watch->source->trouble().number == 0) {
    watch->seen = piece.version;
    const std::optional<Duration> superseded_at = watch->delay.superseded_at;
    const Duration lag = now() - superseded_at.value_or(now());
    unsent_.emplace_back(watch->catch_up() + line_start(watch->number) +
                         piece.head(lag < kTick ? Duration() : lag));
    watch->delay.since = superseded_at;
    unsent_.emplace_back(std::move(piece.text));
    if (lag >= kMaxDelay) report_delay(*watch, kLate);  // clients before 0.4 ignore the age
  }
  send();
}

void Stream::refuse(std::size_t bytes, const Status& why) {
  if (Watch* const watch = end_rendering()) {
    watch->delay.refused_bytes = bytes;
    report_delay(*watch, why.message());
    defer(*watch, refused_);
  }
  send();
}

void Stream::fail(const Status& why) {
  if (const Watch* const watch = end_rendering()) {
    unsent_.emplace_back(trouble_line(watch->number, {1, why.message(), http_status(why), true}));
    erase(watch->number);
  }
  send();
}

/// Returns the watch that still wants the line, if any, and queues it for further news.
Stream::Watch* Stream::end_rendering() {
  Watch* const watch = std::exchange(rendering_, nullptr)->watch;
  if (watch != nullptr) enqueue(*watch, ready_);
  return watch;
}

}  // namespace discovery::http::live
