// Linux, with glibc or musl: the functions that have no portable implementation.

#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <span>
#include <sstream>
#include <thread>
#include <tuple>

#include "lib/foundation/os/clock.h"
#include "lib/foundation/os/events.h"
#include "lib/foundation/os/files.h"
#include "lib/foundation/os/host.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/process.h"
#include "lib/foundation/os/sockets.h"
#include "lib/foundation/os/threads.h"
#include "lib/foundation/os/users.h"

namespace discovery::os {
namespace {

constexpr int kNiceness = 10;

using Fields = std::map<std::string, std::string>;

std::string_view trim_blanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

/// Adds a line "NAME<separator>VALUE". Returns false for any other line.
bool add_field(Fields& fields, std::string_view line, char separator) {
  const std::size_t at = line.find(separator);
  if (at == std::string_view::npos) return false;
  std::string_view value = trim_blanks(line.substr(at + 1));
  if (value.size() > 1 && value.front() == '"') value = value.substr(1, value.size() - 2);
  fields.emplace(trim_blanks(line.substr(0, at)), value);
  return true;
}

Fields read_fields(const char* path, char separator) {
  constexpr std::size_t kMaxFields = 256;
  Fields fields;
  std::ifstream file(path);
  for (std::string line; fields.size() < kMaxFields && std::getline(file, line);)
    add_field(fields, line, separator);
  return fields;
}

std::uint64_t leading_number(std::string_view text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

Processor to_processor(Fields fields) {
  return {.number = leading_number(fields["processor"]),
          .stepping = leading_number(fields["stepping"]),
          .cache_kib = leading_number(fields["cache size"]),
          .mhz = std::strtod(fields["cpu MHz"].c_str(), nullptr),
          .vendor = fields["vendor_id"],
          .family = fields["cpu family"],
          .model = fields["model"],
          .model_name = fields["model name"],
          .physical_id = fields["physical id"],
          .core_id = fields["core id"],
          .microcode = fields["microcode"],
          .flags = fields["flags"]};
}

template <class Visit>
void for_each_loaded_object(Visit visit) {
  ::dl_iterate_phdr(
      [](dl_phdr_info* object, std::size_t /*size*/, void* context) {
        (*static_cast<Visit*>(context))(*object);
        return 0;
      },
      &visit);
}

}  // namespace

std::chrono::nanoseconds continuous_time() noexcept {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

bool sync_file(Handle file) { return ::fsync(file) == 0; }

bool preallocate(Handle file, std::uint64_t size) {
  return ::fallocate(file, 0, 0, static_cast<off_t>(size)) == 0;
}

std::timespec modification_time(const struct stat& file) { return file.st_mtim; }
std::timespec change_time(const struct stat& file) { return file.st_ctim; }

bool has_undelivered_data(Handle socket, int ignored) {
  int bytes = 0;
  return ::ioctl(socket, TIOCOUTQ, &bytes) != 0 || bytes > ignored;
}

void disconnect_socket(Handle socket) {
  const sockaddr nowhere{.sa_family = AF_UNSPEC, .sa_data = {}};
  std::ignore = ::connect(socket, &nowhere, sizeof nowhere);
}

void limit_retransmission(Handle socket, std::chrono::seconds limit) {
  const int milliseconds = static_cast<int>(std::chrono::milliseconds(limit).count());
  ::setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &milliseconds, sizeof milliseconds);
  // The limit would apply to probes too, and drop an acknowledged request's connection without a FIN.
  set_socket_option(socket, SOL_SOCKET, SO_KEEPALIVE, milliseconds == 0 ? 1 : 0);
}

void set_keep_alive_idle(Handle socket, std::chrono::seconds idle) {
  const int seconds = static_cast<int>(idle.count());
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
}

std::vector<int> system_specific_signals() {
  std::vector<int> signals{SIGPWR};
  for (int number = SIGRTMIN; number <= SIGRTMAX; ++number) signals.push_back(number);
  return signals;
}

void set_thread_name(const char* name) { ::pthread_setname_np(::pthread_self(), name); }

bool is_main_thread() { return ::gettid() == ::getpid(); }

void lower_thread_priority() { (void)::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNiceness); }

void make_background_thread() {
  lower_thread_priority();
  // Since Linux 6.12 a thread that wakes up preempts one with a longer time slice. See sched_setattr(2).
  struct Attributes {
    std::uint32_t size = sizeof(Attributes), policy = SCHED_OTHER;
    std::uint64_t flags = 0;
    std::int32_t nice = kNiceness;
    std::uint32_t priority = 0;
    std::uint64_t slice_ns = 100'000'000, deadline = 0, period = 0;
  } attributes;
  (void)::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

unsigned allowed_processors() {
  cpu_set_t set;
  CPU_ZERO(&set);
  // Fails on machines with more processors than a set can hold.
  const int count = ::sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 0;
  return count > 0 ? static_cast<unsigned>(count) : std::max(std::thread::hardware_concurrency(), 1U);
}

std::map<std::string, std::chrono::nanoseconds> thread_times() {
  std::map<std::string, std::chrono::nanoseconds> times;
  std::error_code error;
  for (std::filesystem::directory_iterator task("/proc/self/task", error), end; task != end;
       task.increment(error)) {
    std::string name;
    std::int64_t spent = 0;
    std::ifstream(task->path() / "comm") >> name;
    std::ifstream(task->path() / "schedstat") >> spent;
    times.emplace(name + "/" + task->path().filename().string(), spent);
  }
  return times;
}

ResidentMemory resident_memory() {
  std::size_t mapped = 0, resident = 0, file_backed = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> file_backed;
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  return {resident * page, (resident - file_backed) * page};
}

HeapUse heap_use() {
#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 233
  const struct mallinfo2 heap = ::mallinfo2();
  return {heap.uordblks + heap.hblkhd, heap.fordblks};
#else
  return {resident_memory().anonymous, 0};
#endif
}

#if defined(__GLIBC__)
// By default glibc releases the end of the heap once 128 KiB are free, and the next request faults it in
// again. It also raises both thresholds to the largest block ever freed, so a flood of large bodies would
// leave holes.
void tune_heap() {
  // NOLINTBEGIN(concurrency-mt-unsafe): there is no other thread yet
  ::mallopt(M_MMAP_THRESHOLD, 256 << 10);
  ::mallopt(M_TRIM_THRESHOLD, 8 << 20);
  ::mallopt(M_MXFAST, 0);  // every allocation of a kilobyte would sweep these bins
  // NOLINTEND(concurrency-mt-unsafe)
}
void trim_heap() { ::malloc_trim(0); }
#else
void tune_heap() {}
void trim_heap() {}
#endif

char** environment() { return environ; }

bool act_as_user(std::uint32_t user, std::uint32_t group) {
  return ::setresgid(group, group, ::getegid()) == 0 && ::setresuid(user, user, 0) == 0;
}

bool act_as_root(std::uint32_t group) { return ::setresuid(0, 0, 0) == 0 && ::setgid(group) == 0; }

int spawn_isolation_flags() { return 0; }

std::uint64_t thread_count() { return leading_number(read_fields("/proc/self/status", ':')["Threads"]); }

std::uint64_t open_file_count() {
  // Since Linux 6.2 it is the size of the directory.
  struct stat about {};
  if (::stat("/proc/self/fd", &about) == 0 && about.st_size > 0)
    return static_cast<std::uint64_t>(about.st_size);
  std::uint64_t count = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/self/fd", error), end; at != end; at.increment(error))
    ++count;
  return error == std::errc::too_many_files_open ? open_file_limit() : count;
}

void raise_open_file_limit() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
}

std::vector<std::string> loaded_libraries() {
  std::vector<std::string> paths;
  for_each_loaded_object([&](const dl_phdr_info& object) {
    if (object.dlpi_name[0] != '\0') paths.emplace_back(object.dlpi_name);
  });
  return paths;
}

std::string library_at(const void* address) {
  std::string path;
  for_each_loaded_object([&](const dl_phdr_info& object) {
    const std::uintptr_t offset = reinterpret_cast<std::uintptr_t>(address) - object.dlpi_addr;
    for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
      if (segment.p_type == PT_LOAD && offset - segment.p_vaddr < segment.p_memsz) path = object.dlpi_name;
    }
  });
  return path;
}

std::string_view system_name() { return "linux"; }

HostMemory host_memory() {
  Fields fields = read_fields("/proc/meminfo", ':');
  const auto bytes = [&](const char* name) { return leading_number(fields[name]) * 1024; };
  return {.total = bytes("MemTotal"),
          .available = bytes("MemAvailable"),
          .free = bytes("MemFree"),
          .active = bytes("Active"),
          .inactive = bytes("Inactive"),
          .buffers = bytes("Buffers"),
          .cached = bytes("Cached") + bytes("SReclaimable"),
          .dirty = bytes("Dirty"),
          .shared = bytes("Shmem"),
          .slab = bytes("Slab"),
          .swap_total = bytes("SwapTotal"),
          .swap_free = bytes("SwapFree")};
}

std::vector<Processor> host_processors() {
  constexpr std::size_t kMaxProcessors = 4096;
  std::vector<Processor> processors;
  std::ifstream file("/proc/cpuinfo");
  while (file && processors.size() < kMaxProcessors) {
    Fields fields;  // up to an empty line
    for (std::string line; std::getline(file, line) && add_field(fields, line, ':');) {
    }
    if (!fields.empty()) processors.push_back(to_processor(std::move(fields)));
  }
  return processors;
}

HostInfo host_info() {
  struct sysinfo system {};
  ::sysinfo(&system);
  Fields release = read_fields("/etc/os-release", '=');
  std::string id;
  std::getline(std::ifstream(host_id_files().machine_id), id);
  return {.uptime_s = static_cast<std::int64_t>(system.uptime),
          .processes = system.procs,
          .distribution = release["ID"],
          .family = release["ID_LIKE"].empty() ? release["ID"] : release["ID_LIKE"],
          .version = release["VERSION_ID"],
          .id = id};
}

HostIdFiles host_id_files() { return {"/sys/class/dmi/id/product_uuid", "/etc/machine-id"}; }

std::string default_route_interface() {
  constexpr std::string_view kZero = "00000000";
  std::ifstream routes("/proc/net/route");
  for (std::string line; std::getline(routes, line);) {
    std::istringstream columns(line);
    std::string name, destination, gateway, skipped, mask;
    columns >> name >> destination >> gateway >> skipped >> skipped >> skipped >> skipped >> mask;
    if (destination == kZero && mask == kZero && gateway != kZero) return name;
  }
  return "";
}

}  // namespace discovery::os
