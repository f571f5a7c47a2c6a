#include "lib/agent/cloud/aws_identity.h"

#include <utility>

#include "lib/agent/cloud/endpoint.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cloud {
namespace {

constexpr const char* kFullUri = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
constexpr const char* kRelativeUri = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";

std::string first_set(std::initializer_list<std::string> values) {
  for (const std::string& value : values) {
    if (!value.empty()) return value;
  }
  return {};
}

bool is_given(const AwsCredentials& credentials) {
  return !credentials.access_key_id.empty() || !credentials.secret_access_key.empty();
}

/// Names a source of credentials in the profile that is not supported; empty if there is none.
std::string unsupported_source(const AwsProfile& profile) {
  for (const std::string key :
       {"credential_process", "sso_session", "sso_start_url", "login_session", "role_arn"}) {
    if (profile[key].empty() || (key == "role_arn" && !profile["web_identity_token_file"].empty())) continue;
    return key + " in profile " + base::go_quote(profile.name) + " is not supported";
  }
  return {};
}

Result<health::Url> container_credentials_url(const Variables& variables) {
  if (variables[kFullUri].empty()) {
    if (!variables[kRelativeUri].starts_with('/'))
      return invalid_argument(std::string(kRelativeUri) + " must start with a slash");
    return health::parse_url("http://169.254.170.2" + variables[kRelativeUri]);
  }
  Result<health::Url> url = health::parse_url(variables[kFullUri]);
  if (url.ok() && (is_confidential(*url) || url->host == "169.254.170.2" || url->host == "169.254.170.23" ||
                   url->host == "fd00:ec2::23"))
    return url;
  return invalid_argument(
      std::string(kFullUri) +
      " must be a URL with https, a loopback address or the address of the ECS or EKS agent");
}

}  // namespace

Step AwsIdentity::resolve(std::function<Step()> next) {
  next_ = std::move(next);
  const Variables& variables = lookup_.variables;
  const std::string region = first_set({lookup_.entry["region"], variables["AWS_REGION"],
                                        variables["AWS_DEFAULT_REGION"], client_.profile()["region"]});
  if (!region.empty()) return use_region(region);
  if (const std::string url = variables["ECS_CONTAINER_METADATA_URI_V4"]; !url.empty())
    return region_from_task(url);
  const auto on_document = [this](const std::string& json) {
    const Result<Node> document = read_json(json);
    return use_region(document.ok() ? (*document)["region"].text : "");
  };
  return client_.get_instance_metadata("no region is set; instance metadata",
                                       "/latest/dynamic/instance-identity/document", on_document);
}

Step AwsIdentity::region_from_task(const std::string& endpoint) {
  const Result<health::Url> url = parse_endpoint("ECS_CONTAINER_METADATA_URI_V4", endpoint);
  if (!url.ok()) return url.status();
  const auto on_task = [this](const std::string& json) {
    const Result<Node> task = read_json(json);
    const std::string arn = task.ok() ? (*task)["TaskARN"].text : "";
    const auto fields = base::split(arn, ':');  // arn:partition:service:region:...
    return use_region(fields.size() > 3 ? std::string(fields[3]) : "");
  };
  return client_.get_container_metadata("no region is set; task metadata", with_path(*url, "/task"), "",
                                        on_task);
}

Step AwsIdentity::use_region(const std::string& region) {
  if (!is_dns_label(region))
    return invalid_argument("the region from the environment, profile or metadata is invalid; set region");
  client_.region = region;
  return find_credentials();
}

Step AwsIdentity::find_credentials() {
  const Entry& entry = lookup_.entry;
  AwsCredentials keys{entry["access_key_id"], entry["secret_access_key"], entry["session_token"]};
  if (is_given(keys)) return use_credentials("the entry", keys);

  const Variables& variables = lookup_.variables;
  keys = {first_set({variables["AWS_ACCESS_KEY_ID"], variables["AWS_ACCESS_KEY"]}),
          first_set({variables["AWS_SECRET_ACCESS_KEY"], variables["AWS_SECRET_KEY"]}),
          variables["AWS_SESSION_TOKEN"]};
  if (is_given(keys)) return use_credentials("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", keys);

  const AwsProfile& profile = client_.profile();
  const std::string title = "profile " + base::go_quote(profile.name),
                    unsupported = unsupported_source(profile);
  if (!profile.defined && profile.name != "default")
    return invalid_argument("AWS_PROFILE: " + title + " is not defined");
  keys = {profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]};
  if (is_given(keys)) {
    if (!unsupported.empty()) lookup_.warnings.push_back(unsupported + "; using the profile's access key");
    return use_credentials(title, keys);
  }
  if (!unsupported.empty())
    return invalid_argument(unsupported + "; use an access key or the role of the instance, task or pod" +
                            (lookup_.entry["provider"].empty() ? "" : ", or join by a DNS name"));

  if (!client_.setting("web_identity_token_file").empty()) return from_web_identity();
  if (!variables[kFullUri].empty() || !variables[kRelativeUri].empty()) return from_container();
  return from_instance_role();
}

Step AwsIdentity::from_web_identity() {
  const std::string role = client_.setting("role_arn");
  if (role.empty()) return invalid_argument("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  const Result<std::string> token = lookup_.read_token(client_.setting("web_identity_token_file"));
  if (!token.ok()) return token.status();
  const std::string fields =
      form_field("RoleArn", role) + form_field("WebIdentityToken", *token) +
      form_field("RoleSessionName", first_set({client_.setting("role_session_name"), "discovery"}));
  return client_.call("sts", "AssumeRoleWithWebIdentity", fields, [this](const Node& response) {
    const Node& keys = response["AssumeRoleWithWebIdentityResult"]["Credentials"];
    return use_credentials(
        "web identity", {keys["AccessKeyId"].text, keys["SecretAccessKey"].text, keys["SessionToken"].text});
  });
}

Step AwsIdentity::from_container() {
  static constexpr const char* kSource = "container credentials";
  const Result<health::Url> url = container_credentials_url(lookup_.variables);
  if (!url.ok()) return url.status();
  const std::string file = lookup_.variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
  const Result<std::string> token =
      file.empty() ? lookup_.secret(lookup_.variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"])
                   : lookup_.read_token(file);
  if (!token.ok()) return token.status();
  return client_.get_container_metadata(
      kSource, *url, *token, [this](const std::string& json) { return use_role_document(kSource, json); });
}

Step AwsIdentity::from_instance_role() {
  static constexpr const char* kSource = "no credentials are set; instance role";
  static constexpr const char* kRoles = "/latest/meta-data/iam/security-credentials/";
  return client_.get_instance_metadata(kSource, kRoles, [this](const std::string& roles) -> Step {
    const std::string role(base::trim(roles.substr(0, roles.find('\n'))));
    if (role.empty()) return prefixed(kSource, {Code::kFailedPrecondition, "no IAM role is attached"});
    return client_.get_instance_metadata(
        kSource, kRoles + base::percent_encode(role, "+=,@"),
        [this](const std::string& json) { return use_role_document(kSource, json); });
  });
}

Step AwsIdentity::use_role_document(const std::string& source, const std::string& json) {
  const Result<Node> document = read_json(json);
  if (!document.ok()) return prefixed(source, document.status());
  const Node& keys = *document;
  if (keys.has("Code") && keys["Code"].text != "Success")
    return prefixed(source, {Code::kPermissionDenied, keys["Code"].text});
  return use_credentials(source,
                         {keys["AccessKeyId"].text, keys["SecretAccessKey"].text, keys["Token"].text});
}

Step AwsIdentity::use_credentials(const std::string& source, const AwsCredentials& credentials) {
  if (credentials.access_key_id.empty()) return invalid_argument(source + ": the access key ID is missing");
  if (credentials.secret_access_key.empty())
    return invalid_argument(source + ": the secret access key is missing");
  client_.credentials = {lookup_.secret(credentials.access_key_id),
                         lookup_.secret(credentials.secret_access_key),
                         lookup_.secret(credentials.session_token)};
  return next_();
}

}  // namespace discovery::cloud
