#include <catch2/catch.hpp>

#include "lib/agent/cloud/aws_client.h"
#include "tests/unit/agent/cloud/dialogue.h"

namespace discovery::cloud {
namespace {

constexpr const char* kRoleKeys =
    R"({"Code":"Success","AccessKeyId":"ROLE","SecretAccessKey":"SECRET","Token":"SESSION"})";

struct AwsDialogue : Dialogue {
  void start_aws(const std::string& keys = "region=r") {
    start("provider=aws tag_key=\"a b\" tag_value=c&d " + keys);
  }
  void start_with_keys(const std::string& keys = "") {
    start_aws("region=r access_key_id=ENTRY secret_access_key=SECRET session_token=SES/SION " + keys);
  }
  void reply_instances(const std::string& instance, const std::string& token = "") {
    reply(200, "<DescribeInstancesResponse><reservationSet><item><instancesSet><item>" + instance +
                   "</item></instancesSet></item></reservationSet><nextToken>" + token +
                   "</nextToken></DescribeInstancesResponse>");
  }
  void reply_error(int status, const std::string& code, const std::string& message = "") {
    reply(status, "<Response><Errors><Error><Code>" + code + "</Code><Message>" + message +
                      "</Message></Error></Errors></Response>");
  }
  void check_signer(const std::string& key, const std::string& region = "r") const {
    INFO(state());
    CHECK_THAT(header("Authorization"),
               Catch::Contains("Credential=" + key + "/") && Catch::Contains("/" + region + "/ec2/"));
  }
};

TEST_CASE_METHOD(AwsDialogue, "EC2 instances are listed in pages", "[cloud]") {
  const auto row = GENERATE(std::pair("", "10.0.0.1 10.0.0.2"), std::pair("addr_type=public_v4", "192.0.2.1"),
                            std::pair("addr_type=public_v6", "2001:db8::1 2001:db8::2"));
  start_with_keys(row.first);
  const std::string body =
      "Action=DescribeInstances&Version=2016-11-15&Filter.1.Name=tag%3Aa+b&Filter.1.Value.1=c%26d"
      "&Filter.2.Name=instance-state-name&Filter.2.Value.1=running&MaxResults=500";
  CHECK(step.request.body == body);
  CHECK_THAT(header("Authorization"), Catch::Contains("=content-type;host;x-amz-date;x-amz-security-token,"));
  reply_instances("<privateIpAddress>10.0.0.1</privateIpAddress><ipAddress>192.0.2.1</ipAddress>", "t=");
  CHECK(step.request.body == body + "&NextToken=t%3D");
  reply_instances(R"(<privateIpAddress>10.0.0.2</privateIpAddress><networkInterfaceSet><item>
      <privateIpAddress>10.0.0.3</privateIpAddress><ipv6AddressesSet>
      <item><ipv6Address>2001:db8::1</ipv6Address></item><item><ipv6Address>2001:db8::2</ipv6Address></item>
      </ipv6AddressesSet></item></networkInterfaceSet>)");
  CHECK(state() == row.second);
}

TEST_CASE_METHOD(AwsDialogue, "ECS clusters and tasks are paged, and described by the hundred", "[cloud]") {
  const auto task = [](const std::string& tag, const std::string& status, const std::string& ip) {
    return R"({"tasks":[{"tags":[{"key":"a b","value":")" + tag + R"("}],"desiredStatus":")" + status +
           R"(","attachments":[{"details":[{"name":"privateIPv4Address","value":")" + ip + "\"}]}]}]}";
  };
  start_with_keys("service=ecs ecs_family=f");
  CHECK(header("X-Amz-Target") == "AmazonEC2ContainerServiceV20141113.ListClusters");
  reply(400, R"({"__type":"com.amazon#ThrottlingException"})");
  reply(200, R"({"clusterArns":["one"],"nextToken":"c"})");
  std::string page = R"({"nextToken":"t","taskArns":["rest")";
  for (int i = 0; i < 100; ++i) page += R"(,"task")";
  reply(200, page + "]}");
  reply(200, task("c&d", "RUNNING", "10.0.0.1"));
  CHECK(step.request.body == R"({"cluster":"one","include":["TAGS"],"tasks":["rest"]})");
  reply(200, task("other", "RUNNING", "10.0.0.2"));
  CHECK(step.request.body == R"({"cluster":"one","desiredStatus":"RUNNING","family":"f","nextToken":"t"})");
  reply(200, R"({"taskArns":[],"nextToken":null})");
  CHECK(step.request.body == R"({"nextToken":"c"})");
  reply(200, R"({"clusterArns":["two"]})");
  reply(200, R"({"taskArns":["task"]})");
  reply(200, task("c&d", "STOPPED", "10.0.0.3"));
  CHECK(state() == "10.0.0.1");

  start_with_keys("service=ecs ecs_cluster=named");
  CHECK(step.request.body == R"({"cluster":"named","desiredStatus":"RUNNING"})");
  reply(400, R"({"__type":"ClusterNotFoundException","message":"no"})");
  CHECK(state() == "ListTasks: HTTP 400: ClusterNotFoundException: no");
}

TEST_CASE_METHOD(AwsDialogue, "throttling backs off, and other errors end without secrets", "[cloud]") {
  environment["AWS_MAX_ATTEMPTS"] = "7";
  start_with_keys();
  for (const int seconds : {1, 2, 4, 8, 16, 20}) {
    reply_error(400, "RequestLimitExceeded");
    CHECK(step.jitter == std::chrono::seconds(seconds));
  }
  reply_error(503, "RequestLimitExceeded");
  CHECK(state() == "DescribeInstances: HTTP 503: RequestLimitExceeded");
  start_with_keys();
  reply_error(403, "SignatureDoesNotMatch", "ENTRY SECRET\nSES/SION SES%2FSION");
  CHECK(state() == "DescribeInstances: HTTP 403: SignatureDoesNotMatch: *** *** *** ***");
}

TEST_CASE_METHOD(AwsDialogue, "IMDSv2 gives the region and the role, without a proxy", "[cloud]") {
  environment["HTTP_PROXY"] = "proxy.test";
  start_aws("");
  CHECK(state() == "PUT http://imds.test/latest/api/token");
  CHECK(header("X-aws-ec2-metadata-token-ttl-seconds") == "300");
  reply(200, "TOKEN");
  CHECK(state() == "GET http://imds.test/latest/dynamic/instance-identity/document");
  reply(200, R"({"region":"eu-west-1"})");
  reply(200, "joiner\n");
  CHECK(state() == "GET http://imds.test/latest/meta-data/iam/security-credentials/joiner");
  CHECK(header("X-aws-ec2-metadata-token") == "TOKEN");
  CHECK(step.request.proxies.http_proxy.empty());
  reply(200, kRoleKeys);
  check_signer("ROLE", "eu-west-1");
  CHECK(header("X-Amz-Security-Token") == "SESSION");
  CHECK(step.request.proxies.http_proxy == "proxy.test");
}

TEST_CASE_METHOD(AwsDialogue, "IMDSv1 is the fallback unless it is disabled", "[cloud]") {
  start_aws("region=r metadata_endpoint=http://own.test");
  reply(405);
  CHECK_THAT(state(), Catch::StartsWith("GET http://own.test/latest/meta-data/"));
  start_aws();
  for (int i = 0; i < kDefaultAttempts; ++i) reply(Status(Code::kDeadlineExceeded, "timeout"));
  reply(401, "SECRET");
  CHECK_THAT(state(), Catch::EndsWith("check the hop limit): HTTP 401"));
  environment["AWS_EC2_METADATA_V1_DISABLED"] = "true";
  start_aws();
  reply(405);
  CHECK_THAT(state(), Catch::EndsWith("IMDSv2 token: HTTP 405"));
  environment["AWS_EC2_METADATA_DISABLED"] = "true";
  start_aws();
  CHECK_THAT(state(), Catch::EndsWith("AWS_EC2_METADATA_DISABLED is set"));
}

TEST_CASE_METHOD(AwsDialogue, "each source of credentials overrides the previous one", "[cloud]") {
  write("/run/token", "JWT\n");
  environment.insert({{"ECS_CONTAINER_METADATA_URI_V4", "http://task.test/v4"},
                      {"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1/keys"},
                      {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "/run/token"}});
  start_aws("");
  CHECK(state() == "GET http://task.test/v4/task");
  reply(200, R"({"TaskARN":"arn:aws:ecs:us-west-2:1:task/c/2"})");
  CHECK(state() == "GET http://127.0.0.1/keys");
  CHECK(header("Authorization") == "JWT");
  reply(200, kRoleKeys);
  check_signer("ROLE", "us-west-2");

  environment.insert({{"AWS_WEB_IDENTITY_TOKEN_FILE", "/run/token"}, {"AWS_ROLE_ARN", "arn:x"}});
  start_aws();
  CHECK_THAT(step.request.body, Catch::Contains("&RoleArn=arn%3Ax&WebIdentityToken=JWT&"));
  reply(200, R"(<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>WEB</AccessKeyId><SecretAccessKey>SECRET</SecretAccessKey>
      </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>)");
  check_signer("WEB");

  environment["AWS_PROFILE"] = "p";
  write("/home/.aws/config",
        "[profile p]\nregion = file ; note\ns3 =\n  region = nested\naws_session_token = OLD\n");
  write("/home/.aws/credentials",
        "\xEF\xBB\xBF[p]\r\n AWS_ACCESS_KEY_ID = \"FILE\"\r\naws_secret_access_key=SECRET\r\n"
        "[default]\r\naws_access_key_id=OTHER");
  start_aws("");
  check_signer("FILE", "file");
  CHECK(header("X-Amz-Security-Token").empty());

  environment.insert(
      {{"AWS_ACCESS_KEY_ID", "ENV"}, {"AWS_SECRET_ACCESS_KEY", "SECRET"}, {"AWS_REGION", "env"}});
  start_aws("");
  check_signer("ENV", "env");
  start_with_keys();
  check_signer("ENTRY");
}

TEST_CASE_METHOD(AwsDialogue, "a broken source of credentials is named, and no other is tried", "[cloud]") {
  environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://keys.test/SECRET";
  const std::pair<const char*, const char*> cases[] = {
      {"credential_process = SECRET", "credential_process in profile \"default\" is not supported"},
      {"sso_session = s", "join by a DNS name"},
      {"role_arn = r\nsource_profile = p", "role_arn in profile"},
      {"aws_secret_access_key = SECRET", "the access key ID is missing"},
      {"aws_secret_access_key = SECRET\xC2\xA0", "line 2: a character is not ASCII"},
      {"SECRET", "/home/.aws/credentials: line 2: expected key = value"},
      {"", "AWS_CONTAINER_CREDENTIALS_FULL_URI must be"}};
  for (const auto& row : cases) {
    write("/home/.aws/credentials", std::string("[default]\n") + row.first);
    start_aws();
    CHECK_THAT(state(), Catch::Contains(row.second) && !Catch::Contains("SECRET"));
  }
  environment["AWS_PROFILE"] = "absent";
  start_aws();
  CHECK(state() == "AWS_PROFILE: profile \"absent\" is not defined");
}

TEST_CASE_METHOD(AwsDialogue, "the most specific endpoint is used", "[cloud]") {
  environment["AWS_ENDPOINT_URL_EC2"] = "http://ec2.test";
  start_with_keys("service=ecs");
  CHECK(state() == "POST http://aws.test/");
  start_with_keys();
  CHECK(state() == "POST http://ec2.test/");
  start_with_keys("endpoint=own.test:1");
  CHECK(state() == "POST https://own.test:1/");
}

TEST_CASE("host names follow the region's partition", "[cloud]") {
  CHECK(aws_host("ec2", "eu-west-1", false, false) == "ec2.eu-west-1.amazonaws.com");
  CHECK(aws_host("ecs", "cn-north-1", false, false) == "ecs.cn-north-1.amazonaws.com.cn");
  CHECK(aws_host("sts", "us-east-1", true, true) == "sts-fips.us-east-1.api.aws");
  CHECK(aws_host("ec2", "us-gov-west-1", true, false) == "ec2.us-gov-west-1.amazonaws.com");
}

}  // namespace
}  // namespace discovery::cloud
