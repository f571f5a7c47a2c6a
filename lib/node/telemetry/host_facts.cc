#include "lib/node/telemetry/host_facts.h"

#include <sys/statvfs.h>
#include <sys/utsname.h>

#include <cstdint>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/os/host.h"
#include "lib/foundation/os/memory.h"
#include "lib/foundation/os/process.h"

namespace discovery::node {
namespace {

double percent(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : 100.0 * static_cast<double>(part) / static_cast<double>(whole);
}

void write_memory(codec::JsonWriter& writer) {
  const os::HostMemory memory = os::host_memory();
  const std::uint64_t idle = memory.free + memory.buffers + memory.cached;
  const std::uint64_t used = memory.total > idle ? memory.total - idle : 0;
  writer.begin_object();
  writer.field("total", memory.total);
  writer.field("available", memory.available);
  writer.field("used", used);
  writer.field("usedPercent", percent(used, memory.total));
  writer.field("free", memory.free);
  writer.field("active", memory.active);
  writer.field("inactive", memory.inactive);
  writer.field("wired", memory.wired);
  writer.field("buffers", memory.buffers);
  writer.field("cached", memory.cached);
  writer.field("dirty", memory.dirty);
  writer.field("shared", memory.shared);
  writer.field("slab", memory.slab);
  writer.field("swaptotal", memory.swap_total);
  writer.field("swapfree", memory.swap_free);
  writer.end_object();
}

void write_cpu(codec::JsonWriter& writer, const os::Processor& cpu) {
  writer.begin_object();
  writer.field("cpu", cpu.number);
  writer.field("vendorId", cpu.vendor);
  writer.field("family", cpu.family);
  writer.field("model", cpu.model);
  writer.field("stepping", cpu.stepping);
  writer.field("physicalId", cpu.physical_id);
  writer.field("coreId", cpu.core_id);
  writer.field("cores", std::uint64_t{1});
  writer.field("modelName", cpu.model_name);
  writer.field("mhz", cpu.mhz);
  writer.field("cacheSize", cpu.cache_kib);
  writer.key("flags");
  writer.begin_array();
  for (const std::string_view flag : base::split(cpu.flags, ' ')) {
    writer.element();
    writer.string(flag);
  }
  writer.end_array();
  writer.field("microcode", cpu.microcode);
  writer.end_object();
}

void write_cpus(codec::JsonWriter& writer) {
  writer.begin_array();
  for (const os::Processor& cpu : os::host_processors()) {
    writer.element();
    write_cpu(writer, cpu);
  }
  writer.end_array();
}

void write_host(codec::JsonWriter& writer, std::chrono::system_clock::time_point now) {
  const os::HostInfo info = os::host_info();
  utsname names{};
  uname(&names);
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch()).count();
  writer.begin_object();
  writer.field("hostname", std::string_view(names.nodename));
  writer.field("uptime", info.uptime_s);
  writer.field("bootTime", static_cast<std::int64_t>(seconds - info.uptime_s));
  writer.field("procs", info.processes);
  writer.field("os", os::system_name());
  writer.field("platform", info.distribution);
  writer.field("platformFamily", info.family);
  writer.field("platformVersion", info.version);
  writer.field("kernelVersion", std::string_view(names.release));
  writer.field("kernelArch", std::string_view(names.machine));
  writer.field("virtualizationSystem", std::string_view());
  writer.field("virtualizationRole", std::string_view());
  writer.field("hostid", info.id);
  writer.end_object();
}

void write_disk(codec::JsonWriter& writer) {
  struct statvfs disk {};
  statvfs("/", &disk);
  const std::uint64_t total = disk.f_blocks * disk.f_frsize;
  const std::uint64_t free = disk.f_bavail * disk.f_frsize;
  const std::uint64_t used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
  writer.begin_object();
  writer.field("path", std::string_view("/"));
  writer.field("fstype", std::string_view());
  writer.field("total", total);
  writer.field("free", free);
  writer.field("used", used);
  writer.field("usedPercent", percent(used, used + free));
  writer.field("inodesTotal", static_cast<std::uint64_t>(disk.f_files));
  writer.field("inodesUsed", static_cast<std::uint64_t>(disk.f_files - disk.f_ffree));
  writer.field("inodesFree", static_cast<std::uint64_t>(disk.f_ffree));
  writer.field("inodesUsedPercent", percent(disk.f_files - disk.f_ffree, disk.f_files));
  writer.end_object();
}

}  // namespace

std::string host_facts_json(std::chrono::system_clock::time_point now) {
  std::string out;
  codec::JsonWriter writer(out);
  writer.begin_object();
  writer.key("Memory");
  write_memory(writer);
  writer.key("CPU");
  write_cpus(writer);
  writer.key("Host");
  write_host(writer, now);
  writer.key("Disk");
  write_disk(writer);
  writer.field("CollectionTime",
               static_cast<std::int64_t>(
                   std::chrono::duration_cast<std::chrono::nanoseconds>(now.time_since_epoch()).count()));
  writer.key("Errors");
  writer.null();
  writer.end_object();
  return out;
}

std::optional<diagnosis::DiskSpace> disk_space(const std::string& path) {
  struct statvfs disk {};
  if (statvfs(path.c_str(), &disk) != 0) return std::nullopt;
  return diagnosis::DiskSpace{disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize};
}

ProcessFacts process_facts() {
  ProcessFacts facts;
  facts.resident_bytes = os::resident_memory().total;
  facts.threads = os::thread_count();
  facts.open_files = os::open_file_count();
  facts.max_files = os::open_file_limit();
  return facts;
}

std::string architecture() {
  utsname names{};
  uname(&names);
  const std::string_view machine = names.machine;
  if (machine == "x86_64") return "amd64";
  if (machine == "aarch64") return "arm64";
  return std::string(machine);
}

}  // namespace discovery::node
