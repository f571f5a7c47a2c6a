#pragma once

/// \file
/// The calls of the Amazon S3 API that store, read, list and delete objects
/// (https://docs.aws.amazon.com/AmazonS3/latest/API/).

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/cloud/aws_client.h"
#include "lib/agent/cloud/aws_identity.h"
#include "lib/agent/cloud/lookup.h"
#include "lib/agent/cloud/s3_settings.h"

namespace discovery::cloud {

/// A multipart upload.
struct S3Upload {
  std::string key{}, id{};
  std::vector<std::string> etags{};  ///< of the parts so far
};

/// The URL of a bucket at a service's base URL. The bucket goes into the host name unless that cannot work or
/// `force_path_style` is set. Pure.
health::Url s3_bucket_url(health::Url service, const std::string& bucket, bool force_path_style);

/// Calls one bucket in steps for a StepRunner. Each request has a timeout and is retried; a call that still
/// fails ends the chain with an error that names the operation and, where known, the remedy. Credentials are
/// looked up with the first call and renewed during long transfers. Threads: as Lookup.
class S3Client {
 public:
  using Next = std::function<Step()>;

  static constexpr Duration kTimeout = std::chrono::seconds(30);        ///< of a request without bulk data
  static constexpr Duration kTimeoutPerMib = std::chrono::seconds(16);  ///< in addition
  static constexpr Duration kMaxTimeout = std::chrono::minutes(5);      ///< of any request
  static constexpr std::size_t kReadBytes = std::size_t{4} << 20;       ///< per request of read()
  static constexpr int kMaxPages = 1000;                                ///< of a listing

  /// The arguments must outlive it, and it must outlive its steps.
  S3Client(const S3Settings& settings, const Variables& variables, env::Env& env);
  S3Client(const S3Client&) = delete;
  S3Client& operator=(const S3Client&) = delete;

  /// put() and complete_upload() do not replace an object, if the storage has conditional writes. That is no
  /// error, since a try whose response was lost may have created it: read the object to learn the outcome.
  Step put(const std::string& key, std::string content, const Next& next);
  /// Sets `upload.id`. `upload` must outlive the steps, here and below.
  Step begin_upload(S3Upload& upload, const Next& next);
  Step upload_part(S3Upload& upload, std::string content, const Next& next);
  Step complete_upload(const S3Upload& upload, const Next& next);
  /// An upload that no longer exists is no error.
  Step abort_upload(const S3Upload& upload, const Next& next);
  /// Passes on the first page of unfinished uploads whose keys start with `prefix`.
  Step list_uploads(const std::string& prefix, const std::function<Step(std::vector<S3Upload>)>& next);

  /// Passes an object to `take` in pieces; an error of `take` ends the chain. kNotFound.
  using Take = std::function<Status(std::string_view piece, bool last)>;
  Step read(const std::string& key, const Take& take, const Next& next) {
    return read_from(0, key, take, next);
  }
  /// Passes every key that starts with `prefix` to `take`.
  using TakeKey = std::function<void(const std::string&)>;
  Step list(const std::string& prefix, const TakeKey& take, const Next& next) {
    return list_from(0, "", prefix, take, next);
  }
  /// An object that does not exist is no error.
  Step remove(const std::string& key, const Next& next);

  /// `outcome` as one short line without credentials. Every error of a chain must pass through here.
  Status redact(const Status& outcome) const;

 private:
  using Headers = std::vector<std::pair<std::string, std::string>>;
  using OnResponse = std::function<Step(const http1::ClientResponse&)>;
  struct Call {
    const char* operation;
    const char* permission;
    const char* method;
    std::string key{}, query{};  ///< the query is canonical, see sign_request()
    Headers headers{};
    std::string body{};
    Duration extra_time{};  ///< for the server's work besides receiving the body
    std::vector<std::string_view> tolerated_errors{};
  };

  Step call(Call call, const OnResponse& next);
  Step create_object(Call plain, const Next& next);
  Step authenticate(const Next& next);
  Step send(Call call, const OnResponse& next);
  Headers new_object_headers() const;
  Step read_from(std::uint64_t offset, const std::string& key, const Take& take, const Next& next);
  Step list_from(int page, const std::string& token, const std::string& prefix, const TakeKey& take,
                 const Next& next);

  const S3Settings& settings_;
  Entry entry_;
  Lookup lookup_;
  std::optional<AwsClient> aws_;
  std::optional<AwsIdentity> identity_;
  std::optional<Duration> authenticated_at_;
  std::shared_ptr<const tls::Context> tls_;
  health::Url url_;
};

}  // namespace discovery::cloud
