#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lib/agent/cloud/aws_profile.h"
#include "lib/agent/cloud/document.h"
#include "lib/agent/cloud/lookup.h"
#include "lib/agent/cloud/sigv4.h"

namespace discovery::cloud {

/// The standard host name of "ec2", "ecs", "s3" or "sts" in a region. Pure.
std::string aws_host(const std::string& service, const std::string& region, bool fips, bool dual_stack);

/// "&name=value" for the body of a Query API call, encoded as the SDKs do. Pure.
std::string form_field(const char* name, const std::string& value);

/// Calls AWS APIs and metadata services with the settings of the AWS SDKs. A failed call ends the lookup.
/// Threads: as Lookup.
class AwsClient {
 public:
  using OnDocument = std::function<Step(const Node&)>;
  using OnText = std::function<Step(const std::string&)>;

  /// `lookup` must outlive it.
  explicit AwsClient(Lookup& lookup) : lookup_(lookup) {}

  /// Reads the shared files and checks the settings; call it first. Errors name the file or setting.
  Status configure();
  const AwsProfile& profile() const { return profile_; }
  /// The variable AWS_`NAME`, or else the profile's `name`.
  std::string setting(const std::string& name) const;
  /// The base URL of a service: the entry's endpoint, a configured one, or the standard one of `region`.
  Result<health::Url> service_url(const std::string& service) const;
  const std::shared_ptr<const tls::Context>& tls_context() const { return tls_; }
  int max_attempts() const { return max_attempts_; }

  /// Calls an action of "ec2" or "sts" with form fields, or of "ecs" with JSON. The request is signed once
  /// `credentials` are set. REQUIRES: `region` is set.
  Step call(const std::string& service, const std::string& action, const std::string& parameters,
            const OnDocument& next);
  /// Reads from the instance metadata service. Errors start with `context`.
  Step get_instance_metadata(const std::string& context, const std::string& path, const OnText& next);
  /// Reads from an endpoint of the container agent. Errors start with `context`.
  Step get_container_metadata(const std::string& context, const health::Url& url,
                              const std::string& authorization, const OnText& next);

  std::string region;
  AwsCredentials credentials;

 private:
  bool enabled(const std::string& name) const;
  Result<health::Url> instance_metadata_url() const;
  Request metadata_request(const char* method, const health::Url& url) const;
  Step fetch_text(const std::string& context, const Request& request, const OnText& next);

  Lookup& lookup_;
  AwsProfile profile_;
  std::shared_ptr<const tls::Context> tls_;
  int max_attempts_ = kDefaultAttempts;
  std::optional<std::string> metadata_token_;  // empty: IMDSv1
};

}  // namespace discovery::cloud
