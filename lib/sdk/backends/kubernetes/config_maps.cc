#include "lib/sdk/backends/kubernetes/config_maps.h"

#include <map>
#include <memory>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/driver/value_tables.h"
#include "lib/sdk/backends/kubernetes/lease_record.h"

namespace discovery::backends::kubernetes {
namespace {

class ConfigMapFollower final : public Follower, private RecordObserver<Message> {
 public:
  ConfigMapFollower(const Host& host, ApiClient& client, Collection maps, KeyQuery query, Reading reading,
                    Emit<model::KvEntries> emit)
      : host_(host),
        query_(std::move(query)),
        table_(host.env, std::move(emit)),
        informer_(client, std::move(maps), reading, *this) {}

  void when_following(UniqueFunction<void()> then) override { informer_.when_following(std::move(then)); }

 private:
  void on_listing() override {
    table_.clear();
    problems_.clear();
  }

  void on_put(const Message& given) override {
    bool malformed = false;
    const Message map = given.judged_by(malformed);
    const ObjectMeta meta = meta_of(map);
    on_delete(meta.name);
    const auto add = [&](std::string_view entry, std::string_view value) {
      const std::string key = std::string(meta.name) + "/" + std::string(entry);
      if (query_.is_prefix ? key.starts_with(query_.key) : key == query_.key)
        table_.set(model::KvEntry::make(key, value, {.modify_index = meta.version}));
    };
    for (const auto& [entry, value] : map.pairs({2, "data"})) add(entry, value);
    for (const auto& [entry, value] : map.pairs({3, "binaryData"})) {
      const Result<std::string> bytes = map.is_json() ? base::decode_base64(value) : std::string(value);
      bytes.ok() ? add(entry, *bytes) : void(malformed = true);
    }
    if (!malformed) return;
    const Status problem =
        invalid_argument("kubernetes: the ConfigMap " + base::go_quote(meta.name) + " is malformed");
    problems_[std::string(meta.name)] = problem;
    host_.report_bad_record(problem);
  }

  void on_delete(std::string_view name) override {
    table_.erase_prefix(std::string(name) + "/");
    problems_.erase(std::string(name));
  }
  void on_commit(Index index) override {
    table_.commit(index, problems_.empty() ? Status() : problems_.begin()->second);
  }
  void on_error(const Status& cause) override { table_.fail(cause); }

  const Host& host_;
  const KeyQuery query_;
  KeyTable table_;
  std::map<std::string, Status> problems_;
  Informer informer_;
};

}  // namespace

Result<FollowerPtr> follow_config_maps(const Host& host, ApiClient& client, const std::string& name_space,
                                       const KeyQuery& query, Reading reading, Emit<model::KvEntries> emit) {
  Collection maps{"/api/v1", name_space, "configmaps"};
  const std::vector<std::string_view> parts = base::split(query.key, '/');
  if (parts.size() == 2 && is_object_name(parts[0])) {
    maps = maps.named(std::string(parts[0]));
  } else if (parts.size() != 1 || !query.is_prefix) {
    return Status(
        Code::kFailedPrecondition,
        "the kubernetes backend has only keys of the form CONFIGMAP/ENTRY, not " + base::go_quote(query.key));
  }
  return FollowerPtr(
      std::make_unique<ConfigMapFollower>(host, client, std::move(maps), query, reading, std::move(emit)));
}

}  // namespace discovery::backends::kubernetes
