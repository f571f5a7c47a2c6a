#include "lib/node/loop_backend.h"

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
  const bool covered = cache_ && cache_->covers(query, read);
  if (covered) {
    if (std::optional<model::Answer> answer = cache_->find(query, read)) return *std::move(answer);
  }
  return on_main<model::Answer>(reads_,
                                [this, covered, query = std::move(query), read = std::move(read)]() mutable {
                                  if (covered) return query_and_fill(std::move(query), std::move(read));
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
