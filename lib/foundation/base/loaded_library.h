#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include <discovery/status.h>

namespace discovery::base {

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

}  // namespace discovery::base
