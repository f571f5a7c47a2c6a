#include "lib/agent/cloud/aws_client.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>

#include "lib/agent/cloud/endpoint.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cloud {
namespace {

constexpr Duration kMetadataTimeout = std::chrono::seconds(2);

struct AwsError {
  std::string code{}, message{};
};

/// EC2 and STS report errors in XML, ECS in JSON.
AwsError read_aws_error(const std::string& body) {
  if (const Result<Node> xml = read_xml(body); xml.ok()) {
    const Node& error = (xml->has("Errors") ? (*xml)["Errors"] : *xml)["Error"];
    return {error["Code"].text, error["Message"].text};
  }
  const Result<Node> json = read_json(body);
  if (!json.ok()) return {};
  const std::string& type = (*json)["__type"].text;
  return {type.substr(type.rfind('#') + 1), (*json)[json->has("message") ? "message" : "Message"].text};
}

bool is_transient_aws_error(const http1::ClientResponse& response) {
  if (response.status < 400) return false;
  const std::string code = read_aws_error(response.body).code;
  return code.find("Throttl") != std::string::npos || code.starts_with("RequestTimeout") ||
         code == "RequestLimitExceeded" || code == "TooManyRequestsException" ||
         code == "IDPCommunicationError";
}

Result<Node> read_aws_response(const std::string& action, bool json, const Response& response) {
  if (!succeeded(response)) {
    const AwsError error = response.ok() ? read_aws_error(response->body) : AwsError();
    return request_error(action, response, error.code + (error.message.empty() ? "" : ": " + error.message));
  }
  Result<Node> document = json ? read_json(response->body) : read_xml(response->body);
  if (!document.ok()) return prefixed(action, document.status());
  if (!json && document->name != action + "Response")
    return invalid_argument(action + ": unexpected response");
  return document;
}

/// Whether a failed token request means that IMDSv2 is absent, or that its hop limit drops the response.
bool suggests_imds_v1(const Response& response) {
  if (!response.ok()) return response.status().code() == Code::kDeadlineExceeded;
  return response->status >= 403 && response->status <= 405;
}

}  // namespace

std::string aws_host(const std::string& service, const std::string& region, bool fips, bool dual_stack) {
  struct Partition {
    const char *prefix, *domain, *dual_stack_domain;
  };
  constexpr Partition kPartitions[] = {{"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
                                       {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
                                       {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
                                       {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
                                       {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
                                       {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
                                       {"", "amazonaws.com", "api.aws"}};
  const Partition& partition =
      *std::find_if(std::begin(kPartitions), std::end(kPartitions),
                    [&](const Partition& each) { return region.starts_with(each.prefix); });
  if (service == "s3")
    return std::string(fips ? "s3-fips." : "s3.") + (dual_stack ? "dualstack." : "") + region + "." +
           partition.domain;
  const bool always_fips = region.starts_with("us-gov-") && service != "ecs" && !dual_stack;
  return service + (fips && !always_fips ? "-fips." : ".") + region + "." +
         (dual_stack ? partition.dual_stack_domain : partition.domain);
}

std::string form_field(const char* name, const std::string& value) {
  std::string encoded = base::percent_encode(value, " ");
  std::replace(encoded.begin(), encoded.end(), ' ', '+');
  return std::string("&") + name + "=" + encoded;
}

Status AwsClient::configure() {
  Result<AwsProfile> loaded = load_aws_profile(lookup_.variables, lookup_.files);
  if (!loaded.ok()) return loaded.status();
  profile_ = *std::move(loaded);
  if (const std::string text = setting("max_attempts"); !text.empty()) {
    const Result<std::uint64_t> attempts = base::parse_go_uint(text);
    if (!attempts.ok() || *attempts == 0)
      return invalid_argument("AWS_MAX_ATTEMPTS must be a positive number");
    max_attempts_ = static_cast<int>(std::min<std::uint64_t>(*attempts, kMaxRequests));
  }
  const auto context = tls::Context::create({.ca_file = lookup_.variables.expand_home(setting("ca_bundle"))});
  if (!context.ok()) return prefixed("AWS_CA_BUNDLE", context.status());
  tls_ = *context;
  return {};
}

std::string AwsClient::setting(const std::string& name) const {
  const std::string value = lookup_.variables["AWS_" + absl::AsciiStrToUpper(name)];
  return value.empty() ? profile_[name] : value;
}

bool AwsClient::enabled(const std::string& name) const {
  const Result<bool> value = base::parse_go_bool(setting(name));
  return value.ok() && *value;
}

Result<health::Url> AwsClient::service_url(const std::string& service) const {
  if (const std::string url = lookup_.entry["endpoint"]; !url.empty() && service != "sts")
    return parse_endpoint("endpoint", url);
  if (!enabled("ignore_configured_endpoint_urls")) {
    const std::string specific = "AWS_ENDPOINT_URL_" + absl::AsciiStrToUpper(service);
    for (const char* name : {specific.c_str(), "AWS_ENDPOINT_URL"}) {
      if (const std::string url = lookup_.variables[name]; !url.empty()) return parse_endpoint(name, url);
    }
    if (!profile_["services"].empty())
      return invalid_argument("the profile setting \"services\" is not supported; set " + specific);
    if (const std::string url = profile_["endpoint_url"]; !url.empty())
      return parse_endpoint("endpoint_url", url);
  }
  return parse_endpoint(
      "endpoint", aws_host(service, region, enabled("use_fips_endpoint"), enabled("use_dualstack_endpoint")));
}

Step AwsClient::call(const std::string& service, const std::string& action, const std::string& parameters,
                     const OnDocument& next) {
  const Result<health::Url> url = service_url(service);
  if (!url.ok()) return url.status();
  Request request = make_request("POST", *url, kMaxPageBytes);
  request.tls = tls_;
  request.proxies = lookup_.variables.proxies();
  request.max_attempts = max_attempts_;
  request.is_transient = is_transient_aws_error;
  const bool json = service == "ecs";
  if (json) {
    request.target.headers = {{"Content-Type", "application/x-amz-json-1.1"},
                              {"X-Amz-Target", "AmazonEC2ContainerServiceV20141113." + action}};
    request.body = parameters;
  } else {
    request.target.headers.emplace_back("Content-Type", "application/x-www-form-urlencoded; charset=utf-8");
    request.body =
        "Action=" + action + "&Version=" + (service == "sts" ? "2011-06-15" : "2016-11-15") + parameters;
  }
  // A signature is valid for five minutes, which outlasts all retries.
  if (!credentials.access_key_id.empty())
    sign_request(request.target, request.body, credentials, region, service, lookup_.clock.wall());
  return lookup_.send(request, [action, json, next](const Response& response) {
    const Result<Node> document = read_aws_response(action, json, response);
    return document.ok() ? next(*document) : document.status();
  });
}

Result<health::Url> AwsClient::instance_metadata_url() const {
  if (enabled("ec2_metadata_disabled"))
    return Status(Code::kFailedPrecondition, "AWS_EC2_METADATA_DISABLED is set");
  if (const std::string url = lookup_.entry["metadata_endpoint"]; !url.empty())
    return parse_endpoint("metadata_endpoint", url);
  if (const std::string url = setting("ec2_metadata_service_endpoint"); !url.empty())
    return parse_endpoint("AWS_EC2_METADATA_SERVICE_ENDPOINT", url);
  const std::string mode = base::to_lower(setting("ec2_metadata_service_endpoint_mode"));
  if (!mode.empty() && mode != "ipv4" && mode != "ipv6")
    return invalid_argument("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE must be IPv4 or IPv6");
  return health::parse_url(mode == "ipv6" ? "http://[fd00:ec2::254]" : "http://169.254.169.254");
}

/// Never proxied: a proxy would see the credentials, or return those of its own host.
Request AwsClient::metadata_request(const char* method, const health::Url& url) const {
  Request request = make_request(method, url, kMaxCredentialBytes);
  request.target.timeout = kMetadataTimeout;
  request.tls = tls_;
  return request;
}

Step AwsClient::fetch_text(const std::string& context, const Request& request, const OnText& next) {
  return lookup_.send(request, [context, next](const Response& response) {
    return succeeded(response) ? next(response->body) : request_error(context, response);
  });
}

Step AwsClient::get_instance_metadata(const std::string& context, const std::string& path,
                                      const OnText& next) {
  const Result<health::Url> url = instance_metadata_url();
  if (!url.ok()) return prefixed(context, url.status());
  if (metadata_token_) {
    Request request = metadata_request("GET", with_path(*url, path));
    if (metadata_token_->empty())
      return fetch_text(context + " (no IMDSv2 token; check the hop limit)", request, next);
    request.target.headers.emplace_back("X-aws-ec2-metadata-token", *metadata_token_);
    return fetch_text(context, request, next);
  }
  Request request = metadata_request("PUT", with_path(*url, "/latest/api/token"));
  request.target.headers.emplace_back("X-aws-ec2-metadata-token-ttl-seconds", "300");
  return lookup_.send(request, [this, context, path, next](const Response& response) -> Step {
    if (!succeeded(response) && (!suggests_imds_v1(response) || enabled("ec2_metadata_v1_disabled")))
      return request_error(context + ": IMDSv2 token", response);
    metadata_token_ = succeeded(response) ? lookup_.secret(std::string(base::trim(response->body))) : "";
    return get_instance_metadata(context, path, next);
  });
}

Step AwsClient::get_container_metadata(const std::string& context, const health::Url& url,
                                       const std::string& authorization, const OnText& next) {
  Request request = metadata_request("GET", url);
  if (!authorization.empty()) request.target.headers.emplace_back("Authorization", authorization);
  return fetch_text(context, request, next);
}

}  // namespace discovery::cloud
