#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include <discovery/status.h>

namespace discovery::base {

/// Tells the child of a fork() from the process in which the mark was made. Cheaper than to ask the system
/// each time. Threads: any. (A child that is made without fork()'s handlers, by vfork() or clone(), is not
/// told.)
class ForkMark {
 public:
  /// Throws std::bad_alloc if the process cannot note its forks.
  ForkMark();

  /// Whether this process has the mark from a parent: it then has none of the threads that were there, and a
  /// lock that one of them held stays locked for ever.
  bool inherited() const noexcept;

 private:
  const unsigned generation_;
};

/// A shared library that is compiled against but not linked: it is loaded when it is first needed, and stays
/// until the process ends. Where it is used there is a table of the functions that are called.
class LoadedLibrary {
 public:
  /// Loads it, or finds it loaded. Blocks: reads it, the first time. Threads: safe.
  explicit LoadedLibrary(const char* file);

  /// Looks a function up by its name.
  template <class Function>
  void find(const char* name, Function& function) {
    function = reinterpret_cast<Function>(find(name));
  }
  /// kUnavailable, beginning with `needed`, if the library or one of the functions was not there.
  Status status(const std::string& needed) const;

 private:
  void* find(const char* name);

  void* library_;
  std::string missing_;
};

/// What the dynamic linker does not know of, told to packagers and their tools, in the section
/// ".note.dlopen": https://systemd.io/ELF_DLOPEN_METADATA/. Each is declared as aligned to 4 bytes: compilers
/// give large variables more, and then the notes are not behind each other.
struct alignas(4) LoadNote {
  static constexpr std::size_t kTextSize = 128;
  std::uint32_t name_size = 4, text_size = kTextSize, type = 0x407c0c0a;
  std::array<char, 4> name = {"FDO"};
  std::array<char, kTextSize> text{};  ///< JSON
};

/// How many processors the calling thread may run on, at least 1: its affinity counts, as set by taskset, a
/// container or systemd, not what the machine has. Threads that share one processor wait for each other, for
/// up to a tick of the kernel's clock. Threads: any. Blocks: never.
unsigned usable_processors();

/// The processor time of each of this process's threads, by its name and ID. Blocks: reads /proc.
std::map<std::string, std::chrono::nanoseconds> thread_times();

/// What the allocator has from the system, in bytes.
struct HeapUse {
  std::size_t used = 0, free = 0;
};
HeapUse heap_use();

}  // namespace discovery::base
