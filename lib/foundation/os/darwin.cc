// macOS: the functions that have no portable implementation.

#if defined(__APPLE__)  // the linter reads every source, also on Linux

#include <crt_externs.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <libproc.h>
#include <net/if.h>
#include <net/route.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/sysctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <span>
#include <thread>

#include <mach-o/dyld.h>
#include <mach/mach.h>
#include <malloc/malloc.h>
#include <pthread/qos.h>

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

template <class Value>
Value sysctl_value(const char* name) {
  Value value{};
  std::size_t size = sizeof value;
  return ::sysctlbyname(name, &value, &size, nullptr, 0) == 0 ? value : Value{};
}

std::string sysctl_text(const char* name) {
  const auto text = sysctl_value<std::array<char, 256>>(name);
  return {text.data(), ::strnlen(text.data(), text.size())};
}

/// Removes one socket address from a routing message. They are padded to 4 bytes, and masks omit trailing
/// zeros.
in_addr_t take_route_address(std::string_view& addresses) {
  if (addresses.empty()) return 0;
  const std::size_t size = static_cast<unsigned char>(addresses.front());
  sockaddr_in address{};
  std::memcpy(&address, addresses.data(), std::min({size, sizeof address, addresses.size()}));
  addresses.remove_prefix(std::min(size == 0 ? 4 : (size + 3) / 4 * 4, addresses.size()));
  return address.sin_addr.s_addr;
}

bool is_default_route(const rt_msghdr& route, std::string_view addresses) {
  constexpr int kNeeded = RTA_DST | RTA_GATEWAY | RTA_NETMASK;
  if ((route.rtm_addrs & kNeeded) != kNeeded || (route.rtm_flags & RTF_IFSCOPE) != 0) return false;
  const in_addr_t destination = take_route_address(addresses);
  take_route_address(addresses);  // the gateway
  return destination == 0 && take_route_address(addresses) == 0;
}

}  // namespace

// Unlike on Linux, this clock counts sleep; CLOCK_UPTIME_RAW is the one that does not. See clock_gettime(3).
std::chrono::nanoseconds continuous_time() noexcept {
  return std::chrono::nanoseconds(::clock_gettime_nsec_np(CLOCK_MONOTONIC_RAW));
}

// fsync(2) leaves the data in the drive's cache. It is the fallback only where a file system, such as SMB,
// lacks F_FULLFSYNC: after an I/O error it could report success for lost data.
bool sync_file(Handle file) {
  while (::fcntl(file, F_FULLFSYNC) == -1) {
    if (errno == ENOTSUP || errno == ENOTTY || errno == EINVAL) return ::fsync(file) == 0;
    if (errno != EINTR) return false;
  }
  return true;
}

bool preallocate(Handle file, std::uint64_t size) {
  struct stat about {};
  if (::fstat(file, &about) != 0) return false;
  const auto wanted = static_cast<off_t>(size);
  if (wanted <= about.st_size) return true;
  fstore_t request{F_ALLOCATEALL, F_PEOFPOSMODE, 0, wanted - about.st_size, 0};
  return ::fcntl(file, F_PREALLOCATE, &request) != -1 && ::ftruncate(file, wanted) == 0;
}

std::timespec modification_time(const struct stat& file) { return file.st_mtimespec; }
std::timespec change_time(const struct stat& file) { return file.st_ctimespec; }

bool has_undelivered_data(Handle socket, int ignored) {
  int bytes = 0;
  socklen_t size = sizeof bytes;
  return ::getsockopt(socket, SOL_SOCKET, SO_NWRITE, &bytes, &size) != 0 || bytes > ignored;
}

void disconnect_socket(Handle /*socket*/) {}

void limit_retransmission(Handle socket, std::chrono::seconds limit) {
  const int seconds = static_cast<int>(limit.count());
  ::setsockopt(socket, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, &seconds, sizeof seconds);
}

void set_keep_alive_idle(Handle socket, std::chrono::seconds idle) {
  const int seconds = static_cast<int>(idle.count());
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPALIVE, &seconds, sizeof seconds);
}

std::vector<int> system_specific_signals() { return {}; }

void set_thread_name(const char* name) { ::pthread_setname_np(name); }

bool is_main_thread() { return ::pthread_main_np() != 0; }

void lower_thread_priority() { ::pthread_set_qos_class_self_np(QOS_CLASS_UTILITY, 0); }

// QOS_CLASS_BACKGROUND could starve the thread's disk I/O.
void make_background_thread() { lower_thread_priority(); }

unsigned allowed_processors() { return std::max(std::thread::hardware_concurrency(), 1U); }

std::map<std::string, std::chrono::nanoseconds> thread_times() {
  std::map<std::string, std::chrono::nanoseconds> times;
  thread_act_array_t threads = nullptr;
  mach_msg_type_number_t count = 0;
  if (::task_threads(mach_task_self(), &threads, &count) != KERN_SUCCESS) return times;
  for (const thread_act_t thread : std::span(threads, count)) {
    thread_extended_info_data_t info{};
    mach_msg_type_number_t size = THREAD_EXTENDED_INFO_COUNT;
    if (::thread_info(thread, THREAD_EXTENDED_INFO, reinterpret_cast<thread_info_t>(&info), &size) ==
        KERN_SUCCESS) {
      times.emplace(std::string(info.pth_name) + "/" + std::to_string(thread),
                    info.pth_user_time + info.pth_system_time);
    }
    ::mach_port_deallocate(mach_task_self(), thread);
  }
  ::vm_deallocate(mach_task_self(), reinterpret_cast<vm_address_t>(threads), count * sizeof *threads);
  return times;
}

ResidentMemory resident_memory() {
  task_vm_info_data_t info{};
  mach_msg_type_number_t size = TASK_VM_INFO_COUNT;
  ::task_info(mach_task_self(), TASK_VM_INFO, reinterpret_cast<task_info_t>(&info), &size);
  return {info.resident_size, info.internal};
}

HeapUse heap_use() {
  const struct mstats heap = ::mstats();
  return {heap.bytes_used, heap.bytes_free};
}

void tune_heap() {}
void trim_heap() { ::malloc_zone_pressure_relief(nullptr, 0); }

char** environment() { return *::_NSGetEnviron(); }

bool act_as_user(std::uint32_t user, std::uint32_t group) {
  return ::setegid(group) == 0 && ::seteuid(user) == 0;
}

bool act_as_root(std::uint32_t group) { return ::seteuid(0) == 0 && ::setegid(group) == 0; }

int spawn_isolation_flags() { return POSIX_SPAWN_CLOEXEC_DEFAULT; }

std::uint64_t thread_count() { return thread_times().size(); }

std::uint64_t open_file_count() {
  // Without a buffer the call reports the capacity of the table, not its use.
  const int capacity = ::proc_pidinfo(::getpid(), PROC_PIDLISTFDS, 0, nullptr, 0);
  if (capacity <= 0) return 0;
  std::vector<char> list(static_cast<std::size_t>(capacity));
  const int size = ::proc_pidinfo(::getpid(), PROC_PIDLISTFDS, 0, list.data(), capacity);
  return static_cast<std::uint64_t>(std::max(size, 0)) / sizeof(proc_fdinfo);
}

void raise_open_file_limit() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  // The hard limit is usually infinite, while the kernel has a maximum of its own.
  const rlim_t maximum = sysctl_value<unsigned>("kern.maxfilesperproc");
  files.rlim_cur = std::min<rlim_t>(files.rlim_max, maximum > 0 ? maximum : OPEN_MAX);
  ::setrlimit(RLIMIT_NOFILE, &files);
}

std::vector<std::string> loaded_libraries() {
  std::vector<std::string> paths;
  // Image 0 is the executable.
  for (std::uint32_t i = 1; const char* const path = ::_dyld_get_image_name(i); ++i) paths.emplace_back(path);
  return paths;
}

std::string library_at(const void* address) {
  Dl_info info{};
  if (::dladdr(address, &info) == 0 || info.dli_fbase == ::_dyld_get_image_header(0)) return "";
  return info.dli_fname;
}

std::string_view system_name() { return "darwin"; }

HostMemory host_memory() {
  vm_statistics64_data_t pages{};
  mach_msg_type_number_t size = HOST_VM_INFO64_COUNT;
  const host_t host = ::mach_host_self();
  ::host_statistics64(host, HOST_VM_INFO64, reinterpret_cast<host_info64_t>(&pages), &size);
  ::mach_port_deallocate(mach_task_self(), host);
  const std::uint64_t page = vm_kernel_page_size;
  const auto swap = sysctl_value<xsw_usage>("vm.swapusage");
  return {.total = sysctl_value<std::uint64_t>("hw.memsize"),
          .available = page * (pages.free_count + pages.inactive_count),
          .free = page * pages.free_count,
          .active = page * pages.active_count,
          .inactive = page * pages.inactive_count,
          .wired = page * pages.wire_count,
          .cached = page * pages.external_page_count,
          .swap_total = swap.xsu_total,
          .swap_free = swap.xsu_avail};
}

std::vector<Processor> host_processors() {
  Processor processor;
  processor.vendor = sysctl_text("machdep.cpu.vendor");
  processor.model_name = sysctl_text("machdep.cpu.brand_string");
  std::vector<Processor> processors(allowed_processors(), processor);
  for (std::size_t i = 0; i < processors.size(); ++i) processors[i].number = i;
  return processors;
}

HostInfo host_info() {
  return {.uptime_s = std::chrono::duration_cast<std::chrono::seconds>(continuous_time()).count(),
          .processes = static_cast<std::uint64_t>(std::max(::proc_listallpids(nullptr, 0), 0)),
          .distribution = "darwin",
          .family = "darwin",
          .version = sysctl_text("kern.osproductversion"),
          .id = ""};
}

HostIdFiles host_id_files() { return {}; }

std::string default_route_interface() {
  std::array query{CTL_NET, PF_ROUTE, 0, AF_INET, NET_RT_FLAGS, RTF_GATEWAY};
  std::size_t size = 0;
  if (::sysctl(query.data(), query.size(), nullptr, &size, nullptr, 0) != 0) return "";
  size *= 2;  // the table may grow meanwhile
  std::string table(size, '\0');
  if (::sysctl(query.data(), query.size(), table.data(), &size, nullptr, 0) != 0) return "";
  rt_msghdr route{};
  for (std::string_view rest(table.data(), size); rest.size() >= sizeof route;
       rest.remove_prefix(route.rtm_msglen)) {
    std::memcpy(&route, rest.data(), sizeof route);
    if (route.rtm_msglen < sizeof route || route.rtm_msglen > rest.size()) break;
    if (!is_default_route(route, rest.substr(sizeof route, route.rtm_msglen - sizeof route))) continue;
    std::array<char, IF_NAMESIZE> name{};
    if (::if_indextoname(route.rtm_index, name.data()) != nullptr) return name.data();
  }
  return "";
}

}  // namespace discovery::os

#endif
