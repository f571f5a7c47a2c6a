#include "lib/cluster/raft/router.h"

#include <algorithm>
#include <utility>

namespace discovery::raft {
namespace {

constexpr Duration kDefaultTimeout = std::chrono::seconds(30);

Status unknown(const std::string& why) {
  return {Code::kUnknownOutcome, why + "; the change may have been made"};
}

}  // namespace

/// A command that the node here was given.
class Router::Pending final : public Routed {
 public:
  Pending(Router& router, Order order) : router_(router), order_(std::move(order)) {}
  void succeed(std::string result) override { router_.end(std::move(order_), std::move(result)); }
  void fail(Status why) override { router_.refused(std::move(order_), std::move(why)); }

 private:
  Router& router_;
  Order order_;
};

Router::Router(env::Env& env, Node& node, Transport* transport)
    : env_(env),
      node_(node),
      transport_(transport),
      pause_(node.core().options().election_timeout / 10),
      timer_(env.make_timer()) {}

Router::~Router() {
  for (Order& order : std::exchange(kept_, {}))
    order.done(Status(Code::kCancelled, "the server has stopped, and nothing was changed"));
  for (auto& [number, sent] : std::exchange(sent_, {})) sent.order.done(unknown("the server has stopped"));
}

void Router::propose(base::Text command, Duration timeout, Done done) {
  const std::size_t size = command.size();
  if (bytes_ + size > kMostBytes)
    return done(Status(Code::kResourceExhausted, "too many changes wait for a leader; nothing was changed"));
  bytes_ += size;
  route({std::move(command), now() + (timeout > Duration::zero() ? timeout : kDefaultTimeout),
         std::move(done)});
}

void Router::route(Order order) {
  const Server* leader = node_.leader();
  const bool here = node_.core().role() == Role::kLeader || !node_.broken().ok();
  if (here) {
    base::Text command = order.command;
    const Duration timeout = std::max(order.due - now(), Duration(1));
    return node_.propose(std::move(command), timeout, std::make_unique<Pending>(*this, std::move(order)));
  }
  watch();
  if (leader == nullptr || transport_ == nullptr) {
    kept_.push_back(std::move(order));
    return;
  }
  const std::uint64_t number = ++last_;
  Message message{node_.core().options().id,
                  leader->id,
                  node_.core().term(),
                  {.round = number},
                  CommandRequest{order.command}};
  sent_.emplace(number, Sent{std::move(order), leader->id});
  transport_->send(*leader, std::move(message));
}

void Router::end(Order order, Result<std::string> result) {
  if (order.own) bytes_ -= order.command.size();
  order.done(std::move(result));
}

/// The command was not accepted. If that is because another server leads, or none, it is not over.
void Router::refused(Order order, Status why) {
  const bool another = why.code() == Code::kNotLeader || (why.code() == Code::kUnavailable &&
                                                          node_.broken().ok() && node_.core().transferring());
  if (another && !order.own) why = Status(Code::kNotLeader, why.message());
  if (!another || !order.own) return end(std::move(order), std::move(why));
  kept_.push_back(std::move(order));
  watch();
}

void Router::receive(Message message) {
  if (auto* request = std::get_if<CommandRequest>(&message.body)) {
    base::Text command = std::move(request->command);
    Order order{{},
                {},
                [this, message = std::move(message)](Result<std::string> result) {
                  answer(message, std::move(result));
                },
                false};
    return node_.propose(std::move(command), {}, std::make_unique<Pending>(*this, std::move(order)));
  }
  auto* reply = std::get_if<CommandReply>(&message.body);
  const auto sent = sent_.find(message.ticket.round);
  if (reply == nullptr || sent == sent_.end()) return;
  Order order = std::move(sent->second.order);
  sent_.erase(sent);
  switch (reply->outcome) {
    case CommandReply::Outcome::kApplied:
      return end(std::move(order), std::move(reply->text));
    case CommandReply::Outcome::kNotLeader:
      return refused(std::move(order), {Code::kNotLeader, "no server leads now"});
    case CommandReply::Outcome::kRefused:
      return end(std::move(order), Status(Code::kUnavailable, std::move(reply->text)));
    case CommandReply::Outcome::kUnknown:
      return end(std::move(order), unknown("the leader has given no answer"));
  }
}

void Router::answer(const Message& request, Result<std::string> result) {
  using Outcome = CommandReply::Outcome;
  const Code code = result.status().code();
  CommandReply reply;
  reply.outcome = result.ok()                     ? Outcome::kApplied
                  : code == Code::kUnknownOutcome ? Outcome::kUnknown
                  : code == Code::kNotLeader      ? Outcome::kNotLeader
                                                  : Outcome::kRefused;
  reply.text = result.ok() ? *std::move(result) : result.status().message();
  transport_->send({Server::kVoter, request.from, {}},
                   {request.to, request.from, 0, request.ticket, std::move(reply)});
}

/// Who leads is another, maybe. What a former leader was given he has answered soon, or never will.
void Router::changed() {
  const Time soon = now() + 10 * pause_;
  for (auto& [number, sent] : sent_)
    if (sent.to != node_.core().leader()) sent.order.due = std::min(sent.order.due, soon);
  if (!node_.core().leader().empty())
    for (Order& order : std::exchange(kept_, {})) route(std::move(order));
}

void Router::watch() {
  if (std::exchange(watching_, true)) return;
  timer_->start(pause_, [this] { tick(); });
}

void Router::tick() {
  watching_ = false;
  const Time moment = now();
  std::vector<Order> late;
  for (auto sent = sent_.begin(); sent != sent_.end();) {
    if (sent->second.order.due > moment) {
      ++sent;
      continue;
    }
    late.push_back(std::move(sent->second.order));
    sent = sent_.erase(sent);
  }
  for (Order& order : late) end(std::move(order), unknown("there was no answer in time"));
  for (Order& order : std::exchange(kept_, {})) {
    if (order.due > moment) {
      route(std::move(order));
    } else {
      end(std::move(order), Status(Code::kUnavailable, "no server has led in time, and nothing was changed"));
    }
  }
  if (!sent_.empty() || !kept_.empty()) watch();
}

}  // namespace discovery::raft
