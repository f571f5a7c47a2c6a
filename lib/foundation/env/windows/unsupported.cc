// The parts of Env that are refused on Windows. Except for Unix sockets, only an agent uses them.

#include <utility>

#include <asio/post.hpp>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/asio_loop.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/socket_files.h"

namespace discovery::env {
namespace {

Status unsupported(const std::string& what) {
  return {Code::kFailedPrecondition, what + " is not supported on Windows"};
}

struct RefusedProcess final : Process {
  base::Lifetime lifetime;
};

}  // namespace

Status check_unix_socket_support() {
  return invalid_argument("Unix sockets are not supported on Windows; use a TCP address");
}

void remove_stale_socket(const SocketAddress& /*at*/, const std::string& /*path*/) {}

Status own_socket_file(const std::string& /*path*/, const ListenOptions& /*options*/) {
  return check_unix_socket_support();
}

Result<std::unique_ptr<File>> PosixFiles::open(const std::string& path, Access /*access*/) {
  return unsupported("random access to " + path);
}

Result<std::shared_ptr<void>> PosixFiles::lock_directory(const std::string& path) {
  return unsupported("locking the directory " + path);
}

std::unique_ptr<Process> asio_spawn(AsioLoop& loop, ProcessOptions /*options*/,
                                    UniqueFunction<void(Result<ProcessResult>)> done) {
  auto process = std::make_unique<RefusedProcess>();
  asio::post(loop.io,
             process->lifetime.guard([self = loop.shared_from_this(), done = std::move(done)]() mutable {
               self->turn([&] { done(unsupported("running a program")); });
             }));
  return process;
}

}  // namespace discovery::env
