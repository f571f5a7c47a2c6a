#include "lib/agent/local/stored_definition.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::agent {
namespace {

/// \name The files' contents, in Consul's names
/// @{
struct ServiceFile {
  std::string token;
  model::ServiceInstance service;
  std::string source = "remote";
  bool sidecar = false;
  bool owned = false;
};

template <class Archive, codec::Described<ServiceFile> R>
void describe(Archive& archive, R& file) {
  archive.field("Token", file.token);
  archive.field("Service", file.service);
  archive.field("Source", file.source);
  archive.field("LocallyRegisteredAsSidecar", file.sidecar, {.omit_empty = true});
  archive.field("OwnedByProcess", file.owned, {.omit_empty = true});
}

struct CheckType {
  model::CheckSpec spec;
};

template <class Archive, codec::Described<CheckType> R>
void describe(Archive& archive, R& type) {
  archive.field("CheckID", type.spec.id);
  model::describe_check(archive, type.spec, type.spec.args);
}

struct CheckFile {
  model::HealthCheck check;
  std::optional<CheckType> type;
  std::string token;
  std::string source = "remote";
};

template <class Archive, codec::Described<CheckFile> R>
void describe(Archive& archive, R& file) {
  archive.field("Check", file.check);
  archive.field("ChkType", file.type);
  archive.field("Token", file.token);
  archive.field("Source", file.source);
}

struct StateFile {
  std::string check_id;
  std::string output;
  std::string status;
  StoredTime expires;
  std::int64_t ttl = 0;  // nanoseconds
};

template <class Archive, codec::Described<StateFile> R>
void describe(Archive& archive, R& file) {
  archive.field("CheckID", file.check_id);
  archive.field("Output", file.output);
  archive.field("Status", file.status);
  archive.field("Expires", file.expires.seconds);
  archive.field("ExpiresMillis", file.expires.millis, {.omit_empty = true});
  archive.field("TTL", file.ttl, {.omit_empty = true});
}
/// @}

constexpr codec::JsonReadOptions kRead{.ignore_unknown_fields = true, .allow_trailing_data = false};

Status incomplete() { return invalid_argument("it has neither an ID nor a name"); }

}  // namespace

StoredTime StoredTime::from(std::chrono::system_clock::time_point time) {
  const auto exact = std::chrono::ceil<std::chrono::milliseconds>(time.time_since_epoch());
  const auto whole = std::chrono::floor<std::chrono::seconds>(exact);
  return {whole.count(), (exact - whole).count()};
}

std::chrono::system_clock::time_point StoredTime::time() const {
  using Time = std::chrono::system_clock::time_point;
  constexpr std::int64_t kMaxSeconds =
      std::chrono::floor<std::chrono::seconds>(Time::duration::max()).count() - 1;
  constexpr std::int64_t kMaxMillis = 999;
  return Time(std::chrono::seconds(std::clamp(seconds, -kMaxSeconds, kMaxSeconds)) +
              std::chrono::milliseconds(std::clamp<std::int64_t>(millis, 0, kMaxMillis)));
}

Status parse(std::string_view text, StoredService& stored) {
  ServiceFile file;
  if (Status status = codec::from_json(text, file, kRead); !status.ok()) return status;
  if (file.service.id.empty() || file.service.name.empty()) return incomplete();
  stored = {std::move(file.service), std::move(file.token), file.sidecar, file.owned};
  return {};
}

Status parse(std::string_view text, StoredCheck& stored) {
  CheckFile file;
  if (Status status = codec::from_json(text, file, kRead); !status.ok()) return status;
  if (file.check.check_id.empty()) return incomplete();
  stored.record = std::move(file.check);
  stored.token = std::move(file.token);
  stored.spec.reset();
  if (file.type) stored.spec = std::move(file.type->spec);
  return {};
}

Status parse(std::string_view text, StoredState& stored) {
  StateFile file;
  if (Status status = codec::from_json(text, file, kRead); !status.ok()) return status;
  if (file.check_id.empty()) return incomplete();
  stored = {std::move(file.check_id), std::move(file.status), std::move(file.output), file.expires.time(),
            Duration(file.ttl)};
  return {};
}

std::string to_json(const StoredService& stored) {
  return codec::to_json(ServiceFile{stored.token, stored.service, "remote", stored.sidecar, stored.owned});
}

std::string to_json(const StoredCheck& stored) {
  CheckFile file{stored.record, std::nullopt, stored.token};
  if (stored.spec) file.type = CheckType{*stored.spec};
  return codec::to_json(file);
}

std::string to_json(const StoredState& stored) {
  return codec::to_json(StateFile{stored.check_id, stored.output, stored.status,
                                  StoredTime::from(stored.expires), stored.ttl.count()});
}

}  // namespace discovery::agent
