# Unit tests of a service that links discovery::client, against an installed libdiscovery.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(greeter_test LANGUAGES CXX)

find_package(discovery REQUIRED COMPONENTS client testing)
find_package(Catch2 REQUIRED)

# The service's library. The greeter is a single file, which the test includes.
add_library(greeter INTERFACE)
target_include_directories(greeter INTERFACE ../../..)
target_link_libraries(greeter INTERFACE discovery::client)

add_executable(greeter_test greeter_test.cc)
target_link_libraries(greeter_test PRIVATE greeter discovery::testing Catch2::Catch2WithMain)
