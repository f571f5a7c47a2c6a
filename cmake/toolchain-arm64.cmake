# Cross-compiles for arm64 with Debian's g++-aarch64-linux-gnu, and runs the results under qemu-user.
# ARM64_SYSROOT names a directory with the arm64 dependencies; scripts/sysroot creates one.

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)

if(NOT IS_DIRECTORY "${ARM64_SYSROOT}")
  message(FATAL_ERROR "Set -DARM64_SYSROOT to a directory with the arm64 dependencies, or use scripts/build")
endif()
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES ARM64_SYSROOT)
set(CMAKE_SYSROOT "${ARM64_SYSROOT}")
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -cpu cortex-a72 -L "${ARM64_SYSROOT}")

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} "${ARM64_SYSROOT}")
set(ENV{PKG_CONFIG_LIBDIR} "${ARM64_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig")
