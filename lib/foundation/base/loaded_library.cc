#include "lib/foundation/base/loaded_library.h"

#include <dlfcn.h>

namespace discovery::base {
namespace {

std::string last_error() {
  const char* why = ::dlerror();  // NOLINT(concurrency-mt-unsafe): it speaks of this thread
  return why == nullptr ? "not found" : why;
}

}  // namespace

// Libraries may have threads' data and exit handlers, so none is unloaded.
LoadedLibrary::LoadedLibrary(const char* file)
    : library_(::dlopen(file, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE)) {
  if (library_ == nullptr) missing_ = last_error();
}

void* LoadedLibrary::find(const char* name) {
  if (library_ == nullptr) return nullptr;
  void* const function = ::dlsym(library_, name);
  if (function == nullptr && missing_.empty()) missing_ = last_error();
  return function;
}

Status LoadedLibrary::status(const std::string& needed) const {
  return missing_.empty() ? Status() : Status(Code::kUnavailable, needed + ": " + missing_);
}

}  // namespace discovery::base
