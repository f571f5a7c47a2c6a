#include "lib/foundation/logfile/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

namespace discovery {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kDefaultName = "consul.log";

bool is_number(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Whether a regular file ends inside a line, as it may after a loss of power.
bool has_torn_line(const std::string& path, off_t size) {
  const int file = size > 0 ? ::open(path.c_str(), O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return false;
  char last = '\n';
  const bool torn = ::pread(file, &last, 1, size - 1) == 1 && last != '\n';
  ::close(file);
  return torn;
}

}  // namespace

LogFile::Descriptor::~Descriptor() {
  if (number >= 0) ::close(number);
}

LogFile::LogFile(Options options) : options_(std::move(options)) {
  std::error_code ignored;
  fs::path path = options_.path;
  if (!path.has_filename() || fs::is_directory(path, ignored)) path /= kDefaultName;
  current_ = path.string();
  extension_ = path.has_extension() ? path.extension().string() : ".log";
  prefix_ = (path.parent_path() / path.stem()).string() + "-";
}

Result<LogFile> LogFile::open(Options options) {
  LogFile log(std::move(options));
  log.prune();
  if (Status begun = log.begin(); !begun.ok()) return begun;
  return log;
}

Status LogFile::failure(std::string_view action, int error) const {
  return {error == EACCES ? Code::kPermissionDenied : Code::kUnavailable,
          "cannot " + std::string(action) + " the log file " + current_ + ": " +
              std::generic_category().message(error)};
}

Status LogFile::begin() {
  begun_ = options_.clock();
  written_ = 0;
  const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (options_.waits ? 0 : O_NONBLOCK);
  file_ = Descriptor(::open(current_.c_str(), flags, options_.mode));
  struct stat facts {};
  if (file_.number < 0 || ::fstat(file_.number, &facts) != 0) return failure("open", errno);
  if (!S_ISREG(facts.st_mode)) return {};
  written_ = facts.st_size;
  if (has_torn_line(current_, facts.st_size) && ::write(file_.number, "\n", 1) == 1) ++written_;
  return {};
}

bool LogFile::follow_path() {
  struct stat named {};
  struct stat open {};
  if (file_.number < 0 || ::fstat(file_.number, &open) != 0 || !S_ISREG(open.st_mode)) return false;
  written_ = open.st_size;
  const bool gone = ::stat(current_.c_str(), &named) != 0;
  if (gone ? errno != ENOENT : named.st_ino == open.st_ino && named.st_dev == open.st_dev) return false;
  file_ = Descriptor();
  written_ = exempt_ = 0;
  ++generation_;
  return true;
}

void LogFile::rotate() {
  exempt_ = 0;
  ++generation_;
  std::error_code ignored;  // the log then continues in the same file
  // A link, device or pipe stays open: the reader of a pipe would take its closing for the end.
  if (!fs::is_regular_file(fs::symlink_status(current_, ignored))) return;
  file_ = Descriptor();
  const auto number = std::chrono::nanoseconds(options_.clock().time_since_epoch()).count();
  fs::rename(current_, prefix_ + std::to_string(number) + extension_, ignored);
  prune();
}

Status LogFile::append(std::string_view& lines) {
  follow_path();
  const bool full = options_.max_bytes > 0 && written_ - exempt_ >= options_.max_bytes;
  const bool due = full || options_.clock() - begun_ >= options_.max_age;
  // An empty file is kept: on a full disk, a series of them would displace all that have content.
  if (due && written_ == 0) begun_ = options_.clock();
  if (due && written_ > 0) rotate();
  if (file_.number < 0) {
    std::error_code ignored;  // begin() reports the cause
    fs::create_directories(fs::path(current_).parent_path(), ignored);
    if (Status status = begin(); !status.ok()) return status;
  }
  if (!disk_.has_room(file_.number, lines.size())) {
    return {Code::kUnavailable,
            "cannot write the log file " + current_ + ": the remaining disk space is reserved for Raft"};
  }
  std::size_t done = 0;
  Status status;
  while (done < lines.size() && status.ok()) {
    const ssize_t count = ::write(file_.number, lines.data() + done, lines.size() - done);
    if (count > 0) done += static_cast<std::size_t>(count);
    if (count == 0 || (count < 0 && errno != EINTR)) status = failure("write", count == 0 ? EIO : errno);
  }
  const std::size_t whole = status.ok() ? done : lines.substr(0, done).rfind('\n') + 1;
  // Truncation fails for a pipe, whose reader gets the rest of the line later.
  if (whole < done && ::ftruncate(file_.number, written_ + static_cast<off_t>(whole)) == 0) done = whole;
  written_ += static_cast<std::int64_t>(done);
  lines.remove_prefix(done);
  return status;
}

void LogFile::prune() const {
  if (options_.max_files == 0) return;
  const fs::path prefix = prefix_;
  const std::string name = prefix.filename().string();
  const fs::path directory = prefix.has_parent_path() ? prefix.parent_path() : fs::path(".");
  std::vector<fs::path> files;
  std::error_code failed;
  for (fs::directory_iterator one(directory, failed), end; !failed && one != end; one.increment(failed)) {
    const std::string file = one->path().filename().string();
    if (file.size() < name.size() + extension_.size()) continue;
    const std::string_view middle =
        std::string_view(file).substr(name.size(), file.size() - name.size() - extension_.size());
    if (file.starts_with(name) && file.ends_with(extension_) && is_number(middle)) {
      files.push_back(one->path());
    }
  }
  // Their numbers have the same length, for centuries.
  std::sort(files.begin(), files.end());
  const std::size_t kept = options_.max_files < 0 ? 0 : static_cast<std::size_t>(options_.max_files);
  for (std::size_t i = 0; i + kept < files.size(); ++i) fs::remove(files[i], failed);
}

}  // namespace discovery
