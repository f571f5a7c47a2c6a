#include "lib/agent/remote/decoding.h"

#include <optional>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/stream_lines.h"

namespace discovery::remote {
namespace {

using Decoded = Result<std::shared_ptr<const model::SharedAnswer>>;

Decoded to_shared(Result<model::Value> value) {
  if (!value.ok()) return value.status();
  return std::make_shared<const model::SharedAnswer>(*std::move(value));
}

}  // namespace

Decoding::~Decoding() {
  workers_.reset();
  auto ending = std::exchange(under_way_, {});
  for (auto& [id, done] : ending) done(Status(Code::kCancelled, "the agent is stopping"));
}

void Decoding::decode(const std::shared_ptr<const model::Query>& query, int status,
                      const std::shared_ptr<const std::string>& body, Done done) {
  run(
      body->size() > kLongBody,
      [decoder = decoder_, query, status, body] { return decoder(*query, status, *body); }, std::move(done));
}

void Decoding::decode_edits(const std::shared_ptr<const model::Query>& query,
                            std::shared_ptr<const model::SharedAnswer> before,
                            std::vector<model::ListEdit> edits,
                            const std::shared_ptr<const std::string>& rows, Done done) {
  const bool copies_rows = !std::holds_alternative<model::CheckServiceNodes>(before->value());
  const bool is_long =
      rows->size() > kLongBody || (copies_rows && model::value_rows(before->value()) > kLongList);
  auto work = [decoder = decoder_, query, before = std::move(before), edits = std::move(edits), rows] {
    Result<model::Value> inserted = decoder(*query, 200, *rows);
    return inserted.ok() ? apply_edits(before->value(), edits, *std::move(inserted)) : inserted;
  };
  run(is_long, std::move(work), std::move(done));
}

void Decoding::run(bool is_long, const std::function<Result<model::Value>()>& work, Done done) {
  if (is_long) {
    const std::uint64_t id = ++begun_;
    auto decoded = std::make_shared<std::optional<Decoded>>();
    const Status begun = workers_->run([decoded, work] { decoded->emplace(to_shared(work())); },
                                       [this, id, decoded] {
                                         const auto found = under_way_.find(id);
                                         if (found == under_way_.end()) return;
                                         Done then = std::move(found->second);
                                         under_way_.erase(found);
                                         then(**decoded);
                                       });
    if (begun.ok()) {
      under_way_.emplace(id, std::move(done));
      return;
    }
  }
  done(to_shared(work()));
}

}  // namespace discovery::remote
