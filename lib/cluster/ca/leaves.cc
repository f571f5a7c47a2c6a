#include "lib/cluster/ca/leaves.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "lib/cluster/ca/certificates.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/certificate.h"

namespace discovery::mesh {
namespace {

using namespace std::chrono_literals;

/// A certificate that nobody has asked for in so long is forgotten.
constexpr Duration kForget = 72h;
constexpr Duration kSweep = 1h;

/// After a failure nobody tries again at once.
constexpr Duration kPause = 1s;

/// Certificates begin to be valid a little before they are signed.
constexpr Duration kDrift = 1min;

/// So many certificates are asked for at a time.
constexpr std::size_t kMaxFetching = 1024;

const model::Authority* authority_in(const Result<model::Answer>& answer) {
  if (!answer.ok()) return nullptr;
  const auto* const found = std::get_if<model::Authorities>(&answer->value());
  if (found == nullptr || found->empty() || found->front()->active_root() == nullptr) return nullptr;
  return found->front().get();
}

bool is_signed_by(const model::Leaf& leaf, const model::CaRoot& root) {
  return root.signing_key_id.empty() || leaf.issuer_key_id == root.signing_key_id;
}

/// What stands in a certificate that came. Blocks.
Status fill_in(model::Leaf& leaf, Duration& lifetime) {
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(leaf.certificate);
  if (!facts.ok()) return facts.status();
  leaf.serial_number = facts->serial_number;
  leaf.issuer_key_id = facts->issuer_key_id;
  leaf.valid_after = format_time(facts->not_before);
  leaf.valid_before = format_time(facts->not_after);
  lifetime = facts->not_after - facts->not_before;
  if (!facts->uris.empty()) leaf.uri = facts->uris.front();
  return {};
}

}  // namespace

struct Leaves::Entry {
  std::string key;
  std::string service;
  std::vector<std::string> dns_names;
  bool mesh_gateway = false;
  model::LeafPtr leaf{};
  Duration signed_at{};
  Duration renew_at{};
  Duration ends_at{};
  Duration used_at{};
  bool fetching = false;
  bool root_moved = false;       ///< renew_at regards it already
  std::vector<Waiter> askers{};  ///< wait for what is being fetched, or why it cannot be
  std::vector<Waiter> parked{};  ///< have this one, and wait for the next
  std::unique_ptr<env::Timer> timer{};

  bool idle() const { return !fetching && askers.empty() && parked.empty(); }
};

struct Leaves::Fetch {
  std::string key;
  std::vector<std::string> dns_names;
  std::string datacenter;
  Call call;
  std::string request{};
  model::Leaf leaf{};
  Duration lifetime{};
  Status status{};
};

Leaves::Leaves(env::Env& env, model::Backend& backend, std::string datacenter, Subject subject)
    : env_(env), backend_(backend), datacenter_(std::move(datacenter)), subject_(subject) {}

Leaves::~Leaves() {
  roots_.reset();
  workers_.reset();
  for (auto& [service, entry] : std::exchange(entries_, {})) {
    for (std::vector<Waiter>* const waiters : {&entry->askers, &entry->parked}) {
      for (Waiter& waiter : *waiters) waiter.done(Status(Code::kCancelled, "the agent is stopping"));
    }
  }
}

Async<model::LeafAnswer> Leaves::leaf(model::LeafQuery query) {
  if (query.service.empty())
    return Status(Code::kInternal, "URI must be either service, agent, server, or kind");
  Entry& entry = entry_of(query);
  const Duration now = env_.clock().monotonic();
  if (entry.leaf && query.min_index > 0 && entry.leaf->index.modify > query.min_index)
    return model::LeafAnswer{entry.leaf, true, now - entry.signed_at};
  if (waiting_ >= kMaxWaiting) forget_gone();
  if (waiting_ >= kMaxWaiting)
    return Status(Code::kResourceExhausted, "too many requests are waiting for certificates (limit " +
                                                std::to_string(kMaxWaiting) + ")");
  return Async<model::LeafAnswer>::pending(
      [this, query = std::make_unique<model::LeafQuery>(std::move(query))](Callback done) {
        Entry& asked = entry_of(*query);
        Waiter waiter{std::move(done), std::move(query->call), {}};
        ++waiting_;
        if (!asked.leaf || query->min_index == 0) {
          asked.askers.push_back(std::move(waiter));
          return look(asked, std::move(query->datacenter));
        }
        const Duration wait = query->wait > Duration::zero() ? query->wait : kWait;
        waiter.until = env_.clock().monotonic() + wait;
        asked.parked.push_back(std::move(waiter));
        if (!roots_) roots_ = backend_.watch(model::GetAuthority{}, {}, *this);
        arm(asked);
      });
}

Leaves::Entry& Leaves::entry_of(const model::LeafQuery& query) {
  std::string key = std::to_string(query.service.size()) + (query.mesh_gateway ? '/' : ':') + query.service;
  for (const std::string& name : query.dns_names) key += ',' + name;
  const Duration now = env_.clock().monotonic();
  auto found = entries_.find(key);
  if (found == entries_.end()) {
    if (now >= next_sweep_) {
      next_sweep_ = now + kSweep;
      std::erase_if(entries_, [&](const auto& kept) {
        return kept.second->idle() && kept.second->used_at + kForget < now;
      });
    }
    if (entries_.size() >= kMaxLeaves) {
      const auto oldest =
          std::min_element(entries_.begin(), entries_.end(), [](const auto& a, const auto& b) {
            return std::pair(!a.second->idle(), a.second->used_at) <
                   std::pair(!b.second->idle(), b.second->used_at);
          });
      if (oldest->second->idle()) entries_.erase(oldest);
    }
    found = entries_.emplace(key, std::make_unique<Entry>()).first;
    found->second->key = key;
    found->second->service = query.service;
    found->second->dns_names = query.dns_names;
    found->second->mesh_gateway = query.mesh_gateway;
  }
  found->second->used_at = now;
  return *found->second;
}

/// Those whose client has gone need no answer.
void Leaves::forget_gone() {
  for (const auto& [service, entry] : entries_) {
    const auto gone =
        std::stable_partition(entry->parked.begin(), entry->parked.end(),
                              [](const Waiter& one) { return !one.call.stop.stop_requested(); });
    std::vector<Waiter> dropped(std::make_move_iterator(gone), std::make_move_iterator(entry->parked.end()));
    entry->parked.erase(gone, entry->parked.end());
    end(std::move(dropped), Status(Code::kCancelled, "the caller has disconnected"));
  }
}

void Leaves::end(std::vector<Waiter> waiters, const Result<model::LeafAnswer>& result) {
  waiting_ -= waiters.size();
  for (Waiter& waiter : waiters) waiter.done(result);
}

/// Whether the certificate is good still: its askers get it, or another one is fetched.
void Leaves::look(Entry& entry, std::string datacenter) {
  if (std::exchange(entry.fetching, true)) return;
  backend_.query(model::GetAuthority{}, {})
      .then([this, alive = lifetime_.token(), key = entry.key,
             datacenter = std::move(datacenter)](const Result<model::Answer>& answer) mutable {
        if (alive.expired()) return;
        Entry& asked = *entries_.find(key)->second;
        const model::Authority* const authority = authority_in(answer);
        if (authority == nullptr)
          return fail(asked, answer.ok() ? Status(Code::kInternal, "cluster has no CA bootstrapped yet")
                                         : answer.status());
        const Duration now = env_.clock().monotonic();
        if (!asked.leaf || now >= asked.renew_at || !is_signed_by(*asked.leaf, *authority->active_root()))
          return fetch(asked, std::move(datacenter), authority->trust_domain());
        asked.fetching = false;
        arm(asked);
        end(std::exchange(asked.askers, {}), model::LeafAnswer{asked.leaf, false, {}});
      });
}

/// Makes a key and a request off the loop.
void Leaves::fetch(Entry& entry, std::string datacenter, const std::string& trust_domain) {
  auto fetch = std::make_shared<Fetch>();
  fetch->key = entry.key;
  fetch->dns_names = entry.dns_names;
  fetch->leaf.service = entry.service;
  fetch->leaf.uri =
      model::service_uri(trust_domain, datacenter.empty() ? datacenter_ : datacenter, entry.service);
  if (subject_ == Subject::kServer) {
    fetch->leaf.uri = model::server_uri(trust_domain, datacenter_);
    fetch->dns_names.push_back(model::peering_server_name(trust_domain, datacenter_));
  }
  if (entry.mesh_gateway) fetch->leaf.uri = "spiffe://" + trust_domain + "/gateway/mesh/dc/" + datacenter_;
  fetch->datacenter = std::move(datacenter);
  const std::vector<Waiter>& waiters = entry.askers.empty() ? entry.parked : entry.askers;
  for (const Waiter& waiter : waiters) {  // one that has gone may have lost its permission
    if (&waiter == &waiters.front() || !waiter.call.stop.stop_requested())
      fetch->call.token = waiter.call.token;
  }
  run(
      fetch,
      [](Fetch& made) {
        auto request = tls::make_signing_request(made.leaf.uri, made.dns_names);
        if (!request.ok()) return request.status();
        made.request = std::move(request->request);
        made.leaf.private_key = std::move(request->private_key);
        return Status();
      },
      [this, fetch] { sign(fetch); });
}

/// Runs a part of the work on a fetch off the loop, and goes on if it was well.
void Leaves::run(const std::shared_ptr<Fetch>& fetch, Status (*work)(Fetch&), UniqueFunction<void()> next) {
  if (!workers_) workers_ = env_.make_workers(kMaxFetching);
  const Status begun = workers_->run([fetch, work] { fetch->status = work(*fetch); },
                                     [this, fetch, next = std::move(next)]() mutable {
                                       if (fetch->status.ok()) return next();
                                       fail(*entries_.find(fetch->key)->second, fetch->status);
                                     });
  if (!begun.ok()) fail(*entries_.find(fetch->key)->second, begun);
}

void Leaves::sign(const std::shared_ptr<Fetch>& fetch) {
  auto change = std::make_shared<model::AuthorityChange>();
  change->verb = model::AuthorityVerb::kSign;
  change->request = fetch->request;
  fetch->call.datacenter = fetch->datacenter;
  backend_.apply(model::AuthorityCommand{std::move(change)}, fetch->call)
      .then([this, alive = lifetime_.token(), fetch](const Result<model::Outcome>& outcome) {
        if (alive.expired()) return;
        if (!outcome.ok()) return fail(*entries_.find(fetch->key)->second, outcome.status());
        fetch->leaf.certificate = std::get<model::Names>(outcome->details->value()).at(0);
        fetch->leaf.index = {outcome->index, outcome->index};
        run(
            fetch, [](Fetch& made) { return fill_in(made.leaf, made.lifetime); },
            [this, fetch] { take(*fetch); });
      });
}

void Leaves::take(Fetch& fetch) {
  Entry& entry = *entries_.find(fetch.key)->second;
  const Duration now = env_.clock().monotonic();
  entry.fetching = entry.root_moved = false;
  entry.signed_at = now;
  entry.ends_at = now + fetch.lifetime - kDrift;
  constexpr int kEarliest = 60;  // percent of its life
  constexpr int kLatest = 90;
  entry.renew_at = now + fetch.lifetime / 100 * kEarliest +
                   env_.random().below(fetch.lifetime / 100 * (kLatest - kEarliest));
  entry.leaf = std::make_shared<const model::Leaf>(std::move(fetch.leaf));
  std::vector<Waiter> waiters = std::exchange(entry.askers, {});
  std::move(entry.parked.begin(), entry.parked.end(), std::back_inserter(waiters));
  entry.parked.clear();
  end(std::move(waiters), model::LeafAnswer{entry.leaf, false, {}});
  rest();
}

/// As long as there is a valid certificate it does; another one is tried for later.
void Leaves::fail(Entry& entry, const Status& status) {
  const Duration now = env_.clock().monotonic();
  entry.fetching = false;
  if (subject_ == Subject::kServer) {
    // The caller retries with the current server token, which a restore or a new Consul leader replaces.
    end(std::exchange(entry.parked, {}), status);
    return end(std::exchange(entry.askers, {}), status);
  }
  entry.renew_at = std::max(entry.renew_at, now + env_.random().below(kSpread) + kPause);
  arm(entry);
  const bool valid = entry.leaf && now < entry.ends_at;
  end(std::exchange(entry.askers, {}),
      valid ? Result<model::LeafAnswer>(model::LeafAnswer{entry.leaf, false, {}}) : status);
}

/// Only those who wait are of interest here; who comes anew looks for himself.
void Leaves::arm(Entry& entry) {
  if (entry.parked.empty()) return;
  Duration next = entry.fetching ? Duration::max() : entry.renew_at;
  for (const Waiter& waiter : entry.parked) next = std::min(next, waiter.until);
  if (!entry.timer) entry.timer = env_.make_timer();
  entry.timer->start(std::max(next - env_.clock().monotonic(), Duration::zero()),
                     [this, &entry] { on_timer(entry); });
}

void Leaves::on_timer(Entry& entry) {
  const Duration now = env_.clock().monotonic();
  const auto late = std::stable_partition(entry.parked.begin(), entry.parked.end(),
                                          [&](const Waiter& waiter) { return waiter.until > now; });
  std::vector<Waiter> over(std::make_move_iterator(late), std::make_move_iterator(entry.parked.end()));
  entry.parked.erase(late, entry.parked.end());
  if (!entry.parked.empty() && now >= entry.renew_at) look(entry, {});
  arm(entry);
  end(std::move(over), model::LeafAnswer{entry.leaf, false, {}});
  rest();
}

/// The roots are watched only for those who wait.
void Leaves::rest() {
  if (!roots_) return;
  const bool waited_for = std::any_of(entries_.begin(), entries_.end(),
                                      [](const auto& kept) { return !kept.second->parked.empty(); });
  if (!waited_for) roots_.reset();
}

void Leaves::on_answer(const model::Answer& answer) {
  const model::Authority* const authority = authority_in(answer);
  if (authority == nullptr) return;
  const Duration now = env_.clock().monotonic();
  for (const auto& [service, entry] : entries_) {
    if (entry->parked.empty() || !entry->leaf || is_signed_by(*entry->leaf, *authority->active_root()))
      continue;
    if (std::exchange(entry->root_moved, true)) continue;
    // Proxies reject a leaf of a former trust domain, so its replacement cannot wait.
    const bool usable = entry->leaf->uri.starts_with("spiffe://" + authority->trust_domain() + "/");
    const bool spread = usable && subject_ == Subject::kService;  // servers are few
    entry->renew_at =
        std::min(entry->renew_at, now + env_.random().below(spread ? Duration(kSpread) : kPause));
    arm(*entry);
  }
}

}  // namespace discovery::mesh
