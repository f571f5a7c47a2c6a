#include "lib/sdk/c_api/boundary.h"

#include <algorithm>
#include <exception>
#include <new>
#include <string_view>

#include <discovery/version.h>

namespace discovery::c_api {
namespace {

struct Failure : std::exception {
  explicit Failure(Status cause) : status(std::move(cause)) {}
  Status status;
};

// A plain array needs neither memory nor a destructor, so it works in exit handlers and without memory.
thread_local char last_error[1024];
thread_local int callback_depth = 0;

discovery_code store_error(discovery_code code, std::string_view message) noexcept {
  std::size_t size = std::min(message.size(), sizeof last_error - 1);
  while (size > 0 && size < message.size() && (message[size] & 0xC0) == 0x80) --size;  // whole UTF-8 only
  last_error[message.copy(last_error, size)] = '\0';
  return code;
}

}  // namespace

void check(const Status& status) {
  if (!status.ok()) throw Failure(status);
}

void fail(Code code, std::string message) { throw Failure(Status(code, std::move(message))); }

discovery_code report(const Status& failure) noexcept {
  return store_error(static_cast<discovery_code>(failure.code()), failure.message());
}

discovery_code report_exception() noexcept {
  try {
    throw;
  } catch (const Failure& failure) {
    return report(failure.status);
  } catch (const std::bad_alloc&) {
    return store_error(DISCOVERY_RESOURCE_EXHAUSTED, "out of memory");
  } catch (const std::exception& error) {
    return store_error(DISCOVERY_INTERNAL, error.what());
  } catch (...) {
    return store_error(DISCOVERY_INTERNAL, "unknown exception");
  }
}

std::string bytes(const void* data, std::size_t size, const char* name) {
  if (size == 0) return {};
  if (size > std::string().max_size())
    fail(Code::kInvalidArgument, std::string("the size of ") + name + " is out of range");
  return {static_cast<const char*>(required(data, name)), size};
}

CallbackScope::CallbackScope() noexcept { ++callback_depth; }
CallbackScope::~CallbackScope() { --callback_depth; }
bool CallbackScope::active() noexcept { return callback_depth > 0; }

}  // namespace discovery::c_api

// version() and to_string() return views of string literals, which are terminated.
const char* discovery_version() { return discovery::version().data(); }

const char* discovery_code_name(discovery_code code) {
  if (code < DISCOVERY_OK || code > DISCOVERY_INTERNAL) return "unknown";
  return to_string(static_cast<discovery::Code>(code)).data();
}

const char* discovery_last_error() { return discovery::c_api::last_error; }
