// dns://[SERVER]/DOMAIN: services from SRV, A and AAAA records.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/dns_driver/dns_exchange.h"
#include "lib/sdk/backends/driver/instance_table.h"

namespace discovery::backends {
namespace {

constexpr std::uint16_t kDnsPort = 53;
constexpr std::uint32_t kMinRefreshSeconds = 1;
constexpr std::uint32_t kMaxRefreshSeconds = 3600;
/// So that a service which is about to appear does not wait for a zone's long negative TTL.
constexpr std::uint32_t kMaxAbsenceSeconds = 30;
/// Of one lookup. Each has a socket. The second limit applies once lost queries have used up the first.
constexpr std::size_t kParallelQueries = 32, kMaxParallelQueries = 128;
/// A lookup goes on without queries that are this much later than the others.
constexpr Duration kPatience = std::chrono::seconds(2);
constexpr std::size_t kMaxSrvNames = 4096;

struct DnsSettings {
  std::vector<HostPort> servers;  ///< empty: those of resolv.conf
  std::string domain;
  Family family = Family::kBoth;
  std::uint16_t port = 0;  ///< of instances without an SRV record
};

/// The queries of one lookup, which run in parallel.
class QuerySet {
 public:
  using Answer = Result<DnsExchange::Answer>;

  /// Calls `on_progress` from the loop when all queries have ended, or when the remaining ones are overdue.
  QuerySet(NameServers& servers, std::function<void(bool overdue)> on_progress)
      : servers_(servers), on_progress_(std::move(on_progress)), timer_(servers.env.make_timer()) {}

  /// Starts the query unless it is known. Null until it has ended.
  const Answer* get(const dns::DomainName& name, dns::Type type) {
    const auto [entry, is_new] = queries_.try_emplace({name.wire(), type}, Query{{name, type}});
    if (is_new) {
      // Some servers drop all AAAA queries, which must not hold up the others.
      waiting_.emplace(type == dns::Type::kAaaa, &entry->second);
      advance();
    }
    return entry->second.answer ? &*entry->second.answer : nullptr;
  }
  std::size_t size() const noexcept { return queries_.size(); }

 private:
  struct Query {
    dns::QuestionEntry question;
    std::unique_ptr<DnsExchange> exchange{};
    std::optional<Answer> answer{};
  };

  Duration now() const { return servers_.env.clock().monotonic(); }

  void advance() {
    for (; running_ < limit_ && !waiting_.empty(); ++running_) {
      Query& query = *waiting_.begin()->second;
      waiting_.erase(waiting_.begin());
      query.exchange = std::make_unique<DnsExchange>(servers_, query.question,
                                                     [this, &query, begun = now()](Answer answer) {
                                                       if (answer.ok()) latency_ = now() - begun;
                                                       query.answer = std::move(answer);
                                                       query.exchange.reset();
                                                       --running_;
                                                       advance();
                                                     });
    }
    timer_->start(running_ == 0 ? Duration() : kPatience + latency_, [this] {
      if (waiting_.empty() || limit_ == kMaxParallelQueries) return on_progress_(running_ > 0);
      limit_ = kMaxParallelQueries;
      advance();
    });
  }

  NameServers& servers_;
  const std::function<void(bool)> on_progress_;
  std::map<std::pair<std::string, dns::Type>, Query> queries_;
  std::multimap<bool, Query*> waiting_;
  std::size_t limit_ = kParallelQueries;
  std::size_t running_ = 0;
  Duration latency_{};  // of the latest response
  const std::unique_ptr<env::Timer> timer_;
};

/// What the lookups of one agent share.
struct DnsContext {
  const DnsSettings settings;
  NameServers servers;
  std::set<std::string> srv_names{};  ///< those whose last answer had SRV records, in wire form
  Index changes = 0;
};

/// Looks a service up again whenever its records expire.
class DnsFollower final : public Follower {
 public:
  struct Target {
    std::string service;
    std::vector<dns::DomainName> srv_names;  ///< in order of preference
    dns::DomainName host;
    std::uint16_t port = 0;
  };

  DnsFollower(const Host& host, DnsContext& context, Target target, Emit<Instances> emit)
      : env_(host.env),
        context_(context),
        target_(std::move(target)),
        emit_(std::move(emit)),
        table_(host, {}, [this](const Result<Snapshot<Instances>>& snapshot) { number(snapshot); }),
        timer_(env_.make_timer()) {
    timer_->start({}, [this] { refresh(); });
  }

 private:
  struct HostAddresses {
    std::map<dns::Type, std::vector<std::string>> by_type;
    std::vector<std::string> addresses;
    Status problem;
  };
  using Hosts = std::map<std::string, HostAddresses>;  // by name in wire form

  /// What the responses so far amount to.
  struct Findings {
    std::vector<dns::Srv> services;
    Hosts hosts;
    std::uint32_t ttl = kMaxRefreshSeconds;
    Status problem;  // of the first query that has failed
    bool has_srv = false;
    bool has_fresh_address = false;
    bool awaits_srv = false;
    bool awaits_addresses = false;
  };

  void refresh() {
    context_.servers.configure();
    queries_.emplace(context_.servers, [this](bool overdue) { evaluate(overdue); });
    evaluate(false);
  }

  /// Runs the lookup from its start with the responses so far, which starts the queries that it needs next.
  void evaluate(bool overdue) {
    const std::size_t asked = queries_->size();
    Findings found;
    if (find_services(found, overdue)) {
      for (auto& [name, host] : found.hosts) find_addresses(found, name, host);
    }
    if (found.awaits_srv || queries_->size() != asked) return;
    if (found.has_fresh_address) return publish(found);
    if (!found.awaits_addresses) found.problem.ok() ? publish(found) : fail(found.problem);
  }

  /// Returns whether there are hosts to look up. A failed query is passed over unless its name is known to
  /// have SRV records.
  bool find_services(Findings& found, bool overdue) {
    std::set<std::string>& known = context_.srv_names;
    for (const dns::DomainName& name : target_.srv_names) {
      const QuerySet::Answer* const answer = queries_->get(name, dns::Type::kSrv);
      if (answer != nullptr && answer->ok() && !(*answer)->set.records.empty()) {
        if (known.size() >= kMaxSrvNames) known.erase(known.begin());
        known.insert(name.wire());
        take_services(found, **answer);
        return true;
      }
      found.ttl = std::min(found.ttl, kMaxAbsenceSeconds);
      if (answer != nullptr && answer->ok()) known.erase(name.wire());
      if (answer != nullptr && found.problem.ok()) found.problem = answer->status();
      found.awaits_srv = found.awaits_srv || answer == nullptr;
      if (known.contains(name.wire()) || (found.awaits_srv && !overdue) ||
          found.problem.code() == Code::kResourceExhausted)
        return false;
    }
    if (target_.port == 0 && !found.problem.ok()) return false;
    found.services.push_back({.weight = 1, .port = target_.port, .target = target_.host.lower()});
    found.hosts[target_.host.lower().wire()];
    return true;
  }

  void take_services(Findings& found, const DnsExchange::Answer& answer) const {
    found.has_srv = true;
    found.ttl = std::min(found.ttl, answer.set.ttl);
    for (const dns::Record& record : answer.set.records) {
      dns::Srv srv = std::get<dns::Srv>(record.data);
      srv.target = srv.target.lower();
      if (srv.target.is_root()) continue;  // "." means that there is no such service
      found.hosts[srv.target.wire()];
      found.services.push_back(std::move(srv));
    }
    for (const dns::Record& record : answer.additional) {
      const auto host = found.hosts.find(record.owner.lower().wire());
      if (host == found.hosts.end() || !wants(record.type)) continue;
      host->second.by_type[record.type].push_back(std::get<dns::IpAddress>(record.data).to_text());
      found.ttl = std::min(found.ttl, record.ttl);
      found.has_fresh_address = true;
    }
  }

  bool wants(dns::Type type) const {
    const Family family = context_.settings.family;
    if (type == dns::Type::kA) return family != Family::kIpv6;
    return type == dns::Type::kAaaa &&
           (family == Family::kIpv6 || (family == Family::kBoth && !context_.servers.config.no_aaaa));
  }

  void find_addresses(Findings& found, const std::string& name, HostAddresses& host) {
    const bool is_given = !host.by_type.empty();
    std::uint32_t absence_ttl = kMaxAbsenceSeconds;
    for (const dns::Type type : {dns::Type::kA, dns::Type::kAaaa}) {
      if (is_given || !wants(type)) continue;
      const dns::DomainName domain = dns::DomainName::from_wire(name);
      const QuerySet::Answer* const answer = queries_->get(domain, type);
      if (answer != nullptr && answer->ok()) {
        const RecordSet& set = (*answer)->set;
        std::uint32_t& ttl = set.records.empty() ? absence_ttl : found.ttl;
        ttl = std::min(ttl, set.ttl);
        for (const dns::Record& record : set.records)
          host.by_type[type].push_back(std::get<dns::IpAddress>(record.data).to_text());
        found.has_fresh_address = found.has_fresh_address || !set.records.empty();
        continue;
      }
      // A failure is not an absence.
      if (const auto earlier = published_.find(name); earlier != published_.end())
        host.by_type[type] = earlier->second.by_type[type];
      host.problem = answer != nullptr
                         ? answer->status()
                         : Status(Code::kUnavailable, "no response yet for " + domain.to_text());
      if (found.problem.ok()) found.problem = host.problem;
      found.awaits_addresses = found.awaits_addresses || answer == nullptr;
      found.ttl = std::min(found.ttl, kMaxAbsenceSeconds);
      absence_ttl = 0;
    }
    for (const auto& [type, addresses] : host.by_type)
      host.addresses.insert(host.addresses.end(), addresses.begin(), addresses.end());
    if (host.addresses.empty()) found.ttl = std::min(found.ttl, absence_ttl);
  }

  void publish(Findings& found) {
    for (auto& [name, host] : found.hosts) {
      // A target that keeps failing is reported once.
      const auto earlier = published_.find(name);
      if (earlier != published_.end() && earlier->second.problem.code() == host.problem.code())
        host.problem = earlier->second.problem;
    }
    published_ = std::move(found.hosts);
    std::uint32_t best_priority = UINT32_MAX;
    for (const dns::Srv& srv : found.services) {
      if (!published_[srv.target.wire()].addresses.empty())
        best_priority = std::min<std::uint32_t>(best_priority, srv.priority);
    }
    // The best record comes last, and replaces others for the same target and port.
    std::ranges::sort(found.services, std::greater(), &dns::Srv::priority);
    table_.begin_listing();
    for (const dns::Srv& srv : found.services) add(srv, found.has_srv, srv.priority == best_priority);
    retry_.note_success();
    if (!found.awaits_addresses) refresh_after(std::chrono::seconds(std::max(found.ttl, kMinRefreshSeconds)));
    table_.commit(0);
  }

  void refresh_after(Duration delay) {
    timer_->start(delay, [this] { refresh(); });
  }

  void add(const dns::Srv& srv, bool has_srv, bool preferred) {
    const HostAddresses& host = published_[srv.target.wire()];
    std::string node = srv.target.to_text();
    node.pop_back();
    if (!host.problem.ok()) {
      table_.set(node, {}, host.problem);
    } else if (host.addresses.empty() && has_srv) {
      table_.set(node, {},
                 invalid_argument("the SRV target " + node + " of " + target_.service + " has no address"));
    }
    if (!has_srv && srv.port == 0 && !host.addresses.empty()) {
      table_.set(node, {},
                 invalid_argument(
                     node + " has no SRV record; add port=NUMBER to the URL, or :NUMBER to the service"));
      return;
    }
    const std::uint32_t weight = std::max<std::uint32_t>(srv.weight, 1);
    for (const std::string& address : host.addresses) {
      Instance instance{.node = node,
                        .id = HostPort{address, srv.port}.to_string(),
                        .name = target_.service,
                        .address = address,
                        .port = srv.port,
                        .weight = preferred ? weight : 0};
      // The Resolver fails over by these.
      if (!preferred)
        instance.meta = {{"priority", std::to_string(srv.priority)},
                         {"standby_weight", std::to_string(weight)}};
      const std::string record = node + " " + instance.id;
      table_.set(record, {std::make_shared<const Instance>(std::move(instance))});
    }
  }

  void fail(const Status& cause) {
    refresh_after(retry_.next_delay(env_.random()));
    const bool too_large = cause.code() == Code::kResourceExhausted;
    table_.fail({too_large ? cause.code() : Code::kUnavailable, cause.message()});
  }

  /// DNS has no index, so this counts the changes of all followers. A later read thus has a higher index.
  void number(Result<Snapshot<Instances>> snapshot) {
    if (snapshot.ok()) {
      if (snapshot->value != numbered_.lock()) index_ = ++context_.changes;
      numbered_ = snapshot->value;
      snapshot->index = index_;
    }
    emit_(snapshot);
  }

  env::Env& env_;
  DnsContext& context_;
  const Target target_;
  const Emit<Instances> emit_;
  InstanceTable table_;
  std::weak_ptr<const Instances> numbered_;
  Index index_ = 0;
  base::RetryState retry_;
  Hosts published_;
  std::optional<QuerySet> queries_;
  const std::unique_ptr<env::Timer> timer_;
};

class DnsDriver final : public Driver {
 public:
  DnsDriver(const Host& host, const DnsSettings& settings)
      : Driver("dns"), host_(host), context_{settings, {host.env, settings.servers}} {}

  void ping(Callback<Unit> done) override {
    const std::uint64_t number = ++last_ping_;
    const dns::QuestionEntry question{
        dns::DomainName::parse(context_.settings.domain).value_or(dns::DomainName()), dns::Type::kSoa};
    context_.servers.configure();
    pings_[number] = std::make_unique<DnsExchange>(
        context_.servers, question,
        [this, number, done = std::move(done)](const QuerySet::Answer& response) mutable {
          pings_.erase(number);
          response.ok() ? done(Unit{}) : done(Status(Code::kUnavailable, response.status().message()));
        });
  }

  Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading, Emit<Instances> emit) override {
    if (query.service.empty()) return unsupported("listing services");
    if (!query.tags.empty()) return unsupported("Lookup::tags");
    // "name:port" stands for address records with that port.
    const Result<HostPort> given = parse_host_port(query.service, context_.settings.port);
    const std::string suffix = context_.settings.domain.empty() ? "" : "." + context_.settings.domain;
    const auto host = dns::DomainName::parse(given.ok() ? given->host + suffix : "");
    if (!given.ok() || !host || host->is_root())
      return invalid_argument(base::go_quote(query.service) + " is not a valid DNS name");

    DnsFollower::Target target{given->host, {}, *host, given->port};
    if (query.service.find(':') == std::string::npos) {
      const auto standard = dns::DomainName::parse("_" + given->host + "._tcp" + suffix);  // RFC 2782
      if (standard && given->host.find('.') == std::string::npos) target.srv_names.push_back(*standard);
      target.srv_names.push_back(*host);
    }
    return FollowerPtr(std::make_unique<DnsFollower>(host_, context_, std::move(target), std::move(emit)));
  }

 private:
  const Host& host_;
  DnsContext context_;
  std::map<std::uint64_t, std::unique_ptr<DnsExchange>> pings_;
  std::uint64_t last_ping_ = 0;
};

}  // namespace

Result<std::unique_ptr<Driver>> make_dns_driver(const Host& host, const BackendUrl& url) {
  if (Status status = url.allow_only({"family", "port"}); !status.ok()) return status;
  DnsSettings settings;
  for (const std::string& text : url.hosts) {
    Result<HostPort> server = parse_host_port(text, kDnsPort);
    if (!server.ok()) return server.status();
    settings.servers.push_back(*std::move(server));
  }
  settings.domain = url.path;
  if (settings.domain.ends_with('.')) settings.domain.pop_back();
  if (!settings.domain.empty() &&
      (!parse_host_port(settings.domain + ":0", 0).ok() || !dns::DomainName::parse(settings.domain)))
    return invalid_argument(base::go_quote(url.path) + " is not a domain; write dns://[SERVER]/DOMAIN");
  const Result<Family> family = family_of(url);
  if (!family.ok()) return family.status();
  settings.family = *family;
  if (const std::string port = url.parameter("port"); !port.empty()) {
    const Result<std::uint64_t> number = base::parse_go_uint(port);
    if (!number.ok() || *number > UINT16_MAX)
      return invalid_argument("the parameter port must be a number up to 65535");
    settings.port = static_cast<std::uint16_t>(*number);
  }
  return std::unique_ptr<Driver>(std::make_unique<DnsDriver>(host, settings));
}

}  // namespace discovery::backends
