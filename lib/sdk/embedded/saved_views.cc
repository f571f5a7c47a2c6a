#include "lib/sdk/embedded/saved_views.h"

#include <utility>

#include "lib/cluster/rpc/methods.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/base/digest.h"

namespace discovery::api {

SavedViews::SavedViews(env::Env& env, std::string directory)
    : env_(env), files_(env, std::move(directory), limits_), timer_(env.make_timer()) {}

SavedViews::~SavedViews() { flush(); }

std::string SavedViews::key_of(const model::Query& query, const model::Read& read) {
  return base::sha256_hex(rpc::sharing_key(query, read));
}

void SavedViews::save(const std::string& key, const model::Query& query, model::Answer answer,
                      Duration expires) {
  if (unsaved_.size() >= limits_.max_cached_answers && !unsaved_.contains(key)) return;
  if (unsaved_.empty()) timer_->start(remote::AnswerFiles::kDelay, [this] { flush(); });
  answer.meta.as_of = env_.clock().wall();
  unsaved_.insert_or_assign(key, Unsaved{query, std::move(answer), expires});
}

void SavedViews::remove(const std::string& key) {
  unsaved_.erase(key);
  files_.remove(key);
}

void SavedViews::clear() {
  unsaved_.clear();
  files_.clear();
}

void SavedViews::flush() {
  for (const auto& [key, view] : std::exchange(unsaved_, {})) {
    const rpc::QueryMethod* const method = rpc::method_of(view.query);
    if (method == nullptr) continue;
    remote::KeptAnswer kept{
        .at = view.answer.meta.as_of, .index = view.answer.meta.index, .expires = view.expires};
    const auto reply = std::make_shared<std::string>();
    // A prepared query that does not exist has no reply.
    const auto* executions = std::get_if<model::QueryExecutions>(&view.answer.value());
    if (executions == nullptr || !executions->empty()) method->write_reply(*reply, view.answer, {});
    kept.body = reply;
    files_.keep(key, std::move(kept));
  }
}

void SavedViews::load(const std::string& key, model::Query query,
                      UniqueFunction<void(std::optional<model::Answer>)> done) {
  if (unsaved_.contains(key)) flush();
  files_.load(key, lifetime_.guard([query = std::move(query),
                                    done = std::move(done)](const Result<remote::KeptAnswer>& kept) mutable {
    const rpc::QueryMethod* const method = rpc::method_of(query);
    if (!kept.ok() || kept->body->empty() || method == nullptr) return done(std::nullopt);
    Result<model::Answer> answer = method->read_reply(*kept->body, query);
    if (!answer.ok()) return done(std::nullopt);
    answer->meta = {.index = kept->index, .live = false, .as_of = kept->at};
    done(*std::move(answer));
  }));
}

}  // namespace discovery::api
