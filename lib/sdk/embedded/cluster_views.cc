#include "lib/sdk/embedded/cluster_views.h"

#include <algorithm>
#include <utility>

#include "lib/model/errors.h"
#include "lib/model/permission_watch.h"
#include "lib/model/staleness.h"

namespace discovery::api {
namespace {

bool is_outage(const Status& failure) {
  return failure.code() == Code::kUnavailable || failure.code() == Code::kDeadlineExceeded;
}

}  // namespace

class ClusterViews::Watched final : public model::WatchHandle, private model::Sink {
 public:
  Watched(ClusterViews& views, model::Query query, model::Read read, model::Sink& sink)
      : views_(views),
        place_(views.watches_.insert(views.watches_.end(), this)),
        sink_(sink),
        query_(std::move(query)),
        read_(read),
        is_local_(read.call.datacenter.empty() || read.call.datacenter == views.datacenter_) {
    if (views_.saved_) {
      grace_ = views_.env_.make_timer();
      grace_->start(kGrace, [this] { load(); });
    }
    handle_ = views_.backend_.watch(query_, std::move(read), *this);
  }
  ~Watched() override { views_.watches_.erase(place_); }
  Watched(const Watched&) = delete;
  Watched& operator=(const Watched&) = delete;

  /// Delivers the last result if it is new or its liveness has changed.
  void refresh() {
    if (!last_) return;
    const bool live = last_->meta.live && failure_.ok() && !lacks_leader();
    if (!std::exchange(undelivered_, false) && live == live_) return;
    model::Answer view = *last_;
    if (!live && view.meta.live) {
      view.meta.live = view.meta.known_leader = false;
      view.meta.as_of = is_local_ && !model::is_outdated(view.meta)
                            ? std::max(confirmed_at_, views_.leader_seen_)
                            : confirmed_at_;
    }
    sink_.on_answer(view);
    const bool was_live = std::exchange(live_, live);
    if (was_live && failure_.ok() && lacks_leader()) sink_.on_error(views_.outage_);
  }

 private:
  bool lacks_leader() const { return is_local_ && !views_.outage_.ok(); }

  void on_answer(const model::Answer& answer) override {
    grace_.reset();
    last_ = answer;
    undelivered_ = true;
    failure_ = {};
    confirmed_at_ = model::confirmed_at(answer.meta, views_.env_.clock().wall());
    views_.record(query_, read_, answer);
    // Either the outage is over or the result comes from a cache. The probe decides, and delivers it.
    lacks_leader() ? views_.probe_in(Duration::zero()) : refresh();
  }

  void on_error(const Status& status) override {
    failure_ = status;
    views_.record(query_, read_, status);
    if (is_outage(status) && grace_) load();
    grace_.reset();
    if (loading_) return;
    refresh();
    sink_.on_error(status);
  }

  void load() {
    if (std::exchange(loading_, true)) return;
    views_.saved_->load(views_.key_of(query_, read_), query_,
                        lifetime_.guard([this](std::optional<model::Answer> saved) {
                          loading_ = false;
                          grace_.reset();
                          if (!last_ && (failure_.ok() || is_outage(failure_))) {
                            last_ = std::move(saved);
                            undelivered_ = true;
                          }
                          refresh();
                          if (!failure_.ok()) sink_.on_error(failure_);
                        }));
  }

  ClusterViews& views_;
  const std::list<Watched*>::iterator place_;
  model::Sink& sink_;
  const model::Query query_;
  const model::Read read_;
  const bool is_local_;
  std::optional<model::Answer> last_;
  std::chrono::system_clock::time_point confirmed_at_{};
  Status failure_;  ///< of the backend's watch, since its last result
  bool undelivered_ = false;
  bool live_ = false;  ///< as last delivered
  bool loading_ = false;
  std::unique_ptr<env::Timer> grace_;  ///< null once the saved view is no longer wanted
  std::unique_ptr<model::WatchHandle> handle_;
  base::Lifetime lifetime_;
};

struct ClusterViews::PendingQuery {
  std::string key;
  model::Query query;
  model::Read read;
  Async<model::Answer>::Callback done;
  std::unique_ptr<env::Timer> grace;

  void finish(Result<model::Answer> result) {
    if (done) std::exchange(done, nullptr)(std::move(result));
  }
};

ClusterViews::ClusterViews(env::Env& env, model::Backend& backend, std::string datacenter,
                           const std::string& directory, std::function<std::string()> default_token,
                           std::shared_ptr<Observer> observer)
    : env_(env),
      backend_(backend),
      datacenter_(std::move(datacenter)),
      default_token_(std::move(default_token)),
      connection_(base::StateTracker::connection(std::move(observer), datacenter_)),
      timer_(env.make_timer()) {
  if (!directory.empty()) saved_.emplace(env, directory);
}

std::unique_ptr<model::WatchHandle> ClusterViews::watch(model::Query query, model::Read read,
                                                        model::Sink& sink) {
  if (watches_.empty()) probe_in(kProbeRetry);
  return std::make_unique<Watched>(*this, std::move(query), std::move(read), sink);
}

void ClusterViews::query(model::Query query, model::Read read, Async<model::Answer>::Callback done) {
  if (!saved_ || !read.accept_last_known || read.consistency == Consistency::kConsistent)
    return backend_.query(std::move(query), std::move(read)).then(std::move(done));
  const auto pending = std::make_shared<PendingQuery>(
      PendingQuery{key_of(query, read), query, read, std::move(done), env_.make_timer()});
  const Duration grace =
      read.call.timeout > Duration::zero() ? std::min(kGrace, read.call.timeout / 2) : kGrace;
  pending->grace->start(grace, lifetime_.guard([this, weak = std::weak_ptr(pending)] {
    if (const auto waiting = weak.lock()) fall_back(waiting, {});
  }));
  backend_.query(std::move(query), std::move(read))
      .then([this, pending, life = lifetime_.token()](Result<model::Answer> answer) {
        pending->grace.reset();
        if (life.expired()) return pending->finish(std::move(answer));
        if (is_outage(answer.status())) return fall_back(pending, answer.status());
        if (pending->key == key_of(pending->query, pending->read))  // unless the token has changed
          record(pending->query, pending->read, answer);
        pending->finish(std::move(answer));
      });
}

std::string ClusterViews::key_of(const model::Query& query, model::Read read) const {
  if (read.call.token.empty()) read.call.token = default_token_();
  return SavedViews::key_of(query, read);
}

void ClusterViews::record(const model::Query& query, const model::Read& read,
                          const Result<model::Answer>& result) {
  if (!saved_) return;
  if (acl::is_denial(result.status())) {
    ++denials_;
    const bool has_others =
        read.call.token.empty() || read.call.token == default_token_() || saved_->has_token(read.call.token);
    return result.status().code() == Code::kUnauthenticated && has_others
               ? saved_->clear()
               : saved_->remove(key_of(query, read));
  }
  if (!result.ok() || !result->meta.live || !result->meta.known_leader || model::is_outdated(result->meta))
    return;
  saved_->note_token(read.call.token);
  model::Read caller;
  caller.call.token = read.call.token;
  Async<model::Answer> identity = backend_.query(model::GetIdentity{}, std::move(caller));
  identity.then(lifetime_.guard([this, query, key = key_of(query, read), answer = *result,
                                 denials = denials_](const Result<model::Answer>& who) {
    if (!who.ok() || denials != denials_) return;
    const acl::IdentityPtr known = model::identity_in(*who);
    if (known && known->accessor == acl::kDownPolicyAccessor) return;  // the expiry is not known
    saved_->save(key, query, answer, known ? known->expires : Duration());
  }));
}

/// Without a saved view the result is `failure`; if that is ok, the caller goes on waiting.
void ClusterViews::fall_back(const std::shared_ptr<PendingQuery>& pending, const Status& failure) {
  if (!pending->done) return;
  saved_->load(pending->key, pending->query, [pending, failure](std::optional<model::Answer> saved) {
    if (saved) return pending->finish(*std::move(saved));
    if (!failure.ok()) pending->finish(failure);
  });
}

void ClusterViews::probe_in(Duration delay) {
  timer_->start(delay, [this] {
    if (watches_.empty() || std::exchange(probing_, true)) return;
    model::Read read;
    read.consistency = Consistency::kStale;
    read.call.timeout = kProbeTimeout;
    backend_.query(model::GetLeader{}, std::move(read))
        .then(lifetime_.guard([this](const Result<model::Answer>& leader) { on_probe(leader); }));
  });
}

void ClusterViews::on_probe(const Result<model::Answer>& leader) {
  probing_ = false;
  Status failure = leader.status();
  if (leader.ok()) {
    const auto& addresses = std::get<model::Names>(leader->value());
    if (addresses.empty() || addresses.front().empty()) failure = model::no_leader();
  }
  if (failure.ok()) {
    failed_probes_ = 0;
    outage_ = {};
    leader_seen_ = env_.clock().wall();
  } else if (is_outage(failure)) {
    failed_probes_ = std::min(failed_probes_ + 1, kFailedProbes);
    if (failed_probes_ == kFailedProbes) outage_ = {Code::kUnavailable, failure.message()};
  }
  if (failure.ok() || !outage_.ok()) connection_.note(outage_);
  probe_in(is_outage(failure) ? kProbeRetry : kProbeInterval);
  for (Watched* watched : watches_) watched->refresh();
}

}  // namespace discovery::api
