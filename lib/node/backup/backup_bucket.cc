// Backups in an S3 bucket. S3 cannot rename, so an object is verified under its final name.

#include <chrono>
#include <optional>
#include <utility>

#include "lib/agent/cloud/s3_client.h"
#include "lib/foundation/base/digest.h"
#include "lib/node/backup/backup_store.h"

namespace discovery::node {
namespace {

class BucketStore final : public BackupStore {
 public:
  BucketStore(env::Env& env, cloud::S3Settings settings, std::string key_prefix, const BackupNames& names,
              cloud::Variables variables)
      : env_(env),
        settings_(std::move(settings)),
        folder_(std::move(key_prefix)),
        names_(names),
        variables_(std::move(variables)) {
    if (!folder_.empty() && !folder_.ends_with('/')) folder_ += '/';
  }

  Status prepare() override {
    if (settings_.ca_file.empty()) return {};
    const auto context = tls::Context::create({.ca_file = settings_.ca_file});
    return context.ok() ? Status() : cloud::prefixed("snapshot_s3.ca_file", context.status());
  }
  std::string_view setting() const override { return "snapshot_s3"; }
  std::string locate(const std::string& name) const override {
    return "s3://" + settings_.bucket + "/" + folder_ + name;
  }

  cloud::Step list(std::vector<BackupName>& found) override {
    client_.emplace(settings_, variables_, env_);  // so that changed credentials and files take effect
    const auto take = [this, &found](const std::string& key) {
      std::optional<BackupName> name = own_name(key);
      if (name) found.push_back(*std::move(name));
    };
    return client_->list(folder_ + names_.prefix(), take, finished);
  }

  cloud::Step verify(const std::string& name, BackupFacts& facts) override {
    return read_back(folder_ + name, facts, finished);
  }
  cloud::Step remove(const std::string& name) override { return client_->remove(folder_ + name, finished); }

  cloud::Step append(const std::string& name, const std::string& /*origin*/, std::string_view piece,
                     bool last, BackupFacts& facts) override {
    if (!transfer_) transfer_.emplace().upload.key = folder_ + name;
    transfer_->digest.add(piece);
    transfer_->buffer += piece;
    if (!last) return transfer_->buffer.size() < part_bytes() ? Status() : send_part(finished);
    transfer_->facts = &facts;
    sent_key_ = transfer_->upload.key;
    sent_sha256_ = transfer_->digest.finish();
    if (transfer_->upload.id.empty()) {
      return client_->put(transfer_->upload.key, std::move(transfer_->buffer),
                          [this] { return verify_new(); });
    }
    return transfer_->buffer.empty() ? complete() : send_part([this] { return complete(); });
  }

  cloud::Step discard() override {
    interrupted_at_ = env_.clock().wall();  // there may be an upload whose ID never arrived
    std::vector<cloud::S3Upload> uploads;
    if (transfer_ && !transfer_->upload.id.empty()) uploads.push_back(transfer_->upload);
    transfer_.reset();
    return abort_uploads(std::move(uploads), finished);
  }

  cloud::Step remove_leftovers() override {
    if (!interrupted_at_) return Status();
    const auto until = static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(*interrupted_at_));
    return client_->list_uploads(folder_ + names_.prefix(),
                                 [this, until](std::vector<cloud::S3Upload> uploads) {
                                   std::erase_if(uploads, [&](const cloud::S3Upload& upload) {
                                     const std::optional<BackupName> name = own_name(upload.key);
                                     return !name || name->unix_seconds > until;
                                   });
                                   // After finding any, look again next time: the listing may have had more
                                   // pages.
                                   if (uploads.empty()) interrupted_at_.reset();
                                   return abort_uploads(std::move(uploads), finished);
                                 });
  }

  Status redact(const Status& outcome) const override { return client_ ? client_->redact(outcome) : outcome; }

 private:
  using Next = cloud::S3Client::Next;

  struct Transfer {
    cloud::S3Upload upload;  ///< without an ID while the archive fits into one request
    std::string buffer;
    base::Sha256 digest;
    BackupFacts* facts;  ///< set with the last piece
  };

  static cloud::Step finished() { return Status(); }

  std::optional<BackupName> own_name(std::string_view key) const {
    if (!key.starts_with(folder_)) return std::nullopt;
    std::optional<BackupName> name = names_.parse(key.substr(folder_.size()));
    return name && name->names_node ? name : std::nullopt;
  }

  /// S3 takes 10,000 parts of 5 MiB to 5 GiB. Doubling after each thousand reaches nearly 5 TiB.
  std::size_t part_bytes() const {
    constexpr std::size_t kSmallestPart = std::size_t{5} << 20, kPartsPerSize = 1000;
    return kSmallestPart << (transfer_->upload.etags.size() / kPartsPerSize);
  }

  cloud::Step send_part(const Next& next) {
    const auto send = [this, next] {
      return client_->upload_part(transfer_->upload, std::exchange(transfer_->buffer, {}), next);
    };
    return transfer_->upload.id.empty() ? client_->begin_upload(transfer_->upload, send) : send();
  }

  cloud::Step complete() {
    return client_->complete_upload(transfer_->upload, [this] { return verify_new(); });
  }

  cloud::Step verify_new() {
    return read_back(transfer_->upload.key, *transfer_->facts, [this] {
      transfer_.reset();
      return finished();
    });
  }

  /// Verifies an archive's own checksums and, for the latest upload, that it is the one that was sent.
  cloud::Step read_back(const std::string& key, BackupFacts& facts, const Next& next) {
    const std::string sha256 = key == sent_key_ ? sent_sha256_ : "";
    const auto take = [sha256, inspector = std::make_shared<BackupInspector>(facts),
                       digest = std::make_shared<base::Sha256>()](std::string_view piece, bool last) {
      digest->add(piece);
      Status status = inspector->add(piece, last);
      if (status.ok() && last && !sha256.empty() && digest->finish() != sha256)
        status = {Code::kConflict, "the stored archive differs from what was uploaded"};
      return status;
    };
    return client_->read(key, take, next);
  }

  cloud::Step abort_uploads(std::vector<cloud::S3Upload> uploads, const Next& next) {
    if (uploads.empty()) return next();
    const cloud::S3Upload upload = std::move(uploads.back());
    uploads.pop_back();
    return client_->abort_upload(
        upload, [this, uploads = std::move(uploads), next] { return abort_uploads(uploads, next); });
  }

  env::Env& env_;
  const cloud::S3Settings settings_;
  std::string folder_;
  const BackupNames& names_;
  const cloud::Variables variables_;
  std::optional<cloud::S3Client> client_;
  std::optional<Transfer> transfer_;
  std::string sent_key_, sent_sha256_;  ///< of the latest upload
  /// The start or the last failure, while uploads may be left from it. Later ones are another cluster's.
  std::optional<std::chrono::system_clock::time_point> interrupted_at_ = env_.clock().wall();
};

}  // namespace

std::unique_ptr<BackupStore> make_bucket_store(env::Env& env, cloud::S3Settings settings,
                                               std::string key_prefix, const BackupNames& names,
                                               cloud::Variables variables) {
  return std::make_unique<BucketStore>(env, std::move(settings), std::move(key_prefix), names,
                                       std::move(variables));
}

}  // namespace discovery::node
