cmake_minimum_required(VERSION 3.25)
project(discovery_test_package LANGUAGES CXX)

find_package(discovery REQUIRED)
add_executable(consumer ../../../tests/install/main.cc)
target_link_libraries(consumer PRIVATE discovery::discovery)
