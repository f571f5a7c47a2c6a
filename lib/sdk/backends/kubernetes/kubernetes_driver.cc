// kubernetes:///NAMESPACE

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/kubernetes/config_maps.h"
#include "lib/sdk/backends/kubernetes/endpoint_slices.h"
#include "lib/sdk/backends/kubernetes/external_name.h"
#include "lib/sdk/backends/kubernetes/lease_locks.h"

namespace discovery::backends::kubernetes {
namespace {

constexpr const char* kNamespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";

bool is_label_name(std::string_view name) { return cloud::is_dns_label(name) && is_object_name(name); }

/// Of all services if `service` is empty.
Collection slices_of(const std::string& name_space, const std::string& service) {
  return {"/apis/discovery.k8s.io/v1", name_space, "endpointslices",
          "labelSelector=" + base::percent_encode(kServiceLabel) + (service.empty() ? "" : "%3D" + service)};
}

class SliceFollower final : public Follower, private RecordObserver<Message> {
 public:
  SliceFollower(const Host& host, ApiClient& client, const ServiceQuery& query, SliceOptions options,
                ExternalNameCheck::Target target, Reading reading, Emit<Instances> emit)
      : client_(client),
        target_(std::move(target)),
        reading_(reading),
        options_(std::move(options)),
        is_one_service_(!query.service.empty()),
        table_(host, query, std::move(emit), merge_endpoints),
        informer_(client, slices_of(target_.name_space, target_.service), reading, *this) {}

  void when_following(UniqueFunction<void()> then) override { informer_.when_following(std::move(then)); }

 private:
  enum class Use : std::uint8_t { kUndecided, kNormal, kLastResort, kLacksPort };
  struct Slice {
    SliceInstances read;
    Use use = Use::kUndecided;  // as it is in the table
  };

  void on_listing() override {
    table_.begin_listing();
    slices_.clear();
    external_.reset();
  }
  void on_put(const Message& object) override {
    Slice& slice = slices_[std::string(meta_of(object).name)];
    slice = {read_slice(object, options_, slice.read.instances, slice.read.digests)};
  }
  void on_delete(std::string_view name) override {
    table_.erase(name);
    slices_.erase(std::string(name));
  }
  void on_error(const Status& cause) override {
    external_.reset();
    table_.fail(cause);
  }

  /// The port, and whether terminating pods serve, depend on all slices of the service.
  void on_commit(Index index) override {
    std::vector<const SliceInstances*> all;
    all.reserve(slices_.size());
    for (const auto& [name, slice] : slices_) all.push_back(&slice.read);
    const PortChoice before = port_;
    // A service that has had the wanted port does not fall back to another one.
    if (port_.rank != PortChoice::Rank::kWanted) port_ = choose_port(all);
    const bool has_ready = std::ranges::any_of(
        all, [&](const SliceInstances* slice) { return slice->ready > 0 && slice->ports.contains(port_); });
    for (auto& [name, slice] : slices_) {
      Use use = has_ready ? Use::kNormal : Use::kLastResort;
      if (is_one_service_ && !slice.read.instances.empty() && !slice.read.ports.contains(port_))
        use = Use::kLacksPort;
      if (std::exchange(slice.use, use) != use || port_ != before) show(name, slice.read, use);
    }
    index_ = index;
    if (!slices_.empty()) {
      external_.reset();
    } else if (is_one_service_ && !external_) {
      external_.emplace(client_, target_, reading_, [this] { publish(); });
    }
    publish();
  }

  void publish() {
    const std::optional<Status> verdict = external_ ? external_->verdict() : Status();
    if (verdict) shows_slices_ = verdict->ok();
    if (shows_slices_) return table_.commit(index_);
    if (verdict) table_.fail(*verdict);
  }

  void show(const std::string& name, SliceInstances& slice, Use use) {
    const auto chosen = slice.ports.find(port_);
    const bool moves = chosen != slice.ports.end() && chosen != slice.ports.begin();
    if (use == Use::kNormal && !moves) {
      slice.instances = table_.set(name, std::move(slice.instances), slice.problem);
    } else if (use == Use::kLacksPort) {
      const std::string& port = port_.rank == PortChoice::Rank::kWanted ? options_.port : port_.name;
      table_.set(name, {},
                 in_context("kubernetes: the EndpointSlice " + base::go_quote(name),
                            invalid_argument("it has no port " + base::go_quote(port))));
    } else {
      Instances shown = slice.instances;
      if (moves) {
        for (InstancePtr& each : shown) each = at_port(each, chosen->second);
      }
      for (std::size_t i = 0; use == Use::kLastResort && i < slice.still_serving.size(); ++i) {
        const std::size_t at = slice.still_serving[i];
        auto serving = std::make_shared<Instance>(*shown[at]);
        serving->health = Health::kWarning;
        serving->weight = 1;
        serving->is_protected = true;
        shown[at] = std::move(serving);
      }
      table_.set(name, std::move(shown), slice.problem);
    }
  }

  ApiClient& client_;
  const ExternalNameCheck::Target target_;
  const Reading reading_;
  const SliceOptions options_;
  const bool is_one_service_;
  PortChoice port_;
  InstanceTable table_;
  std::map<std::string, Slice> slices_;
  Index index_ = 0;
  bool shows_slices_ = false;                  // by the last verdict, which stands until the next
  std::optional<ExternalNameCheck> external_;  // while the service is known to have no slices
  Informer informer_;
};

class KubernetesDriver final : public Driver {
 public:
  KubernetesDriver(const Host& host, const BackendUrl& url, std::string name_space, Family family)
      : Driver("kubernetes"),
        host_(host),
        namespace_(std::move(name_space)),
        defaults_{.port = url.parameter("port"), .family = family},
        access_(host.env, url.parameter("kubeconfig")),
        client_(host, access_),
        locks_(client_, namespace_) {}

  void ping(Callback<Unit> done) override { client_.check_readiness(std::move(done)); }
  std::string location() const override { return " " + access_.server() + " " + namespace_; }
  WallTime last_contact() const override { return client_.last_contact(); }
  Status load_credentials(const AgentOptions&) override { return access_.load(); }

  /// A service is NAME[.NAMESPACE][:PORT].
  Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading reading,
                                     Emit<Instances> emit) override {
    if (!query.tags.empty()) return unsupported("Lookup::tags");
    ExternalNameCheck::Target target{
        namespace_, {}, [this](const Status& cause) { warn_of_unreadable_services(cause); }};
    SliceOptions options = defaults_;
    if (!query.service.empty()) {
      const std::string service = base::to_lower(query.service);
      const std::vector<std::string_view> parts = base::split(service, ':'),
                                          names = base::split(parts.front(), '.');
      if (parts.size() > 2 || names.size() > 2 || !is_label_name(names.front()) ||
          !is_label_name(names.back()) || parts.back().empty())
        return invalid_argument(base::go_quote(query.service) +
                                " is not a Kubernetes service: NAME[.NAMESPACE][:PORT]");
      target.service = names.front();
      if (names.size() == 2) target.name_space = names.back();
      if (parts.size() == 2) options = {std::string(parts.back()), true, options.family};
    }
    return FollowerPtr(std::make_unique<SliceFollower>(host_, client_, query, std::move(options),
                                                       std::move(target), reading, std::move(emit)));
  }

  Result<FollowerPtr> follow_keys(const KeyQuery& query, Reading reading,
                                  Emit<model::KvEntries> emit) override {
    return follow_config_maps(host_, client_, namespace_, query, reading, std::move(emit));
  }

  void open_session(const SessionOptions& options, const Call&, Callback<std::string> done) override {
    options.delete_keys ? done(unsupported("SessionSpec::delete_keys")) : done(locks_.open_session(options));
  }
  /// The server knows no sessions; each lock renews its Lease.
  void renew_session(const std::string&, const Call&, Callback<Unit> done) override { done(Unit{}); }
  void close_session(const std::string& id, Callback<Unit> done) override {
    locks_.close_session(id, std::move(done));
  }
  Result<std::unique_ptr<api::Claim>> claim(api::ClaimSpec spec, api::ClaimObserver& observer) override {
    return locks_.claim(std::move(spec), observer);
  }
  Result<FollowerPtr> follow_leader(const std::string& key, Emit<std::optional<Leader>> emit) override {
    return locks_.follow_leader(key, std::move(emit));
  }

 private:
  void warn_of_unreadable_services(const Status& cause) {
    if (std::exchange(has_warned_, true)) return;
    host_.env.log().write(Level::kWarn, name(),
                          "cannot tell an absent service from one of type ExternalName: " + cause.message());
  }

  const Host& host_;
  const std::string namespace_;
  const SliceOptions defaults_;
  bool has_warned_ = false;
  AccessSource access_;
  ApiClient client_;
  LeaseLocks locks_;
};

}  // namespace
}  // namespace discovery::backends::kubernetes

namespace discovery::backends {

Result<std::unique_ptr<Driver>> make_kubernetes_driver(const Host& host, const BackendUrl& url) {
  if (Status status = url.allow_only({"family", "kubeconfig", "port"}); !status.ok()) return status;
  if (!url.hosts.empty())
    return invalid_argument(
        "write kubernetes:///NAMESPACE, with three slashes; the server comes from the kubeconfig or the pod");
  std::string name_space = url.path;
  if (name_space.empty()) {
    const Result<std::string> own = host.env.files().read(kubernetes::kNamespaceFile, 1024);
    if (!own.ok())
      return invalid_argument("outside a pod, the namespace is required: kubernetes:///NAMESPACE");
    name_space = base::trim(*own);
  }
  if (!kubernetes::is_label_name(name_space))
    return invalid_argument(base::go_quote(name_space) + " is not a valid namespace");
  const Result<Family> family = family_of(url);
  if (!family.ok()) return family.status();
  // Otherwise a mistyped path would select the pod's own cluster.
  if (const std::string path = url.parameter("kubeconfig"); !path.empty()) {
    const auto file =
        host.env.files().read(cloud::Variables::of_process().expand_home(path), cloud::kMaxFileBytes);
    if (!file.ok()) return invalid_argument("kubeconfig: " + file.status().message());
  }
  auto driver = std::make_unique<kubernetes::KubernetesDriver>(host, url, std::move(name_space), *family);
  if (Status status = driver->load_credentials(host.options); !status.ok()) return status;
  return std::unique_ptr<Driver>(std::move(driver));
}

}  // namespace discovery::backends
