#include "lib/cluster/rpc/port.h"

#include <algorithm>
#include <utility>

namespace discovery::rpc {

/// A connection that counts until it is destroyed or evicted.
class Port::Counted final : public env::Stream {
 public:
  Counted(std::unique_ptr<env::Stream> stream, std::shared_ptr<std::size_t> all, std::shared_ptr<Counts> each)
      : all_(std::move(all)), each_(std::move(each)), stream_(std::move(stream)) {
    std::list<Counted*>& others = (*each_)[remote().address];
    place_ = others.insert(others.end(), this);
    ++*all_;
  }
  ~Counted() override { uncount(); }

  void evict() {
    uncount();
    close();
  }

  void read_some(std::span<char> buffer, ReadDone done) override {
    stream_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    stream_->write(pieces, std::move(done));
  }
  void shutdown_send() override { stream_->shutdown_send(); }
  void close() override { stream_->close(); }
  const env::Endpoint& remote() const override { return stream_->remote(); }

 private:
  void uncount() {
    if (!std::exchange(counts_, false)) return;
    --*all_;
    const auto at = each_->find(remote().address);
    at->second.erase(place_);
    if (at->second.empty()) each_->erase(at);
  }

  std::list<Counted*>::iterator place_;
  bool counts_ = true;
  const std::shared_ptr<std::size_t> all_;
  const std::shared_ptr<Counts> each_;
  const std::unique_ptr<env::Stream> stream_;
};

struct Port::Waiting {
  std::array<char, 1> first{};
  bool secured = false;
  std::unique_ptr<env::Timer> timer;
  std::unique_ptr<env::Stream> stream;
};

Port::Port(env::Env& env, const Limits& limits) : env_(env), limits_(limits) {}

Port::~Port() = default;

void Port::serve(Protocol protocol, Take take) { takers_[protocol] = std::move(take); }

Status Port::listen(const env::Endpoint& at) {
  Result<std::unique_ptr<env::Listener>> listener = env_.listen(at, {});
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  listener_->start([this](std::unique_ptr<env::Stream> stream) { accept(std::move(stream)); });
  return {};
}

bool Port::make_room(std::size_t own) {
  constexpr std::size_t kUsualPerAgent = 8;
  const auto largest =
      std::max_element(by_address_->begin(), by_address_->end(),
                       [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); });
  if (largest == by_address_->end() || largest->second.size() <= std::max(own + 1, kUsualPerAgent))
    return false;
  ++refused_;
  largest->second.back()->evict();
  return true;
}

void Port::accept(std::unique_ptr<env::Stream> stream) {
  const auto from = by_address_->find(stream->remote().address);
  const std::size_t own = from == by_address_->end() ? 0 : from->second.size();
  const bool crowded = limits_.max_per_address > 0 && own >= limits_.max_per_address;
  if (crowded || (*counted_ >= limits_.max_connections && !make_room(own))) {
    ++refused_;
    return;
  }
  await_first_byte(std::make_unique<Counted>(std::move(stream), counted_, by_address_), false);
}

void Port::await_first_byte(std::unique_ptr<env::Stream> stream, bool secured) {
  const std::uint64_t number = ++last_number_;
  Waiting& waiting = *waiting_.emplace(number, std::make_unique<Waiting>()).first->second;
  waiting.stream = std::move(stream);
  waiting.secured = secured;
  waiting.timer = env_.make_timer();
  waiting.timer->start(limits_.first_byte, [this, number] { waiting_.erase(number); });
  waiting.stream->read_some(waiting.first,
                            [this, number](const Result<std::size_t>& size) { hand_over(number, size); });
}

void Port::hand_over(std::uint64_t number, const Result<std::size_t>& size) {
  const auto at = waiting_.find(number);
  const std::unique_ptr<Waiting> waiting = std::move(at->second);
  waiting_.erase(at);
  if (!size.ok() || *size == 0) return;
  const auto protocol = static_cast<Protocol>(waiting->first[0]);
  if (protocol == Protocol::kTls || protocol == Protocol::kEnrolment) {
    if (guard_ == nullptr || waiting->secured) return;
    return guard_->secure(std::move(waiting->stream), protocol,
                          [this, protocol, life = lifetime_.token()](std::unique_ptr<env::Stream> secured) {
                            if (life.expired()) return;
                            if (protocol == Protocol::kTls) return await_first_byte(std::move(secured), true);
                            if (takers_.contains(protocol)) takers_.at(protocol)(std::move(secured));
                          });
  }
  if (guard_ != nullptr && !guard_->admits(*waiting->stream, protocol, waiting->secured)) return;
  const auto taker = takers_.find(protocol);
  if (taker != takers_.end()) taker->second(std::move(waiting->stream));
}

}  // namespace discovery::rpc
