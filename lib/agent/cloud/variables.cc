#include "lib/agent/cloud/variables.h"

#include <cstdlib>

#include "lib/foundation/base/strings.h"

namespace discovery::cloud {
namespace {

constexpr const char* kVariableNames[] = {
    "AWS_ACCESS_KEY",
    "AWS_ACCESS_KEY_ID",
    "AWS_CA_BUNDLE",
    "AWS_CONFIG_FILE",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_DEFAULT_REGION",
    "AWS_EC2_METADATA_DISABLED",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
    "AWS_EC2_METADATA_V1_DISABLED",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_EC2",
    "AWS_ENDPOINT_URL_ECS",
    "AWS_ENDPOINT_URL_S3",
    "AWS_ENDPOINT_URL_STS",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_MAX_ATTEMPTS",
    "AWS_PROFILE",
    "AWS_REGION",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SECRET_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_USE_DUALSTACK_ENDPOINT",
    "AWS_USE_FIPS_ENDPOINT",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "ECS_CONTAINER_METADATA_URI_V4",
    "HOME",
    "KUBECONFIG",
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
};

}  // namespace

Variables::Variables(const std::function<const char*(const char*)>& lookup)
    : proxies_(http1::read_proxy_settings(lookup)) {
  for (const char* name : kVariableNames) {
    if (const char* const value = lookup(name)) values_[name] = base::trim(value);
  }
}

Variables Variables::of_process() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): see the declaration
  return Variables([](const char* name) { return std::getenv(name); });
}

std::string Variables::operator[](std::string_view name) const {
  const auto found = values_.find(name);
  return found == values_.end() ? std::string() : found->second;
}

std::string Variables::expand_home(const std::string& path) const {
  const std::string home = (*this)["HOME"];
  return path.starts_with("~/") && !home.empty() ? home + path.substr(1) : path;
}

}  // namespace discovery::cloud
