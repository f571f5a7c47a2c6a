// Linux's faster or atomic versions of the functions in plain/posix.cc.

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>

#include "lib/foundation/os/datagrams.h"
#include "lib/foundation/os/events.h"
#include "lib/foundation/os/files.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/process.h"
#include "lib/foundation/os/random.h"
#include "lib/foundation/os/sockets.h"
#include "lib/foundation/os/threads.h"
#include "lib/foundation/os/unix.h"

namespace discovery::os {
namespace {

class EventFd final : public Event {
 public:
  explicit EventFd(Handle handle) : handle_(handle) {}
  ~EventFd() override { ::close(handle_); }

  Handle handle() const noexcept override { return handle_; }
  void set() noexcept override { ::eventfd_write(handle_, 1); }
  void clear() noexcept override {
    eventfd_t count = 0;
    ::eventfd_read(handle_, &count);
  }

 private:
  const Handle handle_;
};

class SignalFd final : public SignalReceiver {
 public:
  explicit SignalFd(Handle handle) : handle_(handle) {}
  ~SignalFd() override { ::close(handle_); }

  Handle handle() const noexcept override { return handle_; }
  int take() noexcept override {
    signalfd_siginfo info{};
    return ::read(handle_, &info, sizeof info) == sizeof info ? static_cast<int>(info.ssi_signo) : 0;
  }

 private:
  const Handle handle_;
};

/// Whether sync_file_range(2) is known to write. On overlayfs and ZFS it silently does nothing.
bool writes_ranges(Handle file) {
  constexpr int kExt4 = 0xef53, kXfs = 0x58465342;  // of <linux/magic.h>, which musl does not include
  struct statfs about {};
  return ::fstatfs(file, &about) == 0 && (about.f_type == kExt4 || about.f_type == kXfs);
}

mmsghdr* kernel_messages(std::span<Message> messages) {
  static_assert(sizeof(Message) == sizeof(mmsghdr) && offsetof(Message, size) == offsetof(mmsghdr, msg_len));
  return reinterpret_cast<mmsghdr*>(messages.data());
}

}  // namespace

bool sync_data(Handle file) { return ::fdatasync(file) == 0; }

bool write_back(Handle file) {
  if (writes_ranges(file)) {
    if (::sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0) return true;
    if (errno != EPERM) return false;  // EPERM comes from a sandbox
  }
  errno = ENOSYS;
  return false;
}

void drop_cache(Handle file, std::uint64_t offset, std::uint64_t length) {
  (void)::posix_fadvise(file, static_cast<off_t>(offset), static_cast<off_t>(length), POSIX_FADV_DONTNEED);
}

bool is_open_only_here(Handle file) {
  // Only a file's sole user gets a write lease. Breaking it raises SIGIO, which would end the process; SIGURG
  // is ignored by default.
  return ::fcntl(file, F_SETSIG, SIGURG) == 0 && ::fcntl(file, F_SETLEASE, F_WRLCK) == 0 &&
         ::fcntl(file, F_SETLEASE, F_UNLCK) == 0;
}

Handle open_anonymous_file(const char* label, std::string_view content) {
  Handle file = ::memfd_create(label, MFD_CLOEXEC);
  if (file == kNoHandle && (errno == ENOSYS || errno == EPERM)) file = open_unlinked_file();
  return fill_file(file, content);
}

Handle open_socket(int family, int type) { return ::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); }

Handle accept_socket(Handle listener, sockaddr* peer, std::uint32_t* peer_size) {
  return ::accept4(listener, peer, peer_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

bool connect_socket(Handle socket, const sockaddr* peer, std::uint32_t peer_size) {
  if (::connect(socket, peer, peer_size) == 0) return true;
  // A local TCP connection is established or refused at once, but only a second call reports that.
  if (errno == EINPROGRESS && ::connect(socket, peer, peer_size) == 0) return true;
  if (errno == EALREADY) errno = EINPROGRESS;
  return false;
}

void set_quick_ack(Handle socket, bool enabled) {
  const int value = enabled ? 1 : 0;
  ::setsockopt(socket, IPPROTO_TCP, TCP_QUICKACK, &value, sizeof value);
}

std::uint16_t service_port(const std::string& name, const char* protocol) {
  servent entry{};
  servent* found = nullptr;
  std::array<char, 1024> buffer{};
  ::getservbyname_r(name.c_str(), protocol, &entry, buffer.data(), buffer.size(), &found);
  if (found == nullptr) return 0;
  return ntohs(static_cast<std::uint16_t>(entry.s_port));
}

int receive_messages(Handle socket, std::span<Message> messages) {
  return ::recvmmsg(socket, kernel_messages(messages), static_cast<unsigned>(messages.size()), MSG_DONTWAIT,
                    nullptr);
}

int send_messages(Handle socket, std::span<Message> messages) {
  return ::sendmmsg(socket, kernel_messages(messages), static_cast<unsigned>(messages.size()), MSG_NOSIGNAL);
}

std::unique_ptr<Event> Event::open() {
  const Handle handle = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  return handle == kNoHandle ? nullptr : std::make_unique<EventFd>(handle);
}

std::unique_ptr<SignalReceiver> SignalReceiver::open(std::span<const int> signals) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : signals) sigaddset(&set, number);
  const Handle handle = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  return handle == kNoHandle ? nullptr : std::make_unique<SignalFd>(handle);
}

// A condition variable would need a third system call for each wake-up.
struct Semaphore::State {
  sem_t semaphore{};
};

Semaphore::Semaphore() : state_(std::make_unique<State>()) { ::sem_init(&state_->semaphore, 0, 0); }
Semaphore::~Semaphore() { ::sem_destroy(&state_->semaphore); }

void Semaphore::wait() noexcept {
  while (::sem_wait(&state_->semaphore) != 0 && errno == EINTR) {
  }
}

void Semaphore::post() noexcept { ::sem_post(&state_->semaphore); }

void advise_huge_pages(void* memory, std::size_t size) noexcept { ::madvise(memory, size, MADV_HUGEPAGE); }

bool open_pipe(std::array<Handle, 2>& ends) { return ::pipe2(ends.data(), O_CLOEXEC) == 0; }

// Fails before Linux 5.3 and in some sandboxes.
Handle open_exit_handle(int child_id) { return static_cast<Handle>(::syscall(SYS_pidfd_open, child_id, 0)); }

bool fill_random(std::span<std::byte> bytes) {
  while (!bytes.empty()) {
    // Requests over 256 bytes may be short or interrupted.
    const ssize_t got = ::getrandom(bytes.data(), bytes.size(), 0);
    if (got < 0 && errno != EINTR) return false;
    if (got > 0) bytes = bytes.subspan(static_cast<std::size_t>(got));
  }
  return true;
}

}  // namespace discovery::os
