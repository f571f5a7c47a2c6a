#pragma once

#include <functional>
#include <string>

#include "lib/agent/cloud/aws_client.h"

namespace discovery::cloud {

/// Finds the region and the credentials of a client, in the order that docs/operators/cloud-join.md lists.
/// The first source that is configured decides: if it fails, no other identity is tried. Threads: as Lookup.
class AwsIdentity {
 public:
  /// Both must outlive it.
  AwsIdentity(Lookup& lookup, AwsClient& client) : lookup_(lookup), client_(client) {}

  /// Sets both in the client, which must be configured, and continues with `next`.
  Step resolve(std::function<Step()> next);

 private:
  Step region_from_task(const std::string& endpoint);
  Step use_region(const std::string& region);
  Step find_credentials();
  Step from_web_identity();
  Step from_container();
  Step from_instance_role();
  Step use_role_document(const std::string& source, const std::string& json);
  Step use_credentials(const std::string& source, const AwsCredentials& credentials);

  Lookup& lookup_;
  AwsClient& client_;
  std::function<Step()> next_;
};

}  // namespace discovery::cloud
