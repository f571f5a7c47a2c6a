#include "lib/sdk/api/page_read.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "lib/sdk/api/reads.h"

namespace discovery::api {
namespace {

class PageRead final : public std::enable_shared_from_this<PageRead> {
 public:
  PageRead(AgentCore& core, model::ListKeysWithValues query, model::Read read,
           Async<model::Answer>::Callback done)
      : core_(core.shared()), query_(std::move(query)), read_(std::move(read)), done_(std::move(done)) {}

  void start() {
    start_read(*core_, query_, read_, [self = shared_from_this()](Result<model::Answer> answer) {
      const bool too_large = answer.status().code() == Code::kResourceExhausted;
      if (too_large && !self->core_->in_process() && self->query_.page.limit != 0) return self->list_keys();
      self->done_(std::move(answer));
    });
  }

 private:
  /// Every Consul accepts this many operations, and as many values of 512 KiB fit into a response.
  static constexpr std::size_t kBatch = 64;
  static constexpr int kAttempts = 5;

  void ask(model::Query query, void (PageRead::*next)(const model::Answer&)) {
    if (!core_->attached()) return done_(agent_stopped());
    start_read(*core_, std::move(query), read_,
               [self = shared_from_this(), next](const Result<model::Answer>& answer) {
                 if (!answer.ok()) return self->done_(answer.status());
                 ((*self).*next)(*answer);
               });
  }

  void list_keys() {
    if (++attempts_ > kAttempts)
      return done_(Status(Code::kUnavailable, "keys of the page kept being deleted while it was read"));
    ask(model::ListKeys{query_.prefix, {}, query_.page}, &PageRead::on_keys);
  }

  void on_keys(const model::Answer& answer) {
    meta_ = meta_of(answer);
    keys_ = std::get<model::Names>(answer.value());
    entries_.clear();
    read_values();
  }

  std::size_t batch_end() const { return std::min(keys_.size(), entries_.size() + kBatch); }

  void read_values() {
    if (entries_.size() == keys_.size())
      return done_(model::Answer{meta_, std::make_shared<const model::SharedAnswer>(std::move(entries_))});
    model::ReadTxn txn;
    for (std::size_t i = entries_.size(); i < batch_end(); ++i) {
      model::KvOperation get;
      get.verb = model::Verb::kGet;
      get.key = keys_[i];
      txn.operations.emplace_back(std::move(get));
    }
    ask(std::move(txn), &PageRead::on_values);
  }

  void on_values(const model::Answer& answer) {
    const std::size_t expected = batch_end();
    for (const model::TxnRow& row : std::get<model::TxnResults>(answer.value()).rows) {
      if (const auto* key = std::get_if<model::TxnKey>(&row)) entries_.push_back(key->entry);
    }
    // A key was deleted since the listing. A short page would look like the last one, so start again.
    if (entries_.size() != expected) return list_keys();
    read_values();
  }

  const std::shared_ptr<AgentCore> core_;
  const model::ListKeysWithValues query_;
  const model::Read read_;
  Async<model::Answer>::Callback done_;
  int attempts_ = 0;
  Meta meta_;
  model::Names keys_;
  model::KvEntries entries_;
};

}  // namespace

void read_page(AgentCore& core, model::ListKeysWithValues query, model::Read read,
               Async<model::Answer>::Callback done) {
  std::make_shared<PageRead>(core, std::move(query), std::move(read), std::move(done))->start();
}

}  // namespace discovery::api
