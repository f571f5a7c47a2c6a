#include "lib/agent/remote/registrations.h"

#include <charconv>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::remote {
namespace {

/// \name Bodies
/// @{
/// `id_name` is what the id is called there.
void describe_spec(LeanWriter& archive, const model::CheckSpec& given, std::string_view id_name) {
  model::CheckSpec spec = given;
  spec.h2ping_use_tls = false;  // its default is true, and it means something with h2ping only
  const std::vector<std::string> no_scripts;
  archive.field(id_name, spec.id);
  model::describe_check(archive, spec, no_scripts);
  if (!spec.h2ping.empty()) archive.always("H2PingUseTLS", given.h2ping_use_tls);
}

/// A check inside of a service's definition.
struct InnerCheckBody {
  const model::CheckSpec& spec;
};
void describe(LeanWriter& archive, const InnerCheckBody& body) {
  describe_spec(archive, body.spec, "CheckID");
}

struct OwnCheckBody {
  const model::CheckSpec& spec;
};
void describe(LeanWriter& archive, const OwnCheckBody& body) {
  describe_spec(archive, body.spec, "ID");
  archive.field("ServiceID", body.spec.service_id);
  archive.field("Token", body.spec.token);
}

struct DefinitionBody {
  const model::ServiceInstance& service;
  const std::vector<model::CheckSpec>& checks;
  const std::string& token;
  const std::optional<model::Weights>& weights;
  const model::SidecarSpec* sidecar = nullptr;
};
void describe(LeanWriter& archive, const DefinitionBody& body);

struct ConnectBody {
  bool native = false;
  const model::SidecarSpec* sidecar = nullptr;
};
void describe(LeanWriter& archive, const ConnectBody& body) {
  archive.field("Native", body.native);
  if (body.sidecar == nullptr) return;
  const model::SidecarSpec& sidecar = *body.sidecar;
  archive.field("SidecarService",
                DefinitionBody{sidecar.service, sidecar.checks, sidecar.token, sidecar.weights});
}

void describe(LeanWriter& archive, const DefinitionBody& body) {
  const model::ServiceInstance& service = body.service;
  archive.field("ID", service.id);
  archive.field("Name", service.name);
  archive.field("Kind", service.kind);
  archive.field("Tags", service.tags);
  archive.field("Address", service.address);
  archive.field("TaggedAddresses", service.tagged_addresses);
  archive.field("Meta", service.meta);
  archive.field("Port", service.port);
  archive.field("SocketPath", service.socket_path);
  archive.field("Weights", body.weights);
  archive.field("Token", body.token);
  archive.field("EnableTagOverride", service.enable_tag_override);
  archive.field("Proxy", service.proxy);
  if (service.connect.native || body.sidecar != nullptr) {
    archive.field("Connect", ConnectBody{service.connect.native, body.sidecar});
  }
  std::vector<InnerCheckBody> checks;
  for (const model::CheckSpec& check : body.checks) checks.push_back({check});
  archive.field("Checks", checks);
}

struct CheckUpdateBody {
  std::string_view status;
  std::string_view output;
};
void describe(LeanWriter& archive, const CheckUpdateBody& body) {
  archive.field("Status", body.status);
  archive.field("Output", body.output);
}
/// @}

/// \name Answers
/// @{
struct AgentServiceForm {
  model::ServiceInstance service;
  std::string hash;
};
template <class Archive>
void describe(Archive& archive, AgentServiceForm& form) {
  describe(archive, form.service);
  archive.field("ContentHash", form.hash);
}

struct ConfigForm {
  model::AgentSelf& self;
};
template <class Archive>
void describe(Archive& archive, ConfigForm& form) {
  archive.field("Datacenter", form.self.datacenter);
  archive.field("PrimaryDatacenter", form.self.primary_datacenter);
  archive.field("NodeName", form.self.node_name);
  archive.field("NodeID", form.self.node_id);
  archive.field("Server", form.self.server);
  archive.field("Version", form.self.version);
}

struct XdsForm {
  model::GrpcPorts& ports;
};
template <class Archive>
void describe(Archive& archive, XdsForm& form) {
  archive.field("Ports", form.ports);
}

struct SelfForm {
  model::AgentSelf self{};
};
template <class Archive>
void describe(Archive& archive, SelfForm& form) {
  ConfigForm config{form.self};
  archive.field("Config", config);
  archive.field("Coord", form.self.coordinate);
  archive.field("Member", form.self.member);
  archive.field("Meta", form.self.node_meta);
  archive.field("Stats", form.self.stats);
  XdsForm mesh{form.self.grpc};
  archive.field("xDS", mesh);
}

struct EvidenceForm {
  model::Evidence& evidence;
};
template <class Archive>
void describe(Archive& archive, EvidenceForm& form) {
  archive.field("Code", form.evidence.code);
  archive.duration("Latency", form.evidence.latency);
  archive.field("Consecutive", form.evidence.consecutive);
  archive.field("Output", form.evidence.output);
}

struct TransitionForm {
  model::CheckTransition transition{};
  std::string time;
};
template <class Archive>
void describe(Archive& archive, TransitionForm& form) {
  archive.field("Time", form.time);
  archive.field("From", form.transition.from);
  archive.field("To", form.transition.to);
  EvidenceForm evidence{form.transition.evidence};
  archive.field("Evidence", evidence);
  archive.field("Next", form.transition.next);
}

struct HistoryForm {
  model::CheckHistory history;
  std::vector<TransitionForm> transitions;
};
template <class Archive>
void describe(Archive& archive, HistoryForm& form) {
  archive.field("CheckID", form.history.check_id);
  archive.field("ServiceID", form.history.service_id);
  archive.field("Status", form.history.status);
  archive.field("ConsecutiveSuccesses", form.history.consecutive_successes);
  archive.field("ConsecutiveFailures", form.history.consecutive_failures);
  archive.field("Forgotten", form.history.forgotten);
  archive.field("Transitions", form.transitions);
  archive.field("Next", form.history.next);
}

struct AgentHealthForm {
  std::string status;
  std::optional<AgentServiceForm> service;
  std::vector<model::CheckPtr> checks;
};
template <class Archive>
void describe(Archive& archive, AgentHealthForm& form) {
  archive.field("AggregatedStatus", form.status);
  archive.field("Service", form.service);
  archive.field("Checks", form.checks);
}
/// @}

model::AgentService to_service(AgentServiceForm&& form) {
  return {std::make_shared<const model::ServiceInstance>(std::move(form.service)), std::move(form.hash)};
}

std::optional<model::ServiceHealth> to_health(AgentHealthForm&& form) {
  if (!form.service) return std::nullopt;
  std::erase(form.checks, nullptr);
  return model::ServiceHealth{to_service(*std::move(form.service)).service, std::move(form.checks),
                              std::move(form.status)};
}

/// The number that a part of a text is; none for anything else.
std::optional<int> number_in(std::string_view text, std::size_t at, std::size_t size) {
  if (at + size > text.size()) return std::nullopt;
  int number = 0;
  const char* const end = text.data() + at + size;
  const auto [stop, error] = std::from_chars(text.data() + at, end, number);
  if (error != std::errc() || stop != end || number < 0) return std::nullopt;
  return number;
}

/// "2006-01-02T15:04:05.000Z"; the epoch for anything else.
std::chrono::system_clock::time_point read_moment(std::string_view text) {
  using std::chrono::day, std::chrono::hours, std::chrono::milliseconds, std::chrono::minutes;
  using std::chrono::month, std::chrono::seconds, std::chrono::sys_days, std::chrono::year;
  const auto y = number_in(text, 0, 4), mo = number_in(text, 5, 2), d = number_in(text, 8, 2);
  const auto h = number_in(text, 11, 2), mi = number_in(text, 14, 2), s = number_in(text, 17, 2);
  const auto ms = number_in(text, 20, 3);
  if (!y || !mo || !d || !h || !mi || !s) return {};
  const std::chrono::year_month_day date(year(*y), month(static_cast<unsigned>(*mo)),
                                         day(static_cast<unsigned>(*d)));
  if (!date.ok()) return {};
  return sys_days(date) + hours(*h) + minutes(*mi) + seconds(*s) + milliseconds(ms.value_or(0));
}

}  // namespace

std::string service_body(const model::ServiceSpec& spec) {
  const model::SidecarSpec* sidecar = spec.sidecar ? &*spec.sidecar : nullptr;
  // What was not said is left to the agent.
  std::optional<model::Weights> weights;
  if (!(spec.service.weights == model::Weights())) weights = spec.service.weights;
  return to_lean_json(DefinitionBody{spec.service, spec.checks, spec.token, weights, sidecar});
}

std::string check_body(const model::CheckSpec& spec) { return to_lean_json(OwnCheckBody{spec}); }

std::string check_update_body(std::string_view status, std::string_view output) {
  return to_lean_json(CheckUpdateBody{status, output});
}

Result<std::vector<model::AgentService>> read_services(std::string_view body) {
  std::map<std::string, AgentServiceForm> forms;
  if (Status status = read(body, forms); !status.ok()) return status;
  std::vector<model::AgentService> services;
  services.reserve(forms.size());
  for (auto& [id, form] : forms) {
    if (form.service.id.empty()) form.service.id = id;
    services.push_back(to_service(std::move(form)));
  }
  return services;
}

Result<model::AgentService> read_service(std::string_view body, std::string_view hash) {
  AgentServiceForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  if (form.service.id.empty()) return makes_no_sense("the service lacks its id");
  if (form.hash.empty()) form.hash = hash;
  return to_service(std::move(form));
}

Result<std::vector<model::CheckPtr>> read_checks(std::string_view body) {
  std::map<std::string, model::CheckPtr> forms;
  if (Status status = read(body, forms); !status.ok()) return status;
  std::vector<model::CheckPtr> checks;
  for (auto& [id, check] : forms) {
    if (!check || check->check_id.empty()) return makes_no_sense("a check lacks its id");
    checks.push_back(std::move(check));
  }
  return checks;
}

Result<model::AgentSelf> read_self(std::string_view body) {
  SelfForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  if (form.self.node_name.empty()) return makes_no_sense("the agent lacks its name");
  return std::move(form.self);
}

Result<std::vector<model::Member>> read_members(std::string_view body) {
  std::vector<model::Member> members;
  if (Status status = read(body, members); !status.ok()) return status;
  return members;
}

Result<model::CheckHistory> read_history(std::string_view body) {
  HistoryForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  for (TransitionForm& transition : form.transitions) {
    transition.transition.time = read_moment(transition.time);
    form.history.transitions.push_back(std::move(transition.transition));
  }
  return std::move(form.history);
}

Result<std::vector<model::ServiceHealth>> read_health(std::string_view body) {
  AgentHealthForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  std::vector<model::ServiceHealth> found;
  if (auto health = to_health(std::move(form))) found.push_back(*std::move(health));
  return found;
}

Result<std::vector<model::ServiceHealth>> read_health_list(std::string_view body) {
  std::vector<AgentHealthForm> forms;
  if (Status status = read(body, forms); !status.ok()) return status;
  std::vector<model::ServiceHealth> found;
  for (AgentHealthForm& form : forms) {
    if (auto health = to_health(std::move(form))) found.push_back(*std::move(health));
  }
  return found;
}

// --- registrations -----------------------------------------------------------------------------------------

namespace {

Request put(std::string target, std::string body = {}) {
  Request request;
  request.message.method = "PUT";
  request.message.target = std::move(target);
  request.message.body = std::move(body);
  return request;
}

template <class Item, class Id>
Result<std::set<std::string>> ids_of(const Result<std::vector<Item>>& items, Id id) {
  if (!items.ok()) return items.status();
  std::set<std::string> ids;
  for (const Item& item : *items) ids.emplace(id(item));
  return ids;
}

}  // namespace

Request register_request(const model::ServiceSpec& spec) {
  std::string target = "/v1/agent/service/register";
  if (spec.replace_existing_checks) target += "?replace-existing-checks=true";
  return put(std::move(target), service_body(spec));
}

Request register_request(const model::CheckSpec& spec) {
  return put("/v1/agent/check/register", check_body(spec));
}

Request deregister_request(bool is_service, const std::string& id) {
  return put((is_service ? "/v1/agent/service/deregister/" : "/v1/agent/check/deregister/") +
             base::percent_encode(id));
}

Request report_request(const std::string& check, std::string_view status, std::string_view output) {
  return put("/v1/agent/check/update/" + base::percent_encode(check), check_update_body(status, output));
}

std::vector<std::string> check_ids(const model::ServiceSpec& spec) {
  const std::string service = spec.service.id.empty() ? spec.service.name.str() : spec.service.id.str();
  std::vector<std::string> ids;
  for (const model::CheckSpec& check : spec.checks) {
    std::string id = check.id;
    if (id.empty()) {
      id = "service:" + service;
      if (spec.checks.size() > 1) id += ":" + std::to_string(ids.size() + 1);
    }
    ids.push_back(std::move(id));
  }
  return ids;
}

/// One comparison. It is over when nothing that it has begun holds it any more.
struct Registrations::Round {
  explicit Round(Registrations& registrations)
      : owner(registrations), life(registrations.lifetime_.token()) {}
  ~Round() {
    if (!life.expired()) owner.finish(*this);
  }
  Round(const Round&) = delete;
  Round& operator=(const Round&) = delete;

  Registrations& owner;
  const base::Lifetime::Token life;
  bool failed = false;
};

Registrations::Registrations(Link& link) : link_(link), timer_(link.env().make_timer()) {}

Registrations::~Registrations() {
  lifetime_.end();
  if (observing_) link_.forget(*this);
  for (auto& done : std::exchange(waiting_, {})) done();
}

void Registrations::look_after() {
  if (nothing_to_do() == !observing_) return;
  observing_ = !observing_;
  if (observing_) {
    link_.observe(*this);
  } else {
    link_.forget(*this);
    timer_->cancel();
  }
}

void Registrations::keep(const model::ServiceSpec& spec, const Caller& caller) {
  const std::string id = spec.service.id.empty() ? spec.service.name.str() : spec.service.id.str();
  if (const auto former = services_.find(id); former != services_.end()) {
    for (const std::string& check : check_ids(former->second.spec)) owners_.erase(check);
  }
  for (const std::string& check : check_ids(spec)) {
    owners_[check] = id;
    reports_.erase(check);  // it begins anew
  }
  removed_services_.erase(id);
  services_.insert_or_assign(id, Service{spec, caller});
  look_after();
}

void Registrations::keep(const model::CheckSpec& spec, const Caller& caller) {
  const std::string id = spec.id.empty() ? spec.name : spec.id;
  owners_[id] = spec.service_id;
  reports_.erase(id);
  removed_checks_.erase(id);
  checks_.insert_or_assign(id, Check{spec, caller});
  look_after();
}

void Registrations::keep_report(const std::string& check, const std::string& status,
                                const std::string& output) {
  if (knows_check(check)) reports_.insert_or_assign(check, Report{status, output});
}

void Registrations::forget_service(const std::string& id) {
  services_.erase(id);
  std::erase_if(checks_, [&](const auto& entry) { return entry.second.spec.service_id == id; });
  std::erase_if(owners_, [&](const auto& entry) {
    if (entry.second != id) return false;
    reports_.erase(entry.first);
    return true;
  });
  look_after();
}

void Registrations::forget_check(const std::string& id) {
  checks_.erase(id);
  if (const auto owner = owners_.find(id); owner != owners_.end()) {
    // One that its service has brought must not come back with that.
    const auto service = services_.find(owner->second);
    if (service != services_.end())
      std::erase_if(service->second.spec.checks, [&](const auto& check) { return check.id == id; });
    owners_.erase(owner);
  }
  reports_.erase(id);
  look_after();
}

void Registrations::owe_removal_of_service(const std::string& id, const Caller& caller) {
  removed_services_.insert_or_assign(id, caller);
  look_after();
}

void Registrations::owe_removal_of_check(const std::string& id, const Caller& caller) {
  removed_checks_.insert_or_assign(id, caller);
  look_after();
}

void Registrations::on_up() { verify_soon(Duration::zero()); }

void Registrations::verify_soon(Duration delay) {
  timer_->start(delay, [this] { verify([] {}); });
}

void Registrations::verify(UniqueFunction<void()> done) {
  waiting_.push_back(std::move(done));
  if (!round_.expired()) return;
  const auto round = std::make_shared<Round>(*this);
  round_ = round;
  // Whoever may register something may see it.
  const Caller caller = !services_.empty() ? services_.begin()->second.caller
                        : !checks_.empty() ? checks_.begin()->second.caller
                                           : Caller();
  Request request;
  request.message.target = "/v1/agent/services";
  link_.call(std::move(request), {.token = caller}, [round, caller](Ending listed) {
    if (round->life.expired()) return;
    const auto services = listed.response.ok() && listed.response->status == 200
                              ? ids_of(read_services(listed.response->body),
                                       [](const auto& item) { return item.service->id.str(); })
                              : Result<std::set<std::string>>(Status(Code::kUnavailable, "no list"));
    if (!services.ok()) {
      round->failed = true;
      return;
    }
    Request more;
    more.message.target = "/v1/agent/checks";
    round->owner.link_.call(
        std::move(more), {.token = caller}, [round, services = *services](Ending listed_checks) {
          if (round->life.expired()) return;
          const auto checks = listed_checks.response.ok() && listed_checks.response->status == 200
                                  ? ids_of(read_checks(listed_checks.response->body),
                                           [](const auto& item) { return item->check_id.str(); })
                                  : Result<std::set<std::string>>(Status(Code::kUnavailable, "no list"));
          if (checks.ok()) return round->owner.compare(round, services, *checks);
          round->failed = true;
        });
  });
}

void Registrations::compare(const std::shared_ptr<Round>& round, std::set<std::string> services,
                            std::set<std::string> checks) {
  std::size_t forgotten = 0;
  for (const auto& [id, service] : services_) {
    if (services.contains(id)) continue;
    ++forgotten;
    put_service(round, id);
  }
  for (const auto& [id, check] : checks_) {
    const std::string& owner = check.spec.service_id;
    // One of a service that is put goes after it.
    if (checks.contains(id) || (services_.contains(owner) && !services.contains(owner))) continue;
    ++forgotten;
    put_check(round, id);
  }
  for (const auto& [id, caller] : removed_services_) {
    if (services.contains(id)) remove(round, true, id, caller);
  }
  for (const auto& [id, caller] : removed_checks_) {
    if (checks.contains(id)) remove(round, false, id, caller);
  }
  std::erase_if(removed_services_, [&](const auto& entry) { return !services.contains(entry.first); });
  std::erase_if(removed_checks_, [&](const auto& entry) { return !checks.contains(entry.first); });
  if (forgotten > 0) {
    link_.env().log().write(
        Level::kInfo, "remote",
        "the agent has forgotten " + std::to_string(forgotten) + " registrations, which it is given again");
  }
}

void Registrations::send(const std::shared_ptr<Round>& round, Request request, const Caller& caller,
                         UniqueFunction<void(bool done)> then) {
  link_.call(std::move(request), {.token = caller},
             [round, then = std::move(then)](const Ending& ending) mutable {
               const bool done = ending.response.ok() && ending.response->status == 200;
               if (!done) round->failed = true;
               if (!round->life.expired()) then(done);
             });
}

void Registrations::put_service(const std::shared_ptr<Round>& round, const std::string& id) {
  const Service& service = services_.at(id);
  send(round, register_request(service.spec), service.caller,
       [this, round, id, caller = service.caller](bool done) {
         if (!done) return;
         const auto found = services_.find(id);
         if (found == services_.end()) return remove(round, true, id, caller);  // deregistered meanwhile
         put_reports(round, check_ids(found->second.spec), caller);
         for (const auto& [check, kept] : checks_) {
           if (kept.spec.service_id == id) put_check(round, check);
         }
       });
}

void Registrations::put_check(const std::shared_ptr<Round>& round, const std::string& id) {
  const Check& check = checks_.at(id);
  send(round, register_request(check.spec), check.caller,
       [this, round, id, caller = check.caller](bool done) {
         if (!done) return;
         if (!checks_.contains(id)) return remove(round, false, id, caller);
         put_reports(round, {id}, caller);
       });
}

void Registrations::put_reports(const std::shared_ptr<Round>& round, const std::vector<std::string>& checks,
                                const Caller& caller) {
  for (const std::string& check : checks) {
    const auto report = reports_.find(check);
    if (report == reports_.end()) continue;
    send(round, report_request(check, report->second.status, report->second.output), caller, [](bool) {});
  }
}

void Registrations::remove(const std::shared_ptr<Round>& round, bool is_service, const std::string& id,
                           const Caller& caller) {
  send(round, deregister_request(is_service, id), caller, [this, is_service, id](bool done) {
    if (done) (is_service ? removed_services_ : removed_checks_).erase(id);
    look_after();
  });
}

void Registrations::finish(Round& round) {
  const auto waiting = std::make_shared<std::vector<UniqueFunction<void()>>>(std::exchange(waiting_, {}));
  if (round.failed) {
    verify_soon(link_.retry_delay(failures_++));
  } else {
    failures_ = 0;
  }
  for (auto& done : *waiting) done();
}

}  // namespace discovery::remote
