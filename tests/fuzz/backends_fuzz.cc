// Arbitrary bytes as what the backends read: URLs, responses of etcd, Kubernetes and name servers, definition
// files and saved views. The first byte selects the reader.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "lib/sdk/backends/dns_driver/dns_answers.h"
#include "lib/sdk/backends/driver_stack/saved_views.h"
#include "lib/sdk/backends/etcd/service_records.h"
#include "lib/sdk/backends/file_driver/definitions.h"
#include "lib/sdk/backends/kubernetes/endpoint_slices.h"
#include "lib/sdk/backends/kubernetes/lease_record.h"

namespace {

namespace b = discovery::backends;

void require(bool condition) {
  if (!condition) std::abort();
}

void read_url(std::string_view text) {
  if (const auto at = b::parse_host_port(text, 1); at.ok())
    require(b::parse_host_port(at->to_string(), 1)->host == at->host);
  const auto url = b::parse_backend_url(text);
  if (!url.ok()) return;
  const auto again = b::parse_backend_url(url->redacted());
  require(!again.ok() || (again->password.empty() && again->path == url->path));
}

void read_etcd(std::string_view bytes) {
  (void)b::etcd::decode_range(bytes);
  (void)b::etcd::decode_cluster_id(bytes);
  (void)b::etcd::decode_txn(bytes);
  (void)b::etcd::decode_watch(bytes);
  (void)b::etcd::decode_lease(bytes);
  (void)b::etcd::decode_token(bytes);
  const auto instance = b::etcd::decode_record("web/1", bytes);
  if (!instance.ok()) return;
  const std::string written = b::etcd::encode_record(*instance, "me");
  require(*b::etcd::decode_record("web/1", written) == *instance &&
          b::etcd::owner_of_record(written) == "me");
}

void read_object(const b::kubernetes::Message& object) {
  const b::kubernetes::SliceInstances slice = b::kubernetes::read_slice(object, {});
  const b::kubernetes::SliceInstances again =
      b::kubernetes::read_slice(object, {}, slice.instances, slice.digests);
  require(slice.digests.size() == slice.instances.size() && again.instances.size() == slice.instances.size());
  if (!slice.instances.empty()) require(b::kubernetes::merge_endpoints(slice.instances) != nullptr);
  if (const auto lease = b::kubernetes::read_lease(object); lease.ok())
    require(lease->protection().count() >= 0);
  require(!b::kubernetes::failure_of(object).ok());
}

std::vector<std::string> split_events(std::string_view bytes, std::size_t piece) {
  b::kubernetes::EventSplitter splitter;
  std::vector<std::string> events;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    splitter.add(bytes.substr(at, piece));
    for (auto event = splitter.next(); !event.ok() || !event->empty(); event = splitter.next()) {
      if (!event.ok()) return events;
      events.emplace_back(*event);
    }
  }
  return events;
}

void read_kubernetes(std::string_view bytes) {
  require(bytes.empty() || b::kubernetes::is_object_name(b::kubernetes::lease_name(bytes)));
  read_object(b::kubernetes::Document(bytes).root());
  const std::vector<std::string> events = split_events(bytes, bytes.size());
  require(events == split_events(bytes, 3));
  for (const std::string& event : events) read_object(b::kubernetes::Document(event).event_object());
}

void read_dns(std::string_view bytes) {
  require(!b::read_resolver_config(bytes).servers.empty());
  for (const auto type : {discovery::dns::Type::kA, discovery::dns::Type::kSrv}) {
    const discovery::dns::QuestionEntry question{*discovery::dns::DomainName::parse("a"), type};
    const auto response = b::decode_response(std::string(bytes), 0, question);
    if (!response) continue;
    for (const discovery::dns::Record& record : b::answers_of(*response, question).records)
      require(record.type == type);
  }
}

void read_files(std::string_view bytes) {
  for (const char* path : {"a.hcl", "a.json"}) {
    const auto definitions = b::read_definitions(path, bytes, "127.0.0.1");
    if (!definitions.ok()) continue;
    for (const b::Definition& each : *definitions)
      require(each.instance.ok() ? !each.instance->id.empty()
                                 : each.instance.status().message().starts_with(path));
  }
  discovery::Instances instances, again;
  if (b::decode_view(bytes, instances).ok()) require(b::decode_view(b::encode_view(instances), again).ok());
  discovery::model::KvEntries entries;
  (void)b::decode_view(bytes, entries);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  constexpr void (*kReaders[])(std::string_view) = {read_url, read_etcd, read_kubernetes, read_dns,
                                                    read_files};
  kReaders[static_cast<std::uint8_t>(data[0] - '0') % std::size(kReaders)](
      {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
