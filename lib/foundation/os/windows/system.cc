// Windows: errors, time, randomness and threads. Only what the client library needs is implemented.

#include <bcrypt.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <new>
#include <system_error>
#include <thread>
#include <utility>

#include "lib/foundation/os/clock.h"
#include "lib/foundation/os/errors.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/random.h"
#include "lib/foundation/os/threads.h"
#include "lib/foundation/os/windows/win32.h"

extern "C" BOOLEAN NTAPI RtlDllShutdownInProgress();  // of ntdll; no header declares it

namespace discovery::os {
namespace {

struct KnownError {
  int system, posix;
  const char* text = nullptr;  ///< where msvcrt's strerror() has none
};

constexpr KnownError kKnownErrors[] = {
    {ERROR_ACCESS_DENIED, EACCES},
    {ERROR_CONNECTION_ABORTED, ECONNABORTED},
    {ERROR_DIRECTORY, ENOTDIR},
    {ERROR_DISK_FULL, ENOSPC},
    {ERROR_FILENAME_EXCED_RANGE, ENAMETOOLONG},
    {ERROR_FILE_NOT_FOUND, ENOENT},
    {ERROR_INVALID_NAME, EINVAL},
    {ERROR_NOT_ENOUGH_MEMORY, ENOMEM},
    {ERROR_OPERATION_ABORTED, ECANCELED, "Operation canceled"},
    {ERROR_PATH_NOT_FOUND, ENOENT},
    {ERROR_SEM_TIMEOUT, ETIMEDOUT},
    {ERROR_WRITE_PROTECT, EROFS},
    {WSAEACCES, EACCES},
    {WSAEADDRINUSE, EADDRINUSE, "Address already in use"},
    {WSAEADDRNOTAVAIL, EADDRNOTAVAIL, "Cannot assign requested address"},
    {WSAEAFNOSUPPORT, EAFNOSUPPORT, "Address family not supported by protocol"},
    {WSAECONNABORTED, ECONNABORTED, "Software caused connection abort"},
    {WSAECONNREFUSED, ECONNREFUSED, "Connection refused"},
    {WSAECONNRESET, ECONNRESET, "Connection reset by peer"},
    {WSAEHOSTUNREACH, EHOSTUNREACH, "No route to host"},
    {WSAEINVAL, EINVAL},
    {WSAEMFILE, EMFILE},
    {WSAENETUNREACH, ENETUNREACH, "Network is unreachable"},
    {WSAENOBUFS, ENOBUFS, "No buffer space available"},
    {WSAESHUTDOWN, EPIPE},
    {WSAETIMEDOUT, ETIMEDOUT, "Connection timed out"},
    {WSAEWOULDBLOCK, EAGAIN},
};

/// The thread that initialises the program's globals, or loads the DLL.
DWORD main_thread() {
  static const DWORD id = ::GetCurrentThreadId();
  return id;
}
[[maybe_unused]] const DWORD main_thread_at_start = main_thread();

using ExitHook = std::function<void()>;

/// Not a thread_local, because MinGW frees such an object before it calls the destructor (GCC bug 80816).
pthread_key_t exit_hook_key() {
  static const pthread_key_t key = [] {
    pthread_key_t created{};
    if (::pthread_key_create(&created, [](void* hook) { delete static_cast<ExitHook*>(hook); }) != 0)
      throw std::bad_alloc();
    return created;
  }();
  return key;
}

void run_exit_hook() {
  if (other_threads_were_killed()) return;
  const std::unique_ptr<ExitHook> hook(static_cast<ExitHook*>(::pthread_getspecific(exit_hook_key())));
  ::pthread_setspecific(exit_hook_key(), nullptr);
  if (hook) (*hook)();
}

}  // namespace

// Other codes are negated, because they overlap with errno values.
int to_errno(int system_error) noexcept {
  const KnownError* const known = std::ranges::find(kKnownErrors, system_error, &KnownError::system);
  return known == std::end(kKnownErrors) ? -system_error : known->posix;
}

int last_error() noexcept { return to_errno(static_cast<int>(::GetLastError())); }
int last_socket_error() noexcept { return to_errno(::WSAGetLastError()); }

std::string error_text(int error) {
  if (error < 0)
    return std::system_category().message(-error) + " (Windows error " + std::to_string(-error) + ")";
  for (const KnownError& known : kKnownErrors) {
    if (known.posix == error && known.text != nullptr) return known.text;
  }
  return std::generic_category().message(error);
}

// The counter includes standby and hibernation: see Microsoft's "Acquiring high-resolution time stamps".
std::chrono::nanoseconds continuous_time() noexcept {
  LARGE_INTEGER ticks{}, per_second{};
  ::QueryPerformanceCounter(&ticks);
  ::QueryPerformanceFrequency(&per_second);
  const auto [seconds, rest] = std::lldiv(ticks.QuadPart, per_second.QuadPart);
  return std::chrono::seconds(seconds) +
         std::chrono::nanoseconds(rest * std::nano::den / per_second.QuadPart);
}

std::time_t timegm(const std::tm* date) {
  const std::chrono::sys_days day =
      std::chrono::year(date->tm_year + 1900) / (date->tm_mon + 1) / date->tm_mday;
  const std::chrono::seconds time_of_day((date->tm_hour * 60 + date->tm_min) * 60 + date->tm_sec);
  return (day + time_of_day).time_since_epoch().count();
}

bool fill_random(std::span<std::byte> bytes) {
  if (std::in_range<ULONG>(bytes.size()) &&
      ::BCryptGenRandom(nullptr, reinterpret_cast<UCHAR*>(bytes.data()), static_cast<ULONG>(bytes.size()),
                        BCRYPT_USE_SYSTEM_PREFERRED_RNG) == 0)
    return true;
  errno = EIO;
  return false;
}

void advise_huge_pages(void* /*memory*/, std::size_t /*size*/) noexcept {}

void set_thread_name(const char* name) { ::pthread_setname_np(::pthread_self(), name); }
bool is_main_thread() { return ::GetCurrentThreadId() == main_thread(); }

// Priorities are strict on Windows: in a busy process, a lower one would starve the thread for seconds.
void lower_thread_priority() {}
void make_background_thread() {}

void set_exit_hook(std::function<void()> hook) {
  if (::pthread_getspecific(exit_hook_key()) != nullptr) return;
  ::pthread_setspecific(exit_hook_key(), new ExitHook(std::move(hook)));
  (void)std::atexit(run_exit_hook);  // each time, in order to precede the globals that exist by now
}

bool other_threads_were_killed() noexcept { return ::RtlDllShutdownInProgress() != 0; }

unsigned allowed_processors() {
  DWORD_PTR allowed = 0, all = 0;
  ::GetProcessAffinityMask(::GetCurrentProcess(), &allowed, &all);
  return allowed != 0 ? static_cast<unsigned>(std::popcount(allowed))
                      : std::max(std::thread::hardware_concurrency(), 1U);
}

}  // namespace discovery::os
