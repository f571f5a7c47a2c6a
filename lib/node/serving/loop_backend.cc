#include "lib/node/serving/loop_backend.h"

#include <new>
#include <utility>

#include "lib/foundation/base/and_then.h"

namespace discovery::node {
namespace {

/// Carries one result from the main loop to its callback. If it is dropped instead, so is the callback.
template <class T>
class ReturnPath {
 public:
  using Callbacks = std::list<typename Async<T>::Callback>;

  ReturnPath(env::Loop& loop, Callbacks& waiting, typename Async<T>::Callback done)
      : loop_(&loop), waiting_(waiting), slot_(waiting.insert(waiting.end(), std::move(done))) {}
  ReturnPath(ReturnPath&& other) noexcept
      : loop_(std::exchange(other.loop_, nullptr)), waiting_(other.waiting_), slot_(other.slot_) {}
  ~ReturnPath() {
    if (loop_ != nullptr) loop_->send([&waiting = waiting_, slot = slot_] { waiting.erase(slot); });
  }

  void operator()(Result<T> result) {
    loop_->send([&waiting = waiting_, slot = slot_, result = std::move(result)]() mutable {
      try {
        auto done = std::move(*slot);
        waiting.erase(slot);
        done(std::move(result));
      } catch (const std::bad_alloc&) {  // the dropped request has answered 503
      }
    });
    loop_ = nullptr;
  }

 private:
  env::Loop* loop_;
  Callbacks& waiting_;
  const typename Callbacks::iterator slot_;
};

}  // namespace

LoopBackend::LoopBackend(env::Loop& loop, model::Backend& main, server::Server* server)
    : loop_(loop), main_(main) {
  if (server != nullptr) cache_.emplace(*server);
}

template <class T, class Begin>
Async<T> LoopBackend::on_main(Callbacks<T>& waiting, Begin begin) {
  return Async<T>::pending(
      [this, &waiting, begin = std::make_unique<Begin>(std::move(begin))](auto done) mutable {
        loop_.send_to_main(
            [begin = std::move(begin), back = ReturnPath<T>(loop_, waiting, std::move(done))]() mutable {
              try {
                (*begin)().then(std::move(back));
              } catch (const std::bad_alloc&) {  // only this request is dropped
              }
            });
      });
}

Async<model::Outcome> LoopBackend::apply(model::Command command, Call call) {
  return on_main<model::Outcome>(writes_,
                                 [this, command = std::move(command), call = std::move(call)]() mutable {
                                   return main_.apply(std::move(command), std::move(call));
                                 });
}

Async<model::Answer> LoopBackend::query(model::Query query, model::Read read) {
  if (cache_ && cache_->needs_read_index(query, read)) {
    auto held = std::make_unique<HeldRead>(HeldRead{std::move(query), std::move(read)});
    return Async<model::Answer>::pending([this, held = std::move(held)](auto done) mutable {
      held->done = std::move(done);
      hold(std::move(held));
    });
  }
  const bool covered = cache_ && cache_->covers(query, read);
  if (covered) {
    if (std::optional<model::Answer> answer = cache_->find(query, read)) return *std::move(answer);
  }
  return query_main(std::move(query), std::move(read), covered);
}

void LoopBackend::hold(std::unique_ptr<HeldRead> held) {
  if (!batches_.empty() && !batches_.back().closed) return batches_.back().reads.push_back(std::move(held));
  const auto batch = batches_.emplace(batches_.end());
  batch->reads.push_back(std::move(held));
  loop_.send_to_main([this, batch] {
    batch->closed = true;
    cache_->await_read_index([this, batch](bool is_current) {
      loop_.send([this, batch, is_current] {
        for (const auto& each : batch->reads) {
          try {
            release(*each, is_current);
          } catch (const std::bad_alloc&) {  // only this request is dropped
          }
        }
        batches_.erase(batch);
      });
    });
  });
}

void LoopBackend::release(HeldRead& held, bool is_current) {
  if (!is_current)
    return query_main(std::move(held.query), std::move(held.read), false).then(std::move(held.done));
  held.read.consistency = Consistency::kStale;
  query(std::move(held.query), std::move(held.read))
      .then([this, done = std::move(held.done)](Result<model::Answer> answer) mutable {
        if (answer.ok()) cache_->mark_current(*answer);
        done(std::move(answer));
      });
}

Async<model::Answer> LoopBackend::query_main(model::Query&& query, model::Read&& read, bool fills) {
  return on_main<model::Answer>(reads_,
                                [this, fills, query = std::move(query), read = std::move(read)]() mutable {
                                  if (fills) return query_and_fill(std::move(query), std::move(read));
                                  return main_.query(std::move(query), std::move(read));
                                });
}

Async<model::Answer> LoopBackend::query_and_fill(model::Query query, model::Read read) {
  Async<model::Answer> pending = main_.query(query, read);
  return base::and_then<model::Answer>(
      std::move(pending),
      [this, query = std::move(query), read = std::move(read)](model::Answer answer) mutable {
        loop_.send([this, fill = cache_->make_fill(query, std::move(read), answer)]() mutable {
          cache_->add(std::move(fill));
        });
        return answer;
      });
}

Async<model::SessionPtr> LoopBackend::renew_session(std::string id, Call call) {
  return on_main<model::SessionPtr>(renewals_, [this, id = std::move(id), call = std::move(call)]() mutable {
    return main_.renew_session(std::move(id), std::move(call));
  });
}

std::unique_ptr<model::WatchHandle> LoopBackend::watch(model::Query query, model::Read read,
                                                       model::Sink& sink) {
  return main_.watch(std::move(query), std::move(read), sink);
}

}  // namespace discovery::node
