// Compiled with the public headers before and after <windows.h>; CMakeLists.txt includes them.

#ifndef near
#error "the public headers must leave the macros of <windows.h> defined"
#endif

// A program that names the member removes the macro first.
#undef near

static_assert(sizeof(discovery::PreparedQuerySpec::near) > 0);

auto find_nearest(discovery::Registry& registry) { return registry.find("web", {.near = "_agent"}); }
