#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <atomic>
#include <csignal>
#include <future>
#include <optional>
#include <thread>

#include <catch2/catch.hpp>

#include "lib/foundation/env/asio_resolver.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/posix_sockets.h"
#include "lib/foundation/os/files.h"
#include "tests/unit/foundation/env/world.h"

namespace discovery::env {
namespace {

/// Runs `body` on a thread on which one system call fails with `error`.
void with_failing_call(unsigned call, unsigned error, const std::function<void()>& body) {
  std::array<sock_filter, 4> code{{{BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
                                   {BPF_JMP | BPF_JEQ, 0, 1, call},
                                   {BPF_RET, 0, 0, SECCOMP_RET_ERRNO | error},
                                   {BPF_RET, 0, 0, SECCOMP_RET_ALLOW}}};
  const sock_fprog program{4, code.data()};
  std::async(std::launch::async, [&] {
    REQUIRE(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    REQUIRE(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0);
    body();
  }).get();
}

Result<ProcessResult> run_failing_script() {
  RealWorld world;
  std::optional<Result<ProcessResult>> result;
  const auto process =
      world.server().spawn({.arguments = {"sh", "-c", "echo bad; exit 2"}},
                           [&](Result<ProcessResult> ended) { result.emplace(std::move(ended)); });
  REQUIRE(world.run_until([&] { return result.has_value(); }));
  return *result;
}

struct CountingLog final : LogSink {
  void write(Level, std::string_view, std::string_view) noexcept override { ++lines; }
  int lines = 0;
};

TEST_CASE("An exit status that the kernel discarded is an error", "[process]") {
  const auto before = std::signal(SIGCHLD, SIG_IGN);
  const auto result = run_failing_script();
  std::signal(SIGCHLD, before);
  CHECK(result.status().message().find("ignores SIGCHLD") != std::string::npos);
}

TEST_CASE("Programs run without pidfd_open", "[process][seccomp]") {
  with_failing_call(SYS_pidfd_open, ENOSYS, [] {
    const auto result = run_failing_script();
    REQUIRE(result.ok());
    CHECK(result->exit_code == 2);
    CHECK(result->output == "bad\n");
  });
}

TEST_CASE("Anonymous files work without memfd_create", "[process][seccomp]") {
  with_failing_call(SYS_memfd_create, ENOSYS, [] {
    const UniqueFd file(os::open_anonymous_file("test", "x"));
    char byte = 0;
    CHECK(::read(file.get(), &byte, 1) == 1);
    CHECK(byte == 'x');
  });
}

TEST_CASE("An unsupported file operation warns once, and an I/O error fails", "[files][seccomp]") {
  const unsigned call = GENERATE(as<unsigned>(), SYS_fsync, SYS_fallocate, SYS_flock);
  const unsigned error = GENERATE(as<unsigned>(), EINVAL, EOPNOTSUPP, EIO);
  CAPTURE(call, error);
  const RealWorld world;
  const auto log = std::make_shared<CountingLog>();
  PosixFiles files(log);
  with_failing_call(call, error, [&] {
    for (const char* name : {"/a", "/b"}) {
      const auto file = files.open(world.directory() + name, Files::Access::kWrite);
      const bool worked = file.ok() && (*file)->preallocate(4096, File::Zeros::kWritten).ok() &&
                          files.lock_directory(world.directory()).ok();
      CHECK(worked == (error != EIO));
    }
  });
  CHECK(log->lines == (error == EIO ? 0 : 1));
}

TEST_CASE("A slow name delays no other name and is looked up once", "[resolver]") {
  const auto loop = std::make_shared<AsioLoop>(nullptr);
  std::promise<void> release;
  std::atomic<int> lookups = 0;
  std::vector<std::string> answered;
  {
    AsioResolver resolver(*loop, [&, released = release.get_future().share()](const std::string& name) {
      ++lookups;
      if (name == "slow") released.wait_for(std::chrono::seconds(20));
      return AsioResolver::Addresses{name};
    });
    for (const char* name : {"slow", "slow", "fast"}) {
      resolver.resolve(name, [&](const Result<AsioResolver::Addresses>& found) {
        answered.push_back(found->front());
        if (answered.back() == "fast") release.set_value();
      });
    }
    loop->io.run();
  }
  CHECK(answered == std::vector<std::string>{"fast", "slow", "slow"});
  CHECK(lookups == 2);
}

TEST_CASE("Either wildcard serves both IP families", "[sockets]") {
  const bool has_ipv6 = open_listener({"::1", 0}, {}).ok();
  const std::string wildcard = GENERATE(false, true) && has_ipv6 ? "::" : "0.0.0.0";
  const std::string client = GENERATE(false, true) && has_ipv6 ? "::1" : "127.0.0.1";
  RealWorld world;
  Acceptance server(world.server(), {wildcard, 0});
  REQUIRE(server.listener != nullptr);
  CHECK(server.listener->local().address == wildcard);
  world.client().connect({client, server.listener->local().port}, std::chrono::seconds(5),
                         [](const auto&) {});
  REQUIRE(world.run_until([&] { return !server.streams.empty(); }));
  CHECK(server.streams.front()->remote().address == client);

  const auto echo = *world.server().bind({wildcard, 0}, {});
  const auto sender = *world.client().bind({client, 0}, {});
  std::string reply;
  echo->start([&](const Datagram& datagram) { echo->send(datagram.peer, datagram.peer.address); });
  sender->start([&](const Datagram& datagram) { reply = datagram.bytes; });
  sender->send({client, echo->local().port}, "?");
  REQUIRE(world.run_until([&] { return !reply.empty(); }));
  CHECK(reply == client);

  const auto single =
      *world.server().listen({"0.0.0.0", port_free_in_both_families(world.server())}, {.dual_stack = false});
  CHECK(world.server().listen({"::1", single->local().port}, {}).ok() == has_ipv6);
}

}  // namespace
}  // namespace discovery::env
