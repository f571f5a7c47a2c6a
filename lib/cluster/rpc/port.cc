#include "lib/cluster/rpc/port.h"

#include <algorithm>
#include <list>
#include <utility>
#include <vector>

#include "lib/foundation/base/intrusive_list.h"

namespace discovery::rpc {

struct Port::Table {
  struct Address {
    std::list<Counted*> all;  ///< the oldest first
    std::map<std::uint16_t, Counted*> by_port;
    base::IntrusiveList<Counted> expendable;
  };
  std::map<std::string, Address> addresses;
  base::IntrusiveList<Counted> expendable;  ///< quiet for longest first
  std::size_t count = 0, expendable_count = 0, unknown_peers = 0;
};

/// A connection that counts until it is destroyed or evicted.
class Port::Counted final : public env::Stream {
 public:
  Counted(std::unique_ptr<env::Stream> stream, std::shared_ptr<Table> table)
      : table_(std::move(table)),
        stream_(std::move(stream)),
        address_(&table_->addresses[remote().address]),
        place_(address_->all.insert(address_->all.end(), this)) {
    address_->by_port[remote().port] = this;
    ++table_->count;
  }
  ~Counted() override { uncount(); }

  /// The tokens that protect it, the latest last. A server's connection needs none.
  std::vector<std::string>& tokens() { return tokens_; }
  bool is_pinned() const { return pinned_; }
  /// Protects it for life.
  void pin() {
    pinned_ = true;
    protect();
  }
  /// For Raft from an unknown address, as behind NAT: protects it once Raft has responded on it.
  void pin_when_answered() { awaits_answer_ = true; }
  void protect() {
    if (link_.linked()) --table_->expendable_count;
    link_.unlink();
    address_link_.unlink();
  }
  /// Makes it expendable, as the last to give way.
  void expose() {
    if (!link_.linked()) ++table_->expendable_count;
    table_->expendable.push_back(link_);
    address_->expendable.push_back(address_link_);
  }
  void evict() {
    uncount();
    close();
  }

  void read_some(std::span<char> buffer, ReadDone done) override {
    if (link_.linked()) expose();
    stream_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    constexpr std::size_t kMaxUnknownPeers = 32;
    if (awaits_answer_ && link_.linked() && table_->unknown_peers < kMaxUnknownPeers) {
      ++table_->unknown_peers;
      pin();
    }
    if (link_.linked()) expose();
    stream_->write(pieces, std::move(done));
  }
  void shutdown_send() override { stream_->shutdown_send(); }
  void close() override { stream_->close(); }
  const env::Endpoint& remote() const override { return stream_->remote(); }

 private:
  void uncount() {
    if (address_ == nullptr) return;
    protect();
    --table_->count;
    if (awaits_answer_ && pinned_) --table_->unknown_peers;
    // A peer may reuse its port before the end of the earlier connection is noticed here.
    if (const auto at = address_->by_port.find(remote().port);
        at != address_->by_port.end() && at->second == this)
      address_->by_port.erase(at);
    address_->all.erase(place_);
    if (std::exchange(address_, nullptr)->all.empty()) table_->addresses.erase(remote().address);
  }

  const std::shared_ptr<Table> table_;
  const std::unique_ptr<env::Stream> stream_;
  Table::Address* address_;  ///< null once it no longer counts
  const std::list<Counted*>::iterator place_;
  base::ListLink<Counted> link_{this}, address_link_{this};
  std::vector<std::string> tokens_;
  bool pinned_ = false, awaits_answer_ = false;
};

struct Port::Waiting {
  std::array<char, 1> first{};
  bool secured = false;
  std::unique_ptr<env::Timer> timer;
  std::unique_ptr<env::Stream> stream;
};

Port::Port(env::Env& env, const Limits& limits)
    : env_(env), limits_(limits), table_(std::make_shared<Table>()) {}

Port::~Port() = default;

void Port::serve(Protocol protocol, Take take) { takers_[protocol] = std::move(take); }

void Port::set_budget(std::function<bool()> has_descriptor, env::AcceptGate gate) {
  has_descriptor_ = std::move(has_descriptor);
  gate_ = std::move(gate);
  if (listener_) env::set_gate(*listener_, gate_);
}

Status Port::listen(const env::Endpoint& at) {
  Result<std::unique_ptr<env::Listener>> listener = env_.listen(at, {});
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  env::set_gate(*listener_, gate_);
  listener_->start([this](std::unique_ptr<env::Stream> stream) { accept(std::move(stream)); });
  return {};
}

std::size_t Port::connections() const noexcept { return table_->count; }

std::size_t Port::count_at(const std::string& address) const {
  const auto found = table_->addresses.find(address);
  return found == table_->addresses.end() ? 0 : found->second.all.size();
}

Port::Counted* Port::find(const env::Endpoint& remote) const {
  const auto address = table_->addresses.find(remote.address);
  if (address == table_->addresses.end()) return nullptr;
  const auto found = address->second.by_port.find(remote.port);
  return found == address->second.by_port.end() ? nullptr : found->second;
}

bool Port::present_token(const env::Endpoint& from, const std::string& token) {
  if (!ranking_.is_valid || token.empty()) return false;
  Counted* const connection = find(from);
  if (connection == nullptr) return ranking_.is_valid(token);
  std::vector<std::string>& tokens = connection->tokens();
  if (!tokens.empty() && tokens.back() == token) return true;
  if (!ranking_.is_valid(token)) return false;
  connection->protect();
  if (std::find(tokens.begin(), tokens.end(), token) != tokens.end()) return true;
  // The oldest valid one stays, so that a series of short-lived tokens cannot displace all others.
  constexpr std::size_t kMaxTokens = 16;
  if (tokens.size() == kMaxTokens) tokens.erase(tokens.begin() + (ranking_.is_valid(tokens.front()) ? 1 : 0));
  tokens.push_back(token);
  return true;
}

void Port::protect_if_server(const env::Endpoint& from, Protocol protocol) {
  // Other processes may share a server's address, so Raft alone may fill the limit. Beyond it, a server's
  // connections displace each other.
  constexpr std::size_t kUsualPerServer = 16;
  const std::size_t limit = limits_.max_per_address > 0 ? limits_.max_per_address : limits_.max_connections;
  const std::size_t most = protocol == Protocol::kRaft ? limit : std::min(limit / 2, kUsualPerServer);
  Counted* const connection = find(from);
  if (connection == nullptr || count_at(from.address) > most) return;
  if (is_server(from.address)) return connection->pin();
  if (protocol == Protocol::kRaft && count_at(from.address) <= limit / 2) connection->pin_when_answered();
}

/// Runs only while a limit is reached.
void Port::recheck_tokens() {
  constexpr Duration kInterval = std::chrono::seconds(1);
  const Duration now = env_.clock().monotonic();
  if (now < recheck_at_) return;
  recheck_at_ = now + kInterval;
  for (const auto& [name, address] : table_->addresses) {
    for (Counted* const connection : address.all) {
      std::vector<std::string>& tokens = connection->tokens();
      if (tokens.empty()) continue;
      while (!tokens.empty() && !ranking_.is_valid(tokens.back())) tokens.pop_back();
      if (tokens.empty() && !connection->is_pinned()) connection->expose();
    }
  }
}

std::size_t Port::expendable() {
  recheck_tokens();
  return table_->expendable_count;
}

bool Port::push_out() {
  if (expendable() == 0) return false;
  ++refused_;
  table_->expendable.front()->evict();
  return true;
}

bool Port::make_room_at(const std::string& address) {
  recheck_tokens();
  Counted* const quietest = table_->addresses.at(address).expendable.front();
  if (quietest == nullptr) return false;
  ++refused_;
  quietest->evict();
  return true;
}

bool Port::make_room(std::size_t own) {
  if (ranking_.is_valid) return push_out();
  constexpr std::size_t kUsualPerAgent = 8;
  const auto largest = std::max_element(
      table_->addresses.begin(), table_->addresses.end(),
      [](const auto& a, const auto& b) { return a.second.all.size() < b.second.all.size(); });
  if (largest == table_->addresses.end() || largest->second.all.size() <= std::max(own + 1, kUsualPerAgent))
    return false;
  ++refused_;
  largest->second.all.back()->evict();
  return true;
}

void Port::accept(std::unique_ptr<env::Stream> stream) {
  const std::string& address = stream->remote().address;
  const std::size_t own = count_at(address);
  const bool fits = limits_.max_per_address > 0 && own >= limits_.max_per_address ? make_room_at(address)
                    : connections() >= limits_.max_connections                    ? make_room(own)
                                                               : !has_descriptor_ || has_descriptor_();
  if (!fits && !is_server(address)) {
    ++refused_;
    return;
  }
  auto counted = std::make_unique<Counted>(std::move(stream), table_);
  if (ranking_.is_valid) counted->expose();
  await_first_byte(std::move(counted), false);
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
  protect_if_server(waiting->stream->remote(), protocol);
  const auto taker = takers_.find(protocol);
  if (taker != takers_.end()) taker->second(std::move(waiting->stream));
}

}  // namespace discovery::rpc
