#include "lib/agent/remote/subscription.h"

#include <utility>

namespace discovery::remote {

Subscription::Subscription(WatchStream& stream, Decoding& decoding, Spec spec, Observer& observer)
    : stream_(stream), decoding_(decoding), spec_(std::move(spec)), observer_(observer) {}

Subscription::~Subscription() { stop(); }

void Subscription::start() {
  stop();
  first_ = true;
  // Any version asks the agent to report a late first line as an outage.
  const bool names_any = version_.empty() && spec_.has_result;
  number_ = stream_.add(spec_.target, spec_.token, names_any ? "unknown" : version_, *this);
}

void Subscription::stop() {
  if (number_ != 0) stream_.remove(std::exchange(number_, 0));
  backlog_.clear();
  decoding_line_ = false;
}

void Subscription::on_lost(const Status& why) {
  stop();
  observer_.on_lost(why);
}

void Subscription::on_declined() {
  stop();
  observer_.on_declined();
}

void Subscription::on_line(StreamLine line) {
  if (!line.value && line.error.ok()) return;  // a version follows the end of an error
  if (line.whole) backlog_.clear();
  if (backlog_.size() >= kMaxBacklog) return start();
  backlog_.push_back(std::move(line));
  process();
}

/// A loop rather than recursion, because short lines are decoded inside the call.
void Subscription::process() {
  if (std::exchange(processing_, true)) return;
  const base::Lifetime::Token alive = lifetime_.token();
  while (!decoding_line_ && !backlog_.empty()) {
    StreamLine line = std::move(backlog_.front());
    backlog_.pop_front();
    if (!line.error.ok()) {
      observer_.on_failure(line.error, line.ended || line.error.code() != Code::kUnavailable);
    } else if (!line.whole && !result_) {
      observer_.on_failure(makes_no_sense("the watch stream began with edits"), true);
    } else {
      decoding_line_ = true;
      auto done = lifetime_.guard([this, line, number = number_](auto decoded) {
        if (number == number_) on_decoded(line, std::move(decoded));
      });
      if (line.whole) {
        decoding_.decode(spec_.query, 200, line.value, std::move(done));
      } else if (line.edits.empty()) {
        done(Result<std::shared_ptr<const model::SharedAnswer>>(result_));
      } else {
        decoding_.decode_edits(spec_.query, result_, line.edits, line.value, std::move(done));
      }
    }
    if (alive.expired()) return;
  }
  processing_ = false;
}

void Subscription::on_decoded(const StreamLine& line,
                              Result<std::shared_ptr<const model::SharedAnswer>> decoded) {
  decoding_line_ = false;
  if (!decoded.ok()) return observer_.on_failure(decoded.status(), true);
  const bool edited = !line.whole && !line.edits.empty();
  version_ = line.version;
  result_ = *std::move(decoded);
  if (line.whole) json_ = line.value;
  if (edited && json_)
    json_ = std::make_shared<const std::string>(apply_edits_to_json(*json_, line.edits, *line.value));
  Update update{line.meta, result_, json_, edited, line.whole, std::exchange(first_, false)};
  if (json_ && json_->size() > spec_.max_json) json_.reset();
  const base::Lifetime::Token alive = lifetime_.token();
  observer_.on_update(std::move(update));
  if (!alive.expired()) process();
}

}  // namespace discovery::remote
