# One program for each *_bench.cc here. side_by_side/ compares whole agents over the network and has its own Makefile.

file(GLOB bench_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_bench.cc")
foreach(source ${bench_sources})
  get_filename_component(name "${source}" NAME_WE)
  add_executable(${name} "${source}")
  discovery_own_code(${name})
  target_link_libraries(${name} PRIVATE discovery_internal)
endforeach()

# calls.py runs it.
find_package(PkgConfig REQUIRED)
pkg_check_modules(HTTPLIB REQUIRED IMPORTED_TARGET cpp-httplib)
target_link_libraries(calls_bench PRIVATE PkgConfig::HTTPLIB)
