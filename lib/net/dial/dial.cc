#include "lib/net/dial/dial.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "lib/foundation/env/dial_failure.h"
#include "lib/foundation/env/env.h"

namespace discovery::health {
namespace {

/// Whether there is nothing to look up; the path of a Unix socket is an address, too.
bool is_address(const std::string& host) {
  if (host.starts_with('/') || host.find(':') != std::string::npos) return true;
  return !host.empty() && host.find_first_not_of("0123456789.") == std::string::npos;
}

}  // namespace

/// Waits for the addresses of a name.
class Dialer::Finding final : public Attempt {
 public:
  Finding(Dialer& dialer, Duration timeout, Found found, Refused* refused)
      : timer_(dialer.env_.make_timer()), found_(std::move(found)), refused_(refused) {
    // A lookup takes as long as it takes; the wait for it is bounded.
    timer_->start(timeout, [this] { end({Status(Code::kDeadlineExceeded, "lookup: i/o timeout")}); });
  }

  Waiter callback() { return lifetime_.guard(std::bind_front(&Finding::end, this)); }

  void end(const Lookup& lookup) {
    if (!found_) return;
    timer_->cancel();
    deliver(lookup, std::move(found_), refused_);  // may destroy this
  }

 private:
  const std::unique_ptr<env::Timer> timer_;
  Found found_;
  Refused* const refused_;
  base::Lifetime lifetime_;
};

class Dialer::Dialing final : public Attempt {
 public:
  Dialing(Dialer& dialer, std::uint16_t port, Duration timeout, Done done, Preference preference)
      : env_(dialer.env_),
        port_(port),
        preference_(std::move(preference)),
        deadline_(now() + timeout),
        done_(std::move(done)) {}

  void start(Dialer& dialer, const std::string& host, Refused* refused) {
    finding_ = dialer.find(
        host, deadline_ - now(), [this](const Result<Addresses>& addresses) { connect_to(addresses); },
        refused);
  }

 private:
  Duration now() const { return env_.clock().monotonic(); }

  void connect_to(const Result<Addresses>& addresses) {
    if (!addresses.ok()) {
      const bool late = addresses.status().code() == Code::kDeadlineExceeded;
      return end(Status(late ? Code::kDeadlineExceeded : Code::kUnavailable,
                        "dial tcp: " + std::string(addresses.status().message())));
    }
    addresses_ = *addresses;
    if (const auto named = std::ranges::find(addresses_, preference_.address); named != addresses_.end())
      std::ranges::rotate(addresses_, preference_.is_avoided ? std::next(named) : named);
    next_address();
  }

  void next_address() {
    if (tried_ == addresses_.size()) return end(last_);
    ++tried_;
    // What is left is shared among the addresses that are left.
    const auto left = static_cast<std::int64_t>(addresses_.size() - tried_ + 1);
    const Duration timeout = std::max(deadline_ - now(), Duration(1)) / left;
    env_.connect(present(), timeout, lifetime_.guard(std::bind_front(&Dialing::on_connected, this)));
  }

  env::Endpoint present() const { return {addresses_[tried_ - 1], port_}; }

  void on_connected(Result<std::unique_ptr<env::Stream>> result) {
    if (result.ok()) return end(std::move(result));
    if (last_.ok()) last_ = env::dial_failure(present(), result.status());  // the first one tells the most
    next_address();
  }

  void end(Result<std::unique_ptr<env::Stream>> result) {
    auto done = std::move(done_);
    done(std::move(result));  // may destroy this
  }

  env::Env& env_;
  const std::uint16_t port_;
  const Preference preference_;
  const Duration deadline_;
  Done done_;
  std::unique_ptr<Attempt> finding_;
  Addresses addresses_;
  std::size_t tried_ = 0;
  Status last_;
  base::Lifetime lifetime_;
};

std::unique_ptr<Dialer::Attempt> Dialer::dial(const std::string& host, std::uint16_t port, Duration timeout,
                                              Done done, Refused* refused, Preference preference) {
  auto dialing = std::make_unique<Dialing>(*this, port, timeout, std::move(done), std::move(preference));
  dialing->start(*this, host, refused);
  return dialing;
}

std::unique_ptr<Dialer::Attempt> Dialer::find(const std::string& host, Duration timeout, Found found,
                                              Refused* refused) {
  if (is_address(host)) {
    const Lookup lookup = keep_allowed(host, Addresses{host});
    if (lookup.addresses.ok()) {
      found(lookup.addresses);
      return nullptr;
    }
    // Callers expect no failure inside this call.
    auto refusing = std::make_unique<Finding>(*this, timeout, std::move(found), refused);
    env_.post([refuse = refusing->callback(), lookup]() mutable { refuse(lookup); });
    return refusing;
  }
  const Duration now = env_.clock().monotonic();
  if (names_.size() >= kMaxNames) {
    std::erase_if(names_, [&](const auto& entry) {
      return entry.second.until != Duration::zero() && entry.second.until <= now;
    });
  }
  const auto [entry, added] = names_.try_emplace(host);
  Name& name = entry->second;
  if (!added && name.until > now && name.latest.addresses.ok()) {
    deliver(name.latest, std::move(found), refused);
    return nullptr;
  }
  auto finding = std::make_unique<Finding>(*this, timeout, std::move(found), refused);
  const bool under_way = !added && name.until == Duration::zero();
  name.until = Duration::zero();
  name.waiting.push_back(finding->callback());
  if (!under_way) look_up(host);
  return finding;
}

void Dialer::deliver(const Lookup& lookup, Found found, Refused* refused) {
  if (refused != nullptr) *refused = std::max(*refused, lookup.refused);
  found(lookup.addresses);
}

Dialer::Lookup Dialer::keep_allowed(const std::string& host, Result<Addresses> addresses) const {
  if (!allowed_ || !addresses.ok()) return {std::move(addresses)};
  const std::size_t dropped = std::erase_if(*addresses, [this](const std::string& address) {
    return std::ranges::none_of(*allowed_,
                                [&](const base::Cidr& network) { return network.contains(address); });
  });
  if (addresses->empty())
    return {Status(Code::kPermissionDenied, host + " is not in the allowed networks"), Refused::kAll};
  return {std::move(addresses), dropped > 0 ? Refused::kSome : Refused::kNone};
}

void Dialer::look_up(const std::string& host) {
  env_.resolve(host, lifetime_.guard([this, host](Result<Addresses> addresses) {
    if (addresses.ok() && addresses->empty()) {
      addresses = Status(Code::kNotFound, "lookup " + host + ": no such host");
    }
    const Lookup lookup = keep_allowed(host, std::move(addresses));
    Name& name = names_[host];
    auto waiting = std::exchange(name.waiting, {});
    name.until = env_.clock().monotonic() + kNameLifetime;
    name.latest = lookup;
    for (Waiter& waiter : waiting) waiter(lookup);
  }));
}

}  // namespace discovery::health
