// Any bytes as a provider entry, a kubeconfig, a plugin's output, an AWS profile and the response of each
// API. No request is sent and no program is run.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "lib/agent/cloud/aws_profile.h"
#include "lib/agent/cloud/s3_client.h"
#include "tests/unit/agent/cloud/dialogue.h"

namespace discovery::cloud {
namespace {

/// A lookup ends with IP addresses, or with one line of error that does not hold the secret.
void converse(Dialogue& dialogue, const std::string& entry, int status, const std::string& body) {
  dialogue.start(entry);
  if (dialogue.step.after_program) dialogue.exited(status == 200 ? 0 : 1, body, body);
  for (int i = 0; i < 6 && dialogue.step.next; ++i) dialogue.reply(status, body);
  for (const std::string& address : dialogue.lookup->addresses) {
    if (!env::Endpoint::parse(address, 1)) std::abort();
  }
  const std::string error = dialogue.lookup->result(dialogue.step.status).status().message();
  if (error.find('\n') != std::string::npos) std::abort();
  if (entry.ends_with("SECRET") && error.find("SECRET") != std::string::npos) std::abort();
}

/// Each S3 call that reads a response ends well, or with one line of error that does not hold the secret.
void converse_with_s3(env::Env& env, int status, const std::string& text) {
  const S3Settings settings{
      .bucket = "b", .region = "r", .access_key_id = "ID", .secret_access_key = "SECRET"};
  const Variables variables([](const char*) -> const char* { return nullptr; });
  S3Client client(settings, variables, env);
  S3Upload upload{"key", "id"};
  const S3Client::Next finished = [] { return Status(); };
  const http1::ClientResponse response{
      .status = status, .headers = {{"Content-Range", text}, {"ETag", text}}, .body = text};
  for (Step step : {client.list(
                        "", [](const std::string&) {}, finished),
                    client.list_uploads("", [](const std::vector<S3Upload>&) { return Status(); }),
                    client.read(
                        "key", [](std::string_view, bool) { return Status(); }, finished),
                    client.begin_upload(upload, finished), client.upload_part(upload, "part", finished),
                    client.complete_upload(upload, finished)}) {
    for (int i = 0; i < 4 && step.next; ++i) step = step.next(response);
    const std::string error = client.redact(step.status).message();
    if (error.find('\n') != std::string::npos || error.find("SECRET") != std::string::npos) std::abort();
  }
}

void fuzz(const std::string& text) {
  if (const Result<Entry> entry = parse_entry(text); entry.ok()) {
    if (entry->redacted().find("provider=") == std::string::npos) std::abort();
  }
  const std::string aws = "provider=aws tag_key=k tag_value=v ";
  const std::string keys = "region=r access_key_id=ID secret_access_key=SECRET";
  Dialogue dialogue;
  for (const int status : {200, 206, 403}) converse_with_s3(dialogue.machine, status, text);
  dialogue.write("/home/.kube/config", kubeconfig_with(""));
  for (const int status : {200, 400}) {
    for (const std::string& entry :
         {std::string("provider=k8s"), aws, aws + keys, aws + "service=ecs " + keys})
      converse(dialogue, entry, status, text);
  }
  const std::string named = "provider=k8s kubeconfig=~/.kube/config";
  dialogue.write("/home/.kube/config",
                 kubeconfig_with("exec: {command: c, apiVersion: client.authentication.k8s.io/v1}"));
  for (const int status : {200, 400}) converse(dialogue, named, status, text);
  dialogue.write("/home/.kube/config", text);
  converse(dialogue, named, 200, pod_list({"10.0.0.1"}));
  const Result<AwsProfile> profile = parse_aws_profile(text, "default");
  if (!profile.ok() && !profile.status().message().starts_with("line ")) std::abort();
}

}  // namespace
}  // namespace discovery::cloud

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  discovery::cloud::fuzz(std::string(reinterpret_cast<const char*>(data), size));
  return 0;
}
