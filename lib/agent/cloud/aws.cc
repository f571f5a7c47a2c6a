#include "lib/agent/cloud/aws.h"

#include <string>
#include <utility>
#include <vector>

#include "lib/agent/cloud/aws_client.h"
#include "lib/agent/cloud/aws_identity.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cloud {
namespace {

constexpr int kInstancesPerPage = 500;
constexpr int kTasksPerCall = 100;  // the most that DescribeTasks accepts

class AwsProvider : public Provider {
 public:
  explicit AwsProvider(Lookup& lookup) : lookup_(lookup), client_(lookup), identity_(lookup, client_) {}

  Step start() final {
    if (Status status = client_.configure(); !status.ok()) return status;
    return identity_.resolve([this] { return list(); });
  }

 protected:
  virtual Step list() = 0;

  Lookup& lookup_;
  AwsClient client_;

 private:
  AwsIdentity identity_;
};

class Ec2Provider final : public AwsProvider {
 public:
  using AwsProvider::AwsProvider;

 private:
  Step list() override {
    const std::string fields = form_field("Filter.1.Name", "tag:" + lookup_.entry["tag_key"]) +
                               form_field("Filter.1.Value.1", lookup_.entry["tag_value"]) +
                               "&Filter.2.Name=instance-state-name&Filter.2.Value.1=running" +
                               form_field("MaxResults", std::to_string(kInstancesPerPage)) +
                               (token_.empty() ? "" : form_field("NextToken", token_));
    return client_.call("ec2", "DescribeInstances", fields,
                        [this](const Node& page) { return on_page(page); });
  }

  Step on_page(const Node& page) {
    for (const Node& reservation : page["reservationSet"].children) {
      for (const Node& instance : reservation["instancesSet"].children) {
        if (!add_instance(instance)) ++lookup_.skipped;
      }
    }
    if (Status status = advance_page(token_, page["nextToken"].text); !status.ok()) return status;
    return token_.empty() ? Status() : list();
  }

  bool add_instance(const Node& instance) {
    const std::string type = lookup_.entry["addr_type"];
    if (type != "public_v6")
      return lookup_.add_address(instance[type == "public_v4" ? "ipAddress" : "privateIpAddress"].text);
    bool added = false;
    for (const Node& interface : instance["networkInterfaceSet"].children) {
      for (const Node& item : interface["ipv6AddressesSet"].children)
        added = lookup_.add_address(item["ipv6Address"].text) || added;
    }
    return added;
  }

  std::string token_;
};

/// A JSON object with those of `members` that are not empty.
std::string json_object(std::initializer_list<std::pair<const char*, std::string>> members) {
  std::string json;
  codec::JsonWriter writer(json);
  writer.begin_object();
  for (const auto& [name, value] : members) {
    if (value.empty()) continue;
    writer.key(name);
    writer.string(value);
  }
  writer.end_object();
  return json;
}

/// Works depth first, so that it holds only one page of clusters and one of tasks.
class EcsProvider final : public AwsProvider {
 public:
  using AwsProvider::AwsProvider;

 private:
  struct Listing {
    std::vector<std::string> pending;
    std::string token;
  };

  Step list() override {
    cluster_ = lookup_.entry["ecs_cluster"];
    return cluster_.empty() ? list_clusters() : list_tasks();
  }

  Step proceed() {
    if (!tasks_.pending.empty()) return describe_tasks();
    if (!tasks_.token.empty()) return list_tasks();
    if (clusters_.pending.empty()) return clusters_.token.empty() ? Status() : list_clusters();
    cluster_ = std::move(clusters_.pending.back());
    clusters_.pending.pop_back();
    return list_tasks();
  }

  Step on_page(Listing& listing, const Node& page, const char* member) {
    for (const Node& arn : page[member].children) listing.pending.push_back(arn.text);
    const Status status = advance_page(listing.token, page["nextToken"].text);
    return status.ok() ? proceed() : status;
  }

  Step list_clusters() {
    return client_.call("ecs", "ListClusters", json_object({{"nextToken", clusters_.token}}),
                        [this](const Node& page) { return on_page(clusters_, page, "clusterArns"); });
  }

  Step list_tasks() {
    const std::string json = json_object({{"cluster", cluster_},
                                          {"desiredStatus", "RUNNING"},
                                          {"family", lookup_.entry["ecs_family"]},
                                          {"nextToken", tasks_.token}});
    return client_.call("ecs", "ListTasks", json,
                        [this](const Node& page) { return on_page(tasks_, page, "taskArns"); });
  }

  Step describe_tasks() {
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.key("cluster");
    writer.string(cluster_);
    writer.key("include");
    writer.raw(R"(["TAGS"])");
    writer.key("tasks");
    writer.begin_array();
    for (int i = 0; i < kTasksPerCall && !tasks_.pending.empty(); ++i) {
      writer.element();
      writer.string(tasks_.pending.back());
      tasks_.pending.pop_back();
    }
    writer.end_array();
    writer.end_object();
    return client_.call("ecs", "DescribeTasks", json, [this](const Node& response) {
      for (const Node& task : response["tasks"].children) {
        const Node& tag = task["tags"].where("key", lookup_.entry["tag_key"]);
        if (!tag.empty() && tag["value"].text == lookup_.entry["tag_value"] && !add_task(task))
          ++lookup_.skipped;
      }
      return proceed();
    });
  }

  bool add_task(const Node& task) {
    if (task["desiredStatus"].text != "RUNNING") return false;
    for (const Node& attachment : task["attachments"].children) {
      if (lookup_.add_address(attachment["details"].where("name", "privateIPv4Address")["value"].text))
        return true;
    }
    return false;
  }

  Listing clusters_, tasks_;
  std::string cluster_;
};

}  // namespace

std::unique_ptr<Provider> make_aws_provider(Lookup& lookup) {
  if (lookup.entry["service"] == "ecs") return std::make_unique<EcsProvider>(lookup);
  return std::make_unique<Ec2Provider>(lookup);
}

}  // namespace discovery::cloud
