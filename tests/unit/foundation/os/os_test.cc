// These tests hold for every implementation. tests/platforms runs them with plain POSIX calls and with musl.

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <future>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/env/posix.h"
#include "lib/foundation/os/clock.h"
#include "lib/foundation/os/datagrams.h"
#include "lib/foundation/os/events.h"
#include "lib/foundation/os/files.h"
#include "lib/foundation/os/host.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/process.h"
#include "lib/foundation/os/random.h"
#include "lib/foundation/os/sockets.h"
#include "lib/foundation/os/threads.h"

namespace discovery::os {
namespace {

using env::UniqueFd;

bool is_readable(Handle handle, int timeout_ms = 30'000) {
  pollfd wait{handle, POLLIN, 0};
  return ::poll(&wait, 1, timeout_ms) == 1;
}

bool closes_on_exec(const UniqueFd& fd) { return ::fcntl(fd.get(), F_GETFD) == FD_CLOEXEC; }
bool is_blocking(const UniqueFd& fd) { return (::fcntl(fd.get(), F_GETFL) & O_NONBLOCK) == 0; }

/// The errno of a call that returned `succeeded`, or 0.
int error_of(bool succeeded) { return succeeded ? 0 : errno; }

std::string read_some(const UniqueFd& fd) {
  std::array<char, 64> bytes{};
  const ssize_t size = ::read(fd.get(), bytes.data(), bytes.size());
  REQUIRE(size >= 0);
  return {bytes.data(), static_cast<std::size_t>(size)};
}

struct LoopbackSocket {
  explicit LoopbackSocket(int type) : fd(open_socket(AF_INET, type)) {
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::bind(fd.get(), name(), size) == 0);
    REQUIRE(::getsockname(fd.get(), name(), &size) == 0);
  }
  sockaddr* name() { return reinterpret_cast<sockaddr*>(&address); }

  UniqueFd fd;
  sockaddr_in address{};
  socklen_t size = sizeof address;
};

/// Storage for a datagram of up to 4 bytes.
struct Packet {
  Message message() {
    Message result;
    result.header.msg_name = &peer;
    result.header.msg_namelen = sizeof peer;
    result.header.msg_iov = &piece;
    result.header.msg_iovlen = 1;
    result.header.msg_control = control.data();
    result.header.msg_controllen = kDestinationBytes;
    return result;
  }

  alignas(std::max_align_t) std::array<char, kDestinationBytes> control{};
  std::array<char, 4> bytes{};
  iovec piece{bytes.data(), bytes.size()};
  sockaddr_in peer{};
};

TEST_CASE("An anonymous file has its content and no path", "[os]") {
  const std::string content = GENERATE("", "secret");
  const UniqueFd file(open_anonymous_file("test", content));
  CHECK(closes_on_exec(file));
  CHECK(read_some(file) == content);
  struct stat about {};
  REQUIRE(::fstat(file.get(), &about) == 0);
  CHECK(about.st_nlink == 0);
}

TEST_CASE("Preallocation appends zeros and never shrinks a file", "[os]") {
  const UniqueFd file(open_anonymous_file("test", "ab"));
  CHECK(preallocate(file.get(), 4));
  CHECK(preallocate(file.get(), 1));
  drop_cache(file.get(), 0, 0);
  CHECK(read_some(file) == std::string("ab\0\0", 4));
}

TEST_CASE("Syncs report success and failure", "[os]") {
  const UniqueFd file(open_anonymous_file("test", "ab"));
  CHECK(sync_file(file.get()));
  CHECK(sync_data(file.get()));
  const int error = error_of(write_back(file.get()));
  CHECK((error == 0 || error == ENOSYS));
  CHECK(error_of(sync_file(kNoHandle)) == EBADF);
  CHECK(error_of(sync_data(kNoHandle)) == EBADF);
  CHECK_FALSE(write_back(kNoHandle));
}

TEST_CASE("Modification and change times are distinct", "[os]") {
  const UniqueFd file(open_anonymous_file("test", ""));
  const std::array<std::timespec, 2> times{{{1, 0}, {2, 3000}}};
  REQUIRE(::futimens(file.get(), times.data()) == 0);
  struct stat about {};
  REQUIRE(::fstat(file.get(), &about) == 0);
  CHECK(modification_time(about).tv_nsec == 3000);
  CHECK(change_time(about).tv_sec > 2);
}

TEST_CASE("Opened and accepted sockets are non-blocking and close on exec", "[os]") {
  LoopbackSocket server(SOCK_STREAM), client(SOCK_STREAM);
  REQUIRE(::listen(server.fd.get(), 1) == 0);
  CHECK(error_of(accept_socket(server.fd.get(), nullptr, nullptr) != kNoHandle) == EAGAIN);
  const int error = error_of(connect_socket(client.fd.get(), server.name(), server.size));
  REQUIRE((error == 0 || error == EINPROGRESS));
  REQUIRE(is_readable(server.fd.get()));
  sockaddr_in peer{};
  socklen_t size = sizeof peer;
  UniqueFd accepted(accept_socket(server.fd.get(), reinterpret_cast<sockaddr*>(&peer), &size));
  CHECK(peer.sin_port == client.address.sin_port);
  for (const UniqueFd* fd : {&client.fd, &accepted}) {
    CHECK(closes_on_exec(*fd));
    CHECK_FALSE(is_blocking(*fd));
  }
}

TEST_CASE("Only service names have a port", "[os]") {
  for (const char* name : {"", "80", "99999", "no-such-service"}) CHECK(service_port(name, "tcp") == 0);
  if (::access("/etc/services", R_OK) == 0) CHECK(service_port("ssh", "tcp") == 22);
}

TEST_CASE("Batches of datagrams report truncation and stop at a failure", "[os]") {
  LoopbackSocket server(SOCK_DGRAM), client(SOCK_DGRAM);
  REQUIRE(report_destinations(server.fd.get(), AF_INET));
  std::array<Packet, 3> packets;
  std::array storage{packets[0].message(), packets[1].message(), packets[2].message()};
  const std::span<Message> messages(storage);
  CHECK(error_of(receive_messages(server.fd.get(), messages) != -1) == EAGAIN);

  for (const std::string_view text : {"truncated", "ab"})
    REQUIRE(::sendto(client.fd.get(), text.data(), text.size(), 0, server.name(), server.size) > 0);
  for (std::size_t received = 0; received < 2;) {
    REQUIRE(is_readable(server.fd.get()));
    const int count = receive_messages(server.fd.get(), messages.subspan(received));
    REQUIRE(count > 0);
    received += static_cast<std::size_t>(count);
  }
  CHECK(messages[0].header.msg_flags == MSG_TRUNC);
  CHECK(messages[0].header.msg_controllen > 0);
  CHECK(messages[1].size == 2);

  reply_from_destination(messages[0].header);
  messages[1].header.msg_namelen = 1;
  CHECK(send_messages(server.fd.get(), messages) == 1);
  CHECK(send_messages(server.fd.get(), messages.subspan(1)) == -1);
  REQUIRE(is_readable(client.fd.get()));
  CHECK(read_some(client.fd) == "trun");
}

TEST_CASE("One clear resets an event, however often it was set", "[os]") {
  const auto event = Event::open();
  REQUIRE(event);
  event->clear();
  for (const int times : {100'000, 1}) {  // the first is more than a pipe holds
    for (int i = 0; i < times; ++i) event->set();
    CHECK(is_readable(event->handle(), 0));
    event->clear();
    CHECK_FALSE(is_readable(event->handle(), 0));
  }
}

bool receives_signals() {
  constexpr std::array kSignals{SIGUSR1, SIGUSR2, SIGHUP};
  sigset_t set;
  sigemptyset(&set);
  for (const int number : kSignals) sigaddset(&set, number);
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  std::signal(SIGHUP, SIG_IGN);
  ::kill(::getpid(), SIGUSR1);
  auto receiver = SignalReceiver::open(kSignals);
  if (!receiver || !is_readable(receiver->handle()) || receiver->take() != SIGUSR1) return false;
  ::kill(::getpid(), SIGUSR2);
  if (!is_readable(receiver->handle()) || receiver->take() != SIGUSR2 || receiver->take() != 0) return false;
  receiver.reset();
  return ::pthread_sigmask(SIG_UNBLOCK, &set, nullptr) == 0;  // a leftover signal would end the process
}

TEST_CASE("A receiver gets pending and new signals, and leaves none behind", "[os]") {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(receives_signals() ? 0 : 1);
  REQUIRE(child > 0);
  if (const UniqueFd exited(open_exit_handle(child)); exited.valid()) CHECK(is_readable(exited.get()));
  int status = -1;
  ::waitpid(child, &status, 0);
  CHECK(status == 0);
}

TEST_CASE("A pipe blocks, closes on exec, and counts as two open files", "[os]") {
  const std::uint64_t before = open_file_count();
  std::array<Handle, 2> ends{};
  REQUIRE(open_pipe(ends));
  CHECK(open_file_count() == before + 2);
  CHECK(open_file_limit() >= before + 2);
  for (const Handle end : ends) {
    const UniqueFd fd(end);
    CHECK(closes_on_exec(fd));
    CHECK(is_blocking(fd));
  }
}

TEST_CASE("Each post of a semaphore ends one wait", "[os]") {
  Semaphore semaphore;
  semaphore.post();
  semaphore.post();
  auto waiter = std::async(std::launch::async, [&] {
    for (int i = 0; i < 3; ++i) semaphore.wait();
  });
  CHECK(waiter.wait_for(std::chrono::milliseconds(20)) == std::future_status::timeout);
  semaphore.post();
  waiter.get();
}

TEST_CASE("A second thread is listed by its name", "[os]") {
  CHECK(is_main_thread());
  CHECK_FALSE(std::async(std::launch::async, is_main_thread).get());
  CHECK(std::async(std::launch::async, thread_count).get() >= 2);
  const auto name_and_list = [] {
    set_thread_name("named");
    return thread_times();
  };
  const auto times = std::async(std::launch::async, name_and_list).get();
  CHECK(std::any_of(times.begin(), times.end(),
                    [](const auto& each) { return each.first.starts_with("named/"); }));
}

TEST_CASE("Random bytes fill a large buffer to its end", "[os]") {
  std::array<std::uint64_t, 101> words{};
  REQUIRE(fill_random(std::as_writable_bytes(std::span(words))));
  CHECK(std::count(words.begin(), words.end(), 0U) == 0);
}

TEST_CASE("The clock advances while the thread waits", "[os]") {
  const auto before = continuous_time();
  ::poll(nullptr, 0, 2);
  CHECK(continuous_time() - before >= std::chrono::milliseconds(1));
}

TEST_CASE("Facts about the host and the process are plausible", "[os]") {
  const ResidentMemory resident = resident_memory();
  CHECK(resident.anonymous > 0);
  CHECK(resident.total >= resident.anonymous);
  CHECK(host_memory().total > resident.total);
  CHECK_FALSE(host_processors().empty());
  CHECK(host_info().uptime_s > 0);
}

}  // namespace
}  // namespace discovery::os
