// Plain POSIX versions of the functions in linux_fast.cc, for macOS and for DISCOVERY_PLAIN_POSIX.

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>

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

bool set_close_on_exec(Handle handle) { return ::fcntl(handle, F_SETFD, FD_CLOEXEC) == 0; }
bool set_non_blocking(Handle handle) { return ::fcntl(handle, F_SETFL, O_NONBLOCK) == 0; }

Handle configure_socket(Handle socket) {
  if (socket == kNoHandle || (set_close_on_exec(socket) && set_non_blocking(socket))) return socket;
  return close_after_error(socket);
}

/// A non-blocking pipe that drops bytes when it is full.
class BytePipe {
 public:
  BytePipe() = default;
  BytePipe(const BytePipe&) = delete;
  BytePipe& operator=(const BytePipe&) = delete;
  ~BytePipe() {
    for (const Handle end : ends_) {
      if (end != kNoHandle) ::close(end);
    }
  }

  bool open() { return open_pipe(ends_) && set_non_blocking(ends_[0]) && set_non_blocking(ends_[1]); }
  Handle reader() const { return ends_[0]; }
  void write(std::uint8_t byte) { [[maybe_unused]] const ssize_t written = ::write(ends_[1], &byte, 1); }

 private:
  std::array<Handle, 2> ends_{kNoHandle, kNoHandle};
};

class PipeEvent final : public Event {
 public:
  bool start() { return pipe_.open(); }

  Handle handle() const noexcept override { return pipe_.reader(); }
  void set() noexcept override { pipe_.write(1); }
  void clear() noexcept override {
    std::array<char, 512> bytes;
    while (::read(handle(), bytes.data(), bytes.size()) == std::ssize(bytes)) {
    }
  }

 private:
  BytePipe pipe_;
};

/// A thread that copies signals from sigwait(3) to a pipe.
class SignalThread final : public SignalReceiver {
 public:
  ~SignalThread() override {
    if (!running_.exchange(false)) return;
    ::pthread_kill(thread_, stop_signal_);
    ::pthread_join(thread_, nullptr);
  }

  bool start(std::span<const int> signals) {
    if (!pipe_.open()) return false;
    sigemptyset(&awaited_);
    for (const int number : signals) {
      // POSIX lets the kernel discard an ignored signal even if it is blocked, so it could not stop the
      // thread.
      struct sigaction action {};
      if (::sigaction(number, nullptr, &action) != 0 || action.sa_handler == SIG_IGN) continue;
      sigaddset(&awaited_, number);
      stop_signal_ = number;
    }
    if (stop_signal_ == 0) return true;
    running_ = true;
    const int error = ::pthread_create(&thread_, nullptr, forward, this);
    running_ = error == 0;
    errno = error;
    return error == 0;
  }

  Handle handle() const noexcept override { return pipe_.reader(); }
  int take() noexcept override {
    std::uint8_t number = 0;
    return ::read(handle(), &number, 1) == 1 ? number : 0;
  }

 private:
  static void* forward(void* argument) {
    auto& self = *static_cast<SignalThread*>(argument);
    while (self.running_) {
      int number = 0;
      if (::sigwait(&self.awaited_, &number) == 0) self.pipe_.write(static_cast<std::uint8_t>(number));
    }
    return nullptr;
  }

  BytePipe pipe_;
  sigset_t awaited_{};
  int stop_signal_ = 0;
  std::atomic<bool> running_ = false;
  pthread_t thread_{};
};

template <class Transfer>
int transfer_each(std::span<Message> messages, Transfer transfer) {
  int count = 0;
  for (Message& message : messages) {
    const ssize_t size = transfer(message.header);
    if (size < 0) return count > 0 ? count : -1;
    message.size = static_cast<unsigned>(size);
    ++count;
  }
  return count;
}

}  // namespace

bool sync_data(Handle file) { return sync_file(file); }

// On macOS this does not flush the drive's cache, and so is much cheaper than sync_file().
bool write_back(Handle file) { return ::fsync(file) == 0; }

void drop_cache(Handle /*file*/, std::uint64_t /*offset*/, std::uint64_t /*length*/) {}

bool is_open_only_here(Handle /*file*/) { return false; }

Handle open_anonymous_file(const char* /*label*/, std::string_view content) {
  return fill_file(open_unlinked_file(), content);
}

Handle open_socket(int family, int type) { return configure_socket(::socket(family, type, 0)); }

Handle accept_socket(Handle listener, sockaddr* peer, std::uint32_t* peer_size) {
  return configure_socket(::accept(listener, peer, peer_size));
}

bool connect_socket(Handle socket, const sockaddr* peer, std::uint32_t peer_size) {
  return ::connect(socket, peer, peer_size) == 0;
}

void set_quick_ack(Handle /*socket*/, bool /*enabled*/) {}

std::uint16_t service_port(const std::string& name, const char* protocol) {
  // getaddrinfo() would also accept a number, and might truncate it.
  if (name.find_first_not_of("0123456789+- \t") == std::string::npos) return 0;
  addrinfo hints{};
  hints.ai_family = AF_INET;
  hints.ai_socktype = std::string_view(protocol) == "udp" ? SOCK_DGRAM : SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(nullptr, name.c_str(), &hints, &found) != 0) return 0;
  const std::uint16_t port = ntohs(reinterpret_cast<const sockaddr_in*>(found->ai_addr)->sin_port);
  ::freeaddrinfo(found);
  return port;
}

int receive_messages(Handle socket, std::span<Message> messages) {
  return transfer_each(messages, [socket](msghdr& header) { return ::recvmsg(socket, &header, 0); });
}

int send_messages(Handle socket, std::span<Message> messages) {
  return transfer_each(messages,
                       [socket](msghdr& header) { return ::sendmsg(socket, &header, MSG_NOSIGNAL); });
}

std::unique_ptr<Event> Event::open() {
  auto event = std::make_unique<PipeEvent>();
  return event->start() ? std::move(event) : nullptr;
}

std::unique_ptr<SignalReceiver> SignalReceiver::open(std::span<const int> signals) {
  auto receiver = std::make_unique<SignalThread>();
  return receiver->start(signals) ? std::move(receiver) : nullptr;
}

void advise_huge_pages(void* /*memory*/, std::size_t /*size*/) noexcept {}

bool open_pipe(std::array<Handle, 2>& ends) {
  if (::pipe(ends.data()) != 0) return false;
  if (set_close_on_exec(ends[0]) && set_close_on_exec(ends[1])) return true;
  for (Handle& end : ends) end = close_after_error(end);
  return false;
}

Handle open_exit_handle(int /*child_id*/) {
  errno = ENOSYS;
  return kNoHandle;
}

bool fill_random(std::span<std::byte> bytes) {
  constexpr std::size_t kMaxRequest = 256;
  for (std::size_t done = 0; done < bytes.size(); done += kMaxRequest) {
    if (::getentropy(bytes.data() + done, std::min(kMaxRequest, bytes.size() - done)) != 0) return false;
  }
  return true;
}

}  // namespace discovery::os
