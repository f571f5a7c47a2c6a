# A project of its own, which builds the examples of the C API against the installed client library.

cmake_minimum_required(VERSION 4.4)
project(c_api_examples C CXX)

set(CMAKE_C_STANDARD 11)
set(CMAKE_CXX_STANDARD 17)

find_package(discovery REQUIRED COMPONENTS client)

add_executable(service service.c)
target_link_libraries(service PRIVATE discovery::client)

add_executable(election election.cc)
target_link_libraries(election PRIVATE discovery::client)
