#include "lib/frontend/http/live/turns.h"

#include <utility>

namespace discovery::http::live {

Turns::Ticket::Ticket(Turns& turns, UniqueFunction<void()> begin) : turns_(turns), begin_(std::move(begin)) {
  turns_.waiting_.push_back(waiting_);
}

Turns::Ticket::~Ticket() {
  if (waiting_.linked()) return;
  --turns_.active_;
  turns_.begin_next_soon();
}

std::shared_ptr<Turns::Ticket> Turns::request(UniqueFunction<void()> begin) {
  auto ticket = std::make_shared<Ticket>(*this, std::move(begin));
  begin_next_soon();
  return ticket;
}

void Turns::begin_next_soon() {
  if (posted_ || waiting_.empty() || active_ == kMaxActive) return;
  env_.post(lifetime_.guard([this] {
    posted_ = false;
    Ticket* const next = waiting_.front();
    if (next == nullptr) return;
    next->waiting_.unlink();
    ++active_;
    begin_next_soon();
    std::exchange(next->begin_, nullptr)();
  }));
  posted_ = true;
}

}  // namespace discovery::http::live
