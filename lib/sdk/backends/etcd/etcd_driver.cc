// etcd://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...]/PREFIX

#include <sys/stat.h>

#include <memory>
#include <string>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/os/files.h"
#include "lib/sdk/api/option_checks.h"
#include "lib/sdk/backends/driver/instance_table.h"
#include "lib/sdk/backends/etcd/keys.h"
#include "lib/sdk/backends/etcd/locks.h"
#include "lib/sdk/backends/etcd/range_follower.h"
#include "lib/sdk/backends/etcd/registrations.h"
#include "lib/sdk/backends/etcd/service_records.h"

namespace discovery::backends::etcd {
namespace {

constexpr std::uint16_t kClientPort = 2379;

std::string with_slash(std::string path) {
  return path.empty() || path.ends_with('/') ? std::move(path) : path + "/";
}

bool takes_password_from_token(const BackendUrl& url) {
  return !url.user.empty() && url.password.empty() && url.parameter("password_file").empty();
}

TlsOptions tls_options_of(const BackendUrl& url, TlsOptions tls) {
  for (const auto& [name, option] : {std::pair("ca_file", &tls.ca_file),
                                     {"cert_file", &tls.cert_file},
                                     {"key_file", &tls.key_file},
                                     {"server_name", &tls.server_name}}) {
    if (std::string value = url.parameter(name); !value.empty()) *option = std::move(value);
  }
  return tls;
}

Result<bool> wants_tls(const BackendUrl& url, const AgentOptions& options) {
  const std::string given = url.parameter("tls");
  const TlsOptions tls = tls_options_of(url, options.tls);
  if (given.empty()) return api::names_certificates(tls) || tls.skip_verify || !tls.server_name.empty();
  const Result<bool> flag = base::parse_go_bool(given);
  if (!flag.ok()) return invalid_argument("the parameter tls must be true or false");
  for (const char* name : {"ca_file", "cert_file", "key_file", "server_name"}) {
    if (!*flag && url.parameters.contains(name))
      return invalid_argument(std::string(name) + " contradicts tls=false");
  }
  return *flag;
}

Result<std::string> read_password(env::Env& env, const BackendUrl& url, const AgentOptions& options) {
  std::string found = url.password;
  if (const std::string path = url.parameter("password_file"); !path.empty()) {
    if (url.user.empty() || !url.password.empty())
      return invalid_argument("password_file needs a user without a password: etcd://USER@HOST:PORT/PREFIX");
    const Result<std::string> password =
        base::decode_token_file(path, env.files().read(path, std::size_t{64} << 10));
    if (!password.ok()) return invalid_argument("password_file: " + password.status().message());
    found = *password;
  } else if (takes_password_from_token(url)) {
    const Result<std::string> token = api::read_token(options);
    if (!token.ok()) return token.status();
    found = *token;
  }
  if (!url.user.empty() && found.empty())
    return invalid_argument(
        "the user needs a password: in the URL, in password_file or in AgentOptions::token");
  return found;
}

/// Leaves `credentials` unchanged if it fails.
Status load_tls(const BackendUrl& url, const AgentOptions& options, Credentials& credentials) {
  const TlsOptions tls = tls_options_of(url, options.tls);
  const Result<tls::Context::Options> settings = api::to_context_options(tls);
  const auto context = settings.ok() ? tls::Context::create(*settings) : settings.status();
  if (!context.ok()) return in_context("TLS", context.status());
  credentials.tls = *context;
  credentials.server_name = tls.server_name;
  return {};
}

/// Changes with each edit of a credential file. Pipes are left out, because they can be read only once.
std::string credential_versions(const BackendUrl& url, const AgentOptions& options) {
  const TlsOptions tls = tls_options_of(url, options.tls);
  std::string versions;
  for (const std::string& path :
       {url.parameter("password_file"), options.token_file, tls.ca_file, tls.cert_file, tls.key_file}) {
    struct stat file {};
    if (path.empty() || ::stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
    const std::timespec changed = os::change_time(file);
    versions += std::to_string(file.st_ino) + ' ' + std::to_string(file.st_size) + ' ' +
                std::to_string(changed.tv_sec) + '.' + std::to_string(changed.tv_nsec) + '\n';
  }
  return versions;
}

class ServiceFollower final : public Follower, private RecordObserver<KeyValue> {
 public:
  ServiceFollower(const Host& host, Client& client, const std::string& root, const ServiceQuery& query,
                  Reading reading, Emit<Instances> emit)
      : root_size_(root.size()),
        service_(query.service),
        table_(host, query, std::move(emit)),
        range_(client, {service_span(root, query.service, query.passing_only), reading}, *this) {}

 private:
  void on_listing() override { table_.begin_listing(); }
  void on_put(const KeyValue& entry) override {
    const std::string_view record = entry.key.substr(root_size_);
    if (!service_.empty() && service_of_key(record) != service_) return;
    if (Result<Instance> instance = decode_record(record, entry.value); instance.ok()) {
      table_.set(record, {std::make_shared<const Instance>(*std::move(instance))});
    } else {
      table_.set(record, {}, in_context("etcd: the record " + base::go_quote(entry.key), instance.status()));
    }
  }
  void on_delete(std::string_view key) override { table_.erase(key.substr(root_size_)); }
  void on_commit(Index index) override { table_.commit(index); }
  void on_error(const Status& cause) override { table_.fail(cause); }

  const std::size_t root_size_;
  const std::string service_;
  InstanceTable table_;
  RangeFollower range_;
};

class EtcdDriver final : public Driver {
 public:
  EtcdDriver(const Host& host, BackendUrl url, std::vector<Cluster::Member> members, bool uses_tls)
      : Driver("etcd"),
        host_(host),
        url_(std::move(url)),
        uses_tls_(uses_tls),
        prefix_(with_slash(url_.path)),
        root_(url_.parameters.contains("services") ? with_slash(url_.parameter("services"))
                                                   : prefix_ + "_services/"),
        cluster_{std::move(members), {}, [this] { refresh_credentials(); }, prefix_.empty() ? "/" : prefix_},
        client_(host, cluster_, Client::StalledWrites::kAwait),
        lease_client_(host, cluster_, Client::StalledWrites::kFail),
        locks_(lease_client_) {}

  void ping(Callback<Unit> done) override {
    client_.confirm_quorum({.what = "checking the cluster", .work = Work::kRead}, std::move(done));
  }
  WallTime last_contact() const override { return client_.last_contact(); }
  bool uses_token() const override { return takes_password_from_token(url_); }
  bool uses_tls() const override { return uses_tls_; }
  Status load_credentials(const AgentOptions& options) override {
    std::string versions = credential_versions(url_, options);
    const Result<std::string> password = read_password(host_.env, url_, options);
    if (!password.ok()) return password.status();
    if (Status status = uses_tls_ ? load_tls(url_, options, cluster_.credentials) : Status(); !status.ok())
      return status;
    cluster_.credentials.user = url_.user;
    cluster_.credentials.password = *password;
    cluster_.loaded_versions = std::move(versions);
    load_failures_.note_success();
    return {};
  }

  Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading reading,
                                     Emit<Instances> emit) override {
    if (Status status = check_service_name(query.service); !status.ok()) return status;
    return FollowerPtr(
        std::make_unique<ServiceFollower>(host_, client_, root_, query, reading, std::move(emit)));
  }
  Registrar* registrar() override {
    if (!registrations_) registrations_.emplace(host_, lease_client_, root_);
    return &*registrations_;
  }

  Result<FollowerPtr> follow_keys(const KeyQuery& query, Reading reading,
                                  Emit<model::KvEntries> emit) override {
    return etcd::follow_keys(client_, prefix_, query, reading, std::move(emit));
  }
  void commit(std::vector<model::KvOperation> operations, const Call& call,
              Callback<model::Outcome> done) override {
    Result<CommitPlan> plan = plan_commit(prefix_, operations);
    if (!plan.ok()) return done(unsupported(plan.status().message()));
    etcd::commit(client_, *std::move(plan), call, std::move(done));
  }

  void open_session(const SessionOptions& options, const Call& call, Callback<std::string> done) override {
    locks_.open_session(options, call, std::move(done));
  }
  void renew_session(const std::string& id, const Call& call, Callback<Unit> done) override {
    locks_.renew_session(id, call, std::move(done));
  }
  void close_session(const std::string& id, Callback<Unit> done) override {
    locks_.close_session(id, std::move(done));
  }
  Result<std::unique_ptr<api::Claim>> claim(api::ClaimSpec spec, api::ClaimObserver& observer) override {
    const std::string lock = prefix_ + spec.key;
    return locks_.claim(lock, std::move(spec), observer);
  }
  Result<FollowerPtr> follow_leader(const std::string& key, Emit<std::optional<Leader>> emit) override {
    return etcd::follow_leader(client_, prefix_ + key, std::move(emit));
  }

 private:
  void refresh_credentials() {
    const std::string versions = credential_versions(url_, host_.options);
    if (versions == cluster_.loaded_versions) return;
    const Status status = load_credentials(host_.options);
    if (status.ok()) return;
    if (load_failures_.note_failure(status))
      host_.env.log().write(Level::kWarn, name(), "keeping the previous credentials: " + status.message());
    if (std::exchange(partly_loaded_, versions) == versions) return;
    // An invalid file must not hold back the others.
    if (const auto password = read_password(host_.env, url_, host_.options); password.ok()) {
      cluster_.credentials.password = *password;
    } else if (uses_tls_) {
      (void)load_tls(url_, host_.options, cluster_.credentials);
    }
  }

  const Host& host_;
  const BackendUrl url_;
  const bool uses_tls_;
  const std::string prefix_;  // of keys and locks
  const std::string root_;    // of services
  base::RetryState load_failures_;
  std::string partly_loaded_;  // the versions of files of which one is invalid
  Cluster cluster_;
  Client client_;        // for the program's keys, lookups and watches
  Client lease_client_;  // for sessions, locks and registrations, which must not wait behind those
  Locks locks_;
  std::optional<Registrations> registrations_;
};

}  // namespace
}  // namespace discovery::backends::etcd

namespace discovery::backends {

Result<std::unique_ptr<Driver>> make_etcd_driver(const Host& host, const BackendUrl& url) {
  if (Status status = url.allow_only(
          {"ca_file", "cert_file", "key_file", "password_file", "server_name", "services", "tls"});
      !status.ok())
    return status;
  if (url.hosts.empty()) return invalid_argument("a member is required: etcd://HOST:PORT/PREFIX");
  std::vector<etcd::Cluster::Member> members;
  for (const std::string& text : url.hosts) {
    Result<HostPort> member = parse_host_port(text, etcd::kClientPort);
    if (!member.ok()) return member.status();
    members.push_back({*std::move(member)});
  }
  const Result<bool> use_tls = etcd::wants_tls(url, host.options);
  if (!use_tls.ok()) return use_tls.status();
  auto driver = std::make_unique<etcd::EtcdDriver>(host, url, std::move(members), *use_tls);
  if (Status status = driver->load_credentials(host.options); !status.ok()) return status;
  return std::unique_ptr<Driver>(std::move(driver));
}

}  // namespace discovery::backends
