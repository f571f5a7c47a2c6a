// file:///PATH: services from Consul's definition files.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/driver/instance_table.h"
#include "lib/sdk/backends/file_driver/scan.h"

namespace discovery::backends {
namespace {

/// Such a name is valid, but may only look like the intended one.
bool has_unusual_name(const Definition& definition) {
  return definition.service.ends_with('.') ||
         base::to_lower(definition.service).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") !=
             std::string::npos;
}

/// Scans while there are followers. It compares contents, which also works for network file systems and for
/// the symbolic links of Kubernetes volumes.
class FileDriver final : public Driver {
 public:
  FileDriver(const Host& host, std::string path)
      : Driver("file"),
        host_(host),
        path_(std::move(path)),
        timer_(host.env.make_timer()),
        workers_(host.env.make_waiting_workers(1)) {}

  void ping(Callback<Unit> done) override { pings_.emplace_back(request_scan(), std::move(done)); }
  WallTime last_contact() const override { return confirmed_at_; }

  Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading, Emit<Instances> emit) override {
    return FollowerPtr(std::make_unique<ServiceFollower>(*this, query, std::move(emit)));
  }

 private:
  static constexpr Duration kScanInterval = std::chrono::seconds(1);
  /// A change counts when a second scan agrees, so that a file is not read while it is being written.
  static constexpr Duration kSettleTime = std::chrono::milliseconds(100);
  static constexpr int kMaxUnsettledScans = 10;

  class ServiceFollower final : public Follower {
   public:
    ServiceFollower(FileDriver& driver, const ServiceQuery& query, Emit<Instances> emit)
        : driver_(driver),
          service_(query.service),
          first_scan_(driver.request_scan()),
          emit_(std::move(emit)),
          table_(driver.host_, query,
                 [this](const Result<Snapshot<Instances>>& snapshot) { publish(snapshot); }) {
      driver_.followers_.insert(this);
    }
    ~ServiceFollower() override { driver_.followers_.erase(this); }
    ServiceFollower(const ServiceFollower&) = delete;
    ServiceFollower& operator=(const ServiceFollower&) = delete;

    void update(const Scan& scan, std::uint64_t number, Index index) {
      if (number < first_scan_ || std::exchange(shown_, index) == index) return;
      if (!scan.error.ok()) return table_.fail(scan.error);
      Status outdated;  // a refused edit of a file that has the service
      Status refused;   // of any file
      Mistakes mistakes;
      bool found = false;
      table_.begin_listing();
      for (const auto& [path, file] : scan.files) {
        if (!file.error.ok()) {
          table_.set(path, {}, file.error);
          refused = file.error;
        }
        if (!file.definitions) {
          mistakes[path] = with_code(Code::kUnavailable, file.error);
        } else if (add(path, *file.definitions, mistakes)) {
          found = true;
          if (outdated.ok()) outdated = file.error;
        }
      }
      const auto is_new = [&](const auto& mistake) { return !mistakes_.contains(mistake.first); };
      in_doubt_ = !mistakes.empty() && (in_doubt_ || std::ranges::any_of(mistakes, is_new));
      mistakes_ = std::move(mistakes);
      if (!mistakes_.empty())
        return table_.commit(index, outdated.ok() ? mistakes_.rbegin()->second : outdated);
      table_.commit(index, found ? outdated : refused);
    }

   private:
    /// The files and definitions that have never been valid and may hide instances, by path and definition.
    using Mistakes = std::map<std::string, Status>;

    void publish(Result<Snapshot<Instances>> snapshot) {
      if (snapshot.ok()) {
        in_doubt_ = in_doubt_ && snapshot->value->empty();
        snapshot->is_unknown = in_doubt_;
      }
      emit_(snapshot);
    }

    /// Returns whether the file has an instance.
    bool add(const std::string& path, const std::vector<Definition>& definitions, Mistakes& mistakes) {
      bool found = false;
      for (const Definition& each : definitions) {
        if (!service_.empty() && !each.service.empty() && !base::equal_ignoring_case(each.service, service_))
          continue;
        if (!each.instance.ok()) {
          const Status broken = each.instance.status();
          mistakes[path + '\0' + each.content] = broken;
          table_.set(broken.message(), {}, broken);
          continue;
        }
        found = true;
        const Instance& instance = *each.instance;
        table_.set(path + '\0' + instance.name + '\0' + instance.id + '\0' + instance.node,
                   {std::make_shared<const Instance>(instance)});
      }
      return found;
    }

    FileDriver& driver_;
    const std::string service_;
    const std::uint64_t first_scan_;
    Index shown_ = 0;
    Mistakes mistakes_;
    bool in_doubt_ = false;  // there has been no instance since the latest mistake appeared
    const Emit<Instances> emit_;
    InstanceTable table_;
  };

  /// Returns the number of a scan that begins after this call.
  std::uint64_t request_scan() {
    requested_ = scans_ + 1;
    if (!scanning_ && unsettled_ == 0) timer_->start({}, [this] { scan(); });
    return requested_;
  }

  void scan() {
    if (followers_.empty() && pings_.empty()) {
      unsettled_ = 0;
      return;
    }
    ++scans_;
    scanning_ = true;
    const auto result = std::make_shared<Scan>();
    const Status begun =
        workers_->run([result, &files = host_.env.files(), path = path_, address = host_.options.advertise,
                       previous = current_] { *result = scan_definitions(files, path, address, *previous); },
                      [this, result] { on_scanned(result); });
    if (!begun.ok()) on_scanned(std::make_shared<Scan>(Scan{0, begun, current_->files}));
  }

  void on_scanned(const std::shared_ptr<const Scan>& result) {
    scanning_ = false;
    if (index_ == 0 || result->digest != current_->digest) {
      const bool repeated =
          std::exchange(unsettled_digest_, result->digest) == result->digest && unsettled_ > 0;
      if (index_ != 0 && !repeated && ++unsettled_ < kMaxUnsettledScans)
        return timer_->start(kSettleTime, [this] { scan(); });
      log_warnings(*result);
      current_ = result;
      ++index_;
    }
    unsettled_ = 0;
    const auto is_valid = [](const auto& entry) { return entry.second.error.ok(); };
    if (current_->error.ok() && std::all_of(current_->files.begin(), current_->files.end(), is_valid))
      confirmed_at_ = host_.env.clock().wall();
    timer_->start(requested_ > scans_ ? Duration() : kScanInterval, [this] { scan(); });
    for (ServiceFollower* follower : followers_) follower->update(*current_, scans_, index_);
    for (auto& [number, done] : std::exchange(pings_, {})) {
      if (number > scans_) {
        pings_.emplace_back(number, std::move(done));
      } else {
        current_->error.ok() ? done(Unit{}) : done(current_->error);
      }
    }
  }

  void log_warnings(const Scan& scan) {
    for (const std::string& path : scan.skipped) {
      if (!current_->skipped.contains(path))
        host_.env.log().write(Level::kWarn, name(),
                              "skipping " + base::go_quote(path) + ": its name must end with .json or .hcl");
    }
    for (const auto& [path, file] : scan.files) {
      const auto before = current_->files.find(path);
      if (!file.definitions ||
          (before != current_->files.end() && before->second.definitions == file.definitions))
        continue;
      if (const auto odd = std::ranges::find_if(*file.definitions, has_unusual_name);
          odd != file.definitions->end()) {
        host_.env.log().write(Level::kWarn, name(),
                              base::go_quote(path) + ": the service name " +
                                  base::go_quote(odd->service.substr(0, 100)) + " has unusual characters");
      }
      if (std::none_of(file.definitions->begin(), file.definitions->end(),
                       std::mem_fn(&Definition::has_checks)))
        continue;
      const Status warning =
          in_context(path, unsupported("health checks, so its instances count as passing"));
      host_.env.log().write(Level::kWarn, name(), warning.message());
    }
  }

  const Host& host_;
  const std::string path_;
  std::set<ServiceFollower*> followers_;
  std::vector<std::pair<std::uint64_t, Callback<Unit>>> pings_;  // with the scan that each waits for
  std::shared_ptr<const Scan> current_ = std::make_shared<const Scan>();
  Index index_ = 0;  // counts the changes
  WallTime confirmed_at_{};
  std::uint64_t scans_ = 0;
  std::uint64_t requested_ = 0;
  bool scanning_ = false;
  int unsettled_ = 0;
  std::size_t unsettled_digest_ = 0;
  const std::unique_ptr<env::Timer> timer_;
  const std::unique_ptr<env::Workers> workers_;
};

}  // namespace

Result<std::unique_ptr<Driver>> make_file_driver(const Host& host, const BackendUrl& url) {
  if (Status status = url.allow_only({}); !status.ok()) return status;
  if (!url.hosts.empty() || url.path.empty())
    return invalid_argument("the path must be absolute, after three slashes: file:///etc/services.d");
  std::string path = "/" + url.path;
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return std::unique_ptr<Driver>(std::make_unique<FileDriver>(host, std::move(path)));
}

}  // namespace discovery::backends
