// dns://[SERVER]/DOMAIN: services from SRV, A and AAAA records.

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <variant>

#include "lib/backends/dns_driver/dns_exchange.h"
#include "lib/backends/driver/instance_table.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"

namespace discovery::backends {
namespace {

constexpr std::uint16_t kDnsPort = 53;
constexpr std::uint32_t kMinRefreshSeconds = 1;
constexpr std::uint32_t kMaxRefreshSeconds = 3600;
/// So that a service which is about to appear does not wait for a zone's long negative TTL.
constexpr std::uint32_t kMaxAbsenceSeconds = 30;
constexpr base::Backoff kLookupBackoff{std::chrono::milliseconds(500), std::chrono::seconds(10), 0.5};

struct DnsSettings {
  std::vector<HostPort> servers;  ///< empty: those of resolv.conf
  std::string domain;
  std::vector<dns::Type> address_types;
  std::uint16_t port = 0;  ///< of instances without an SRV record
};

/// Sends questions to the configured servers, beginning with the one that answered last.
class NameServers {
 public:
  NameServers(env::Env& env, std::vector<HostPort> servers)
      : env_(env), configured_(std::move(servers)), dialer_(env) {}

  /// Replaces `exchange` with a new one. `done` is called from the loop, or at once if there is no server.
  void ask(dns::QuestionEntry question, std::unique_ptr<DnsExchange>& exchange, Callback<dns::Message> done) {
    Result<std::vector<HostPort>> servers = configured_.empty() ? system_servers() : configured_;
    if (!servers.ok()) return done(servers.status());
    const std::size_t first = preferred_ % servers->size();
    std::rotate(servers->begin(), servers->begin() + static_cast<std::ptrdiff_t>(first), servers->end());
    exchange = std::make_unique<DnsExchange>(
        env_, dialer_, *std::move(servers), std::move(question),
        [this, first, &exchange, done = std::move(done)](Result<dns::Message> response) mutable {
          if (response.ok()) preferred_ = first + exchange->server_index();
          exchange.reset();
          done(std::move(response));
        });
  }

 private:
  Result<std::vector<HostPort>> system_servers() const {
    const std::string path = "/etc/resolv.conf";
    const Result<std::string> text = env_.files().read(path, std::size_t{1} << 20);
    std::vector<HostPort> servers;
    for (std::string& address : read_name_servers(text.ok() ? *text : ""))
      servers.push_back({std::move(address), kDnsPort});
    if (!servers.empty()) return servers;
    return Status(Code::kUnavailable, path + " names no server; write one in the URL: dns://SERVER/DOMAIN");
  }

  env::Env& env_;
  const std::vector<HostPort> configured_;
  health::Dialer dialer_;
  std::size_t preferred_ = 0;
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

  DnsFollower(const Host& host, NameServers& servers, const DnsSettings& settings, Target target,
              Emit<Instances> emit)
      : env_(host.env),
        servers_(servers),
        settings_(settings),
        target_(std::move(target)),
        emit_(std::move(emit)),
        table_(host, {}, [this](const Result<Snapshot<Instances>>& snapshot) { number(snapshot); }),
        timer_(env_.make_timer()) {
    timer_->start({}, [this] { refresh(); });
  }

 private:
  struct HostAddresses {
    std::vector<std::string> addresses;
    Status problem;
  };

  void refresh() {
    ttl_ = kMaxRefreshSeconds;
    services_.clear();
    hosts_.clear();
    questions_.clear();
    ask_for_srv(0);
  }

  void ask_for_srv(std::size_t name) {
    if (name == target_.srv_names.size()) {
      services_.push_back({.weight = 1, .port = target_.port, .target = target_.host.lower()});
      has_srv_ = false;
      return find_addresses({});
    }
    const dns::QuestionEntry question{target_.srv_names[name], dns::Type::kSrv};
    servers_.ask(question, exchange_, [this, name, question](const Result<dns::Message>& response) {
      if (!response.ok()) return fail(response.status());
      const RecordSet set = answers_of(*response, question);
      ttl_ = std::min(ttl_, set.records.empty() ? kMaxAbsenceSeconds : set.ttl);
      if (set.records.empty()) return ask_for_srv(name + 1);
      has_srv_ = true;
      for (const dns::Record& record : set.records) {
        dns::Srv srv = std::get<dns::Srv>(record.data);
        srv.target = srv.target.lower();
        if (!srv.target.is_root())
          services_.push_back(std::move(srv));  // "." means that there is no such service
      }
      find_addresses(response->additional);
    });
  }

  void find_addresses(const std::vector<dns::Record>& additional) {
    for (const dns::Srv& srv : services_) hosts_[srv.target.wire()];
    for (const dns::Record& record : additional) {
      const auto host = hosts_.find(record.owner.lower().wire());
      const auto& types = settings_.address_types;
      if (host == hosts_.end() || std::find(types.begin(), types.end(), record.type) == types.end()) continue;
      host->second.addresses.push_back(std::get<dns::IpAddress>(record.data).to_text());
      ttl_ = std::min(ttl_, record.ttl);
    }
    for (const auto& [name, host] : hosts_) {
      if (!host.addresses.empty()) continue;
      for (const dns::Type type : settings_.address_types)
        questions_.push_back({dns::DomainName::from_wire(name), type});
    }
    absence_ttl_ = kMaxAbsenceSeconds;
    ask_for_next_address();
  }

  void ask_for_next_address() {
    if (questions_.empty()) return publish();
    servers_.ask(questions_.front(), exchange_, [this](const Result<dns::Message>& response) {
      HostAddresses& host = hosts_[questions_.front().name.wire()];
      if (response.ok()) {
        const RecordSet set = answers_of(*response, questions_.front());
        std::uint32_t& ttl = set.records.empty() ? absence_ttl_ : ttl_;
        ttl = std::min(ttl, set.ttl);
        for (const dns::Record& record : set.records)
          host.addresses.push_back(std::get<dns::IpAddress>(record.data).to_text());
      } else if (response.status().code() == Code::kFailedPrecondition ||
                 (!has_srv_ && !host.addresses.empty())) {
        host.problem = response.status();
        ttl_ = std::min(ttl_, kMaxAbsenceSeconds);
        absence_ttl_ = 0;
      } else {
        return fail(response.status());
      }
      questions_.pop_front();
      ask_for_next_address();
    });
  }

  void publish() {
    std::uint32_t best_priority = UINT32_MAX;
    Status problem;
    for (const dns::Srv& srv : services_) {
      const HostAddresses& host = hosts_[srv.target.wire()];
      if (!host.addresses.empty()) best_priority = std::min<std::uint32_t>(best_priority, srv.priority);
      if (host.addresses.empty()) ttl_ = std::min(ttl_, absence_ttl_);
      if (!host.problem.ok()) problem = host.problem;
    }
    if (best_priority == UINT32_MAX && !problem.ok()) return fail(problem);

    table_.begin_listing();
    for (const dns::Srv& srv : services_) add(srv, srv.priority == best_priority);
    failures_ = 0;
    timer_->start(std::chrono::seconds(std::max(ttl_, kMinRefreshSeconds)), [this] { refresh(); });
    table_.commit(0);
  }

  void add(const dns::Srv& srv, bool preferred) {
    const HostAddresses& host = hosts_[srv.target.wire()];
    std::string node = srv.target.to_text();
    node.pop_back();
    if (!host.problem.ok()) {
      table_.set(node, {}, host.problem);
    } else if (host.addresses.empty() && has_srv_) {
      table_.set(node, {},
                 invalid_argument("the SRV target " + node + " of " + target_.service + " has no address"));
    }
    if (!has_srv_ && srv.port == 0 && !host.addresses.empty()) {
      table_.set(node, {},
                 invalid_argument(
                     node + " has no SRV record; add port=NUMBER to the URL, or :NUMBER to the service"));
      return;
    }
    for (const std::string& address : host.addresses) {
      Instance instance{.node = node,
                        .id = HostPort{address, srv.port}.to_string(),
                        .name = target_.service,
                        .address = address,
                        .port = srv.port,
                        .weight = preferred ? std::max<std::uint32_t>(srv.weight, 1) : 0};
      if (!preferred) instance.meta["priority"] = std::to_string(srv.priority);
      const std::string record = node + " " + instance.id;
      table_.set(record, {std::make_shared<const Instance>(std::move(instance))});
    }
  }

  void fail(const Status& cause) {
    timer_->start(kLookupBackoff.jittered(failures_++, env_.random()), [this] { refresh(); });
    const bool too_large = cause.code() == Code::kResourceExhausted;
    table_.fail({too_large ? cause.code() : Code::kUnavailable, cause.message()});
  }

  /// DNS has no index, so this counts the changes.
  void number(Result<Snapshot<Instances>> snapshot) {
    if (snapshot.ok()) {
      if (snapshot->value != numbered_.lock()) ++index_;
      numbered_ = snapshot->value;
      snapshot->index = index_;
    }
    emit_(snapshot);
  }

  env::Env& env_;
  NameServers& servers_;
  const DnsSettings& settings_;
  const Target target_;
  const Emit<Instances> emit_;
  InstanceTable table_;
  std::weak_ptr<const Instances> numbered_;
  Index index_ = 0;
  std::uint64_t failures_ = 0;

  // The lookup under way.
  std::vector<dns::Srv> services_;
  bool has_srv_ = false;
  std::map<std::string, HostAddresses> hosts_;  // by name in wire form
  std::deque<dns::QuestionEntry> questions_;
  std::uint32_t ttl_ = 0;
  std::uint32_t absence_ttl_ = 0;
  std::unique_ptr<DnsExchange> exchange_;
  const std::unique_ptr<env::Timer> timer_;
};

class DnsDriver final : public Driver {
 public:
  DnsDriver(const Host& host, DnsSettings settings)
      : Driver("dns"), host_(host), settings_(std::move(settings)), servers_(host.env, settings_.servers) {}

  void ping(Callback<Unit> done) override {
    const std::uint64_t number = ++last_ping_;
    const dns::QuestionEntry question{dns::DomainName::parse(settings_.domain).value_or(dns::DomainName()),
                                      dns::Type::kSoa};
    servers_.ask(question, pings_[number],
                 [this, number, done = std::move(done)](const Result<dns::Message>& response) mutable {
                   pings_.erase(number);
                   response.ok() ? done(Unit{})
                                 : done(Status(Code::kUnavailable, response.status().message()));
                 });
  }

  Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading, Emit<Instances> emit) override {
    if (query.service.empty()) return unsupported("listing services");
    if (!query.tags.empty()) return unsupported("Lookup::tags");
    // "name:port" stands for address records with that port.
    const Result<HostPort> given = parse_host_port(query.service, settings_.port);
    const std::string suffix = settings_.domain.empty() ? "" : "." + settings_.domain;
    const auto host = dns::DomainName::parse(given.ok() ? given->host + suffix : "");
    if (!given.ok() || !host || host->is_root())
      return invalid_argument(base::go_quote(query.service) + " is not a valid DNS name");

    DnsFollower::Target target{given->host, {}, *host, given->port};
    if (query.service.find(':') == std::string::npos) {
      const auto standard = dns::DomainName::parse("_" + given->host + "._tcp" + suffix);  // RFC 2782
      if (standard && given->host.find('.') == std::string::npos) target.srv_names.push_back(*standard);
      target.srv_names.push_back(*host);
    }
    return FollowerPtr(
        std::make_unique<DnsFollower>(host_, servers_, settings_, std::move(target), std::move(emit)));
  }

 private:
  const Host& host_;
  const DnsSettings settings_;
  NameServers servers_;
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
  if (*family != Family::kIpv6) settings.address_types.push_back(dns::Type::kA);
  if (*family != Family::kIpv4) settings.address_types.push_back(dns::Type::kAaaa);
  if (const std::string port = url.parameter("port"); !port.empty()) {
    const Result<std::uint64_t> number = base::parse_go_uint(port);
    if (!number.ok() || *number > UINT16_MAX)
      return invalid_argument("the parameter port must be a number up to 65535");
    settings.port = static_cast<std::uint16_t>(*number);
  }
  return std::unique_ptr<Driver>(std::make_unique<DnsDriver>(host, std::move(settings)));
}

}  // namespace discovery::backends
