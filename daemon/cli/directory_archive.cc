#include "daemon/cli/directory_archive.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <fstream>
#include <string>
#include <string_view>

#include "lib/foundation/base/tar.h"
#include "lib/foundation/deflate/gzip.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/os/files.h"

namespace discovery::cli {
namespace {

Status append_gzip_member(int fd, std::string_view bytes) {
  const std::string member = base::gzip(bytes);
  if (member.empty()) return {Code::kResourceExhausted, "out of memory"};
  for (std::string_view rest = member; !rest.empty();) {
    const ssize_t written = ::write(fd, rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return env::posix_error("write", errno);
    if (written > 0) rest.remove_prefix(static_cast<std::size_t>(written));
  }
  return {};
}

Status append_tar_file(int fd, const std::filesystem::path& directory, const std::filesystem::path& file) {
  constexpr std::uint64_t kTarSizeLimit = std::uint64_t{8} << 30;
  std::error_code error;
  const std::uint64_t size = std::filesystem::file_size(file, error);
  if (error || size >= kTarSizeLimit) return env::posix_error(file.string(), error ? error.value() : EFBIG);
  Status status = append_gzip_member(fd, base::tar_header(file.lexically_relative(directory).string(), size,
                                                          std::time(nullptr), directory.filename().string()));
  std::ifstream in(file, std::ios::binary);
  std::string block(std::size_t{256} << 10, '\0');
  for (std::uint64_t left = size; status.ok() && left > 0; left -= block.size()) {
    if (left < block.size()) block.resize(left);
    if (!in.read(block.data(), static_cast<std::streamsize>(block.size())))
      return {Code::kUnavailable, "cannot read " + file.string()};
    status = append_gzip_member(fd, block);
  }
  return status.ok() ? append_gzip_member(fd, base::tar_padding(size)) : status;
}

}  // namespace

Status archive_directory(const std::filesystem::path& directory, const std::filesystem::path& archive) {
  const env::UniqueFd fd(::open(archive.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!fd.valid()) return env::posix_error("cannot create " + archive.string(), errno);
  Status status;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end;
       status.ok() && !error && at != end; at.increment(error)) {
    if (at->is_regular_file(error)) status = append_tar_file(fd.get(), directory, at->path());
  }
  if (error) status = env::posix_error(directory.string(), error.value());
  if (status.ok()) status = append_gzip_member(fd.get(), std::string(2 * base::kTarBlock, '\0'));
  if (status.ok() && !os::sync_file(fd.get())) status = env::posix_error("fsync", errno);
  if (status.ok()) return status;
  std::filesystem::remove(archive, error);
  return {status.code(), "cannot write " + archive.string() + ": " + status.message()};
}

}  // namespace discovery::cli
