#pragma once

/// \file
/// Facts about the machine. What the system does not report is 0 or empty. Calls may block briefly.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace discovery::os {

/// The system's name as Go spells it: "linux" or "darwin".
std::string_view system_name();

/// The machine's memory, in bytes.
struct HostMemory {
  std::uint64_t total = 0, available = 0, free = 0, active = 0, inactive = 0, wired = 0;
  std::uint64_t buffers = 0, cached = 0, dirty = 0, shared = 0, slab = 0, swap_total = 0, swap_free = 0;
};
HostMemory host_memory();

/// One logical processor.
struct Processor {
  std::uint64_t number = 0, stepping = 0, cache_kib = 0;
  double mhz = 0;
  std::string vendor, family, model, model_name, physical_id, core_id, microcode;
  std::string flags;  ///< separated by spaces
};
std::vector<Processor> host_processors();

/// The installed system.
struct HostInfo {
  std::int64_t uptime_s = 0;
  std::uint64_t processes = 0;
  std::string distribution, family, version, id;
};
HostInfo host_info();

/// The paths of the files that identify the hardware and the installation.
struct HostIdFiles {
  const char* product_uuid = "";
  const char* machine_id = "";
};
HostIdFiles host_id_files();

/// The interface of the default IPv4 route. As in go-sockaddr, neither a VPN's 0.0.0.0/1 nor a route without
/// a gateway counts.
std::string default_route_interface();

}  // namespace discovery::os
