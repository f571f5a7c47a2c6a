#include "lib/agent/cloud/s3_client.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_replace.h>
#include <nettle/md5.h>

#include "lib/agent/cloud/endpoint.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/nettle/finish.h"

namespace discovery::cloud {
namespace {

/// Metadata services replace credentials at least five minutes before they expire.
constexpr Duration kCredentialReuse = std::chrono::minutes(4);

/// Buckets with object lock require Content-MD5, and all check it.
std::string content_md5(std::string_view body) {
  md5_ctx context;
  md5_init(&context);
  md5_update(&context, body.size(), reinterpret_cast<const std::uint8_t*>(body.data()));
  return base::encode_base64(base::finish_nettle_digest(md5_digest, &context, MD5_DIGEST_SIZE));
}

/// S3 sends white space while it works, which XML does not allow before the declaration.
Result<Node> s3_document(const http1::ClientResponse& response) {
  return read_xml(base::trim(response.body));
}

/// The <Error> element of a response; empty if it has none.
Node s3_error(const http1::ClientResponse& response) {
  if (response.status == 206) return {};  // the content of an object
  Result<Node> document = s3_document(response);
  return document.ok() && document->name == "Error" ? *std::move(document) : Node();
}

bool is_transient_s3_error(const http1::ClientResponse& response) {
  const Node error = s3_error(response);
  const std::string& code = error["Code"].text;
  return code == "RequestTimeout" || code == "OperationAborted" || code == "BadDigest" ||
         code == "XAmzContentSHA256Mismatch" || code == "ConditionalRequestConflict" ||
         code == "InternalError" || code == "ServiceUnavailable" || code == "SlowDown";
}

/// A result in XML may break off, or turn into an error, after status 200 was sent.
bool is_transient_s3_result(const http1::ClientResponse& response) {
  return (response.status == 200 && !s3_document(response).ok()) || is_transient_s3_error(response);
}

std::string s3_remedy(const http1::ClientResponse& response, const Node& error, const std::string& region,
                      const char* permission) {
  const std::string& code = error["Code"].text;
  std::string actual(response.header("x-amz-bucket-region"));
  if (actual.empty()) actual = error["Region"].text;
  if (is_dns_label(actual) && actual != region)
    return "the bucket is in region " + actual + ", not " + region;
  if (response.status / 100 == 3 || code == "AuthorizationHeaderMalformed")
    return "check the region and the endpoint";
  if (code == "NoSuchBucket") return "create the bucket, or correct its name";
  if (code == "InvalidAccessKeyId") return "check the access key ID";
  if (code == "SignatureDoesNotMatch") return "check the secret access key";
  if (code == "RequestTimeTooSkewed") return "correct this host's clock";
  if (code == "ExpiredToken" || code == "InvalidToken") return "renew the credentials";
  if (code == "InvalidObjectState") return "the object is in an archival storage class";
  if (code == "AccessDenied") return std::string("the credentials need the permission ") + permission;
  return code.empty() && response.status < 500 ? "check that the endpoint serves the S3 API" : "";
}

Status s3_failure(const char* operation, const Response& response, const std::string& region,
                  const char* permission) {
  if (!response.ok()) return request_error(operation, response);
  const Node error = s3_error(*response);
  std::string detail = error["Code"].text;
  // The remedy comes before the server's text, which may be cut.
  if (const std::string remedy = s3_remedy(*response, error, region, permission); !remedy.empty())
    detail += detail.empty() ? remedy : " (" + remedy + ")";
  if (!error["Message"].text.empty()) detail += ": " + error["Message"].text;
  const Status failure = request_error(operation, response, detail);
  return {error["Code"].text == "NoSuchKey" ? Code::kNotFound : failure.code(), failure.message()};
}

/// The result of `operation`, whose root element is `root`.
Result<Node> s3_result(const std::string& operation, std::string_view root,
                       const http1::ClientResponse& response) {
  Result<Node> document = s3_document(response);
  if (document.ok() && document->name == root) return document;
  return prefixed(operation,
                  {Code::kUnavailable, "unexpected response; check that the endpoint serves the S3 API"});
}

/// The size of the whole object, if `response` holds a part of it that starts at `offset`.
std::optional<std::uint64_t> s3_object_size(const http1::ClientResponse& response, std::uint64_t offset) {
  if (response.status == 200)
    return offset == 0 ? std::optional<std::uint64_t>(response.body.size()) : std::nullopt;
  const std::uint64_t end = offset + response.body.size();
  const std::string expected = "bytes " + std::to_string(offset) + "-" + std::to_string(end - 1) + "/";
  const std::string_view range = response.header("Content-Range");
  if (response.body.empty() || !range.starts_with(expected)) return std::nullopt;
  const Result<std::uint64_t> size = base::parse_go_uint(range.substr(expected.size()));
  return size.ok() && *size >= end ? std::optional(*size) : std::nullopt;
}

}  // namespace

health::Url s3_bucket_url(health::Url service, const std::string& bucket, bool force_path_style) {
  // A wildcard certificate covers one label, so a name with dots goes into the path too.
  if (force_path_style || !is_dns_label(bucket) || service.host == "localhost" ||
      env::Endpoint::parse(service.host, 0))
    return with_path(std::move(service), "/" + bucket);
  service.host.insert(0, bucket + ".");
  service.authority.insert(0, bucket + ".");
  return service;
}

S3Client::S3Client(const S3Settings& settings, const Variables& variables, env::Env& env)
    : settings_(settings), lookup_(entry_, variables, env) {}

Status S3Client::redact(const Status& outcome) const {
  return outcome.ok() ? outcome : lookup_.result(outcome).status();
}

Step S3Client::authenticate(const Next& next) {
  identity_.reset();
  aws_.emplace(lookup_);
  if (Status status = aws_->configure(); !status.ok()) return status;
  tls_ = aws_->tls_context();
  if (!settings_.ca_file.empty()) {
    const auto context = tls::Context::create({.ca_file = settings_.ca_file});
    if (!context.ok()) return prefixed("ca_file", context.status());
    tls_ = *context;
  }
  // Other storage than Amazon's is no reason to ask the instance metadata for a region.
  const bool has_default =
      !aws_->setting("region").empty() || !lookup_.variables["AWS_DEFAULT_REGION"].empty();
  const bool needs_region = settings_.region.empty() && !settings_.endpoint.empty() && !has_default;
  entry_.pairs = {{"region", needs_region ? "us-east-1" : settings_.region},
                  {"endpoint", settings_.endpoint},
                  {"access_key_id", settings_.access_key_id},
                  {"secret_access_key", settings_.secret_access_key}};
  return identity_.emplace(lookup_, *aws_).resolve([this, next]() -> Step {
    const Result<health::Url> service = aws_->service_url("s3");
    if (!service.ok()) return service.status();
    url_ = s3_bucket_url(*service, settings_.bucket, settings_.force_path_style);
    authenticated_at_ = lookup_.clock.monotonic();
    return next();
  });
}

Step S3Client::call(Call call, const OnResponse& next) {
  lookup_.reset_request_count();
  if (authenticated_at_ && lookup_.clock.monotonic() - *authenticated_at_ < kCredentialReuse)
    return send(std::move(call), next);
  // Shared, because continuations are copied and kept, and the body is large.
  return authenticate([this, pending = std::make_shared<Call>(std::move(call)), next] {
    return send(std::move(*pending), next);
  });
}

Step S3Client::send(Call call, const OnResponse& next) {
  health::Url url = call.key.empty() ? url_ : with_path(url_, "/" + base::percent_encode(call.key, "/"));
  if (!call.query.empty()) url.target += "?" + call.query;
  Request request = make_request(call.method, url, kMaxPageBytes);
  const auto mebibytes = static_cast<std::int64_t>(call.body.size() >> 20);
  request.target.timeout = std::min(kTimeout + kTimeoutPerMib * mebibytes + call.extra_time, kMaxTimeout);
  request.target.headers = std::move(call.headers);
  if (!call.body.empty()) request.target.headers.emplace_back("Content-MD5", content_md5(call.body));
  request.body = std::move(call.body);
  request.tls = tls_;
  request.proxies = lookup_.variables.proxies();
  request.max_attempts = aws_->max_attempts();
  const bool returns_xml = call.key.empty() || request.target.method == "POST";
  request.is_transient = returns_xml ? is_transient_s3_result : is_transient_s3_error;
  // S3 accepts a signature for fifteen minutes, which outlasts the default retries.
  sign_request(request.target, request.body, aws_->credentials, aws_->region, "s3", lookup_.clock.wall());
  return lookup_.send(request,
                      [this, operation = call.operation, permission = call.permission,
                       tolerated = call.tolerated_errors, next](const Response& response) -> Step {
                        const std::string code = response.ok() ? s3_error(*response)["Code"].text : "";
                        if (response.ok() && ((response->status / 100 == 2 && code.empty()) ||
                                              std::ranges::count(tolerated, code) > 0))
                          return next(*response);
                        return s3_failure(operation, response, aws_->region, permission);
                      });
}

S3Client::Headers S3Client::new_object_headers() const {
  Headers headers{{"Content-Type", "application/octet-stream"}};
  if (!settings_.encryption.empty())
    headers.emplace_back("X-Amz-Server-Side-Encryption", settings_.encryption);
  if (!settings_.kms_key.empty())
    headers.emplace_back("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", settings_.kms_key);
  return headers;
}

/// Repeats the call without the condition for storage that refuses it.
Step S3Client::create_object(Call plain, const Next& next) {
  Call conditional = plain;
  conditional.headers.emplace_back("If-None-Match", "*");
  conditional.tolerated_errors.insert(
      conditional.tolerated_errors.end(),
      {"PreconditionFailed", "NotImplemented", "InvalidArgument", "InvalidRequest"});
  return call(std::move(conditional), [this, fallback = std::make_shared<Call>(std::move(plain)),
                                       next](const http1::ClientResponse& response) {
    if (response.status != 400 && response.status != 501) return next();
    return call(std::move(*fallback), [next](const http1::ClientResponse&) { return next(); });
  });
}

Step S3Client::put(const std::string& key, std::string content, const Next& next) {
  return create_object(
      {"PutObject", "s3:PutObject", "PUT", key, "", new_object_headers(), std::move(content)}, next);
}

Step S3Client::begin_upload(S3Upload& upload, const Next& next) {
  static constexpr const char* kOperation = "CreateMultipartUpload";
  return call(
      {kOperation, "s3:PutObject", "POST", upload.key, "uploads=", new_object_headers()},
      [&upload, next](const http1::ClientResponse& response) -> Step {
        const Result<Node> result = s3_result(kOperation, "InitiateMultipartUploadResult", response);
        if (!result.ok()) return result.status();
        upload.id = (*result)["UploadId"].text;
        return upload.id.empty() ? prefixed(kOperation, {Code::kUnavailable, "no upload ID"}) : next();
      });
}

Step S3Client::upload_part(S3Upload& upload, std::string content, const Next& next) {
  static constexpr const char* kOperation = "UploadPart";
  const std::string query = "partNumber=" + std::to_string(upload.etags.size() + 1) +
                            "&uploadId=" + base::percent_encode(upload.id);
  return call({kOperation, "s3:PutObject", "PUT", upload.key, query, {}, std::move(content)},
              [&upload, next](const http1::ClientResponse& response) -> Step {
                if (response.header("ETag").empty())
                  return prefixed(kOperation, {Code::kUnavailable, "no ETag"});
                upload.etags.emplace_back(response.header("ETag"));
                return next();
              });
}

Step S3Client::complete_upload(const S3Upload& upload, const Next& next) {
  static constexpr const char* kOperation = "CompleteMultipartUpload";
  std::string parts = R"(<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
  for (std::size_t at = 0; at < upload.etags.size(); ++at) {
    parts += "<Part><PartNumber>" + std::to_string(at + 1) + "</PartNumber><ETag>" +
             absl::StrReplaceAll(upload.etags[at], {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}}) +
             "</ETag></Part>";
  }
  parts += "</CompleteMultipartUpload>";
  // Assembling may take minutes. The upload no longer exists if an earlier try has completed it.
  return create_object({kOperation,
                        "s3:PutObject",
                        "POST",
                        upload.key,
                        "uploadId=" + base::percent_encode(upload.id),
                        {{"Content-Type", "application/xml"}},
                        std::move(parts),
                        kMaxTimeout,
                        {"NoSuchUpload"}},
                       next);
}

Step S3Client::abort_upload(const S3Upload& upload, const Next& next) {
  return call({.operation = "AbortMultipartUpload",
               .permission = "s3:AbortMultipartUpload",
               .method = "DELETE",
               .key = upload.key,
               .query = "uploadId=" + base::percent_encode(upload.id),
               .tolerated_errors = {"NoSuchUpload"}},
              [next](const http1::ClientResponse&) { return next(); });
}

Step S3Client::list_uploads(const std::string& prefix,
                            const std::function<Step(std::vector<S3Upload>)>& next) {
  static constexpr const char* kOperation = "ListMultipartUploads";
  return call({kOperation, "s3:ListBucketMultipartUploads", "GET", "",
               "prefix=" + base::percent_encode(prefix) + "&uploads="},
              [next](const http1::ClientResponse& response) -> Step {
                const Result<Node> result = s3_result(kOperation, "ListMultipartUploadsResult", response);
                if (!result.ok()) return result.status();
                std::vector<S3Upload> uploads;
                for (const Node& row : result->children) {
                  if (row.name == "Upload" && !row["UploadId"].text.empty())
                    uploads.push_back({row["Key"].text, row["UploadId"].text});
                }
                return next(std::move(uploads));
              });
}

Step S3Client::read_from(std::uint64_t offset, const std::string& key, const Take& take, const Next& next) {
  static constexpr const char* kOperation = "GetObject";
  const std::string range = "bytes=" + std::to_string(offset) + "-" + std::to_string(offset + kReadBytes - 1);
  return call(
      {kOperation,
       "s3:GetObject",
       "GET",
       key,
       "",
       {{"Range", range}},
       "",
       kTimeoutPerMib * static_cast<int>(kReadBytes >> 20),
       {"InvalidRange"}},
      [this, offset, key, take, next](const http1::ClientResponse& response) -> Step {
        if (response.status == 416 && offset == 0) {  // an empty object has no range
          const Status status = take("", true);
          return status.ok() ? next() : status;
        }
        const std::optional<std::uint64_t> size = s3_object_size(response, offset);
        if (!size)
          return prefixed(kOperation, {Code::kUnavailable, "the response is not the requested range"});
        const std::uint64_t end = offset + response.body.size();
        if (Status status = take(response.body, end == *size); !status.ok()) return status;
        return end == *size ? next() : read_from(end, key, take, next);
      });
}

Step S3Client::list_from(int page, const std::string& token, const std::string& prefix, const TakeKey& take,
                         const Next& next) {
  static constexpr const char* kOperation = "ListObjectsV2";
  if (page == kMaxPages)
    return prefixed(kOperation,
                    {Code::kResourceExhausted, "more than " + std::to_string(kMaxPages) + " pages"});
  const std::string query = (token.empty() ? "" : "continuation-token=" + base::percent_encode(token) + "&") +
                            "list-type=2&prefix=" + base::percent_encode(prefix);
  return call({kOperation, "s3:ListBucket", "GET", "", query},
              [this, page, token, prefix, take, next](const http1::ClientResponse& response) -> Step {
                const Result<Node> result = s3_result(kOperation, "ListBucketResult", response);
                if (!result.ok()) return result.status();
                for (const Node& row : result->children) {
                  if (row.name == "Contents" && row["Key"].text.starts_with(prefix)) take(row["Key"].text);
                }
                if ((*result)["IsTruncated"].text != "true") return next();
                const std::string& following = (*result)["NextContinuationToken"].text;
                if (following.empty() || following == token)
                  return prefixed(kOperation, {Code::kUnavailable,
                                               "the listing is truncated and has no new continuation token"});
                return list_from(page + 1, following, prefix, take, next);
              });
}

Step S3Client::remove(const std::string& key, const Next& next) {
  return call({.operation = "DeleteObject",
               .permission = "s3:DeleteObject",
               .method = "DELETE",
               .key = key,
               .tolerated_errors = {"NoSuchKey"}},
              [next](const http1::ClientResponse&) { return next(); });
}

}  // namespace discovery::cloud
