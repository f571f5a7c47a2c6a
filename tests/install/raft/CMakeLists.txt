# Programs that use discovery::raft: from the folder DISCOVERY_SOURCE, or installed. BESIDE lists other components, each
# of which is linked with it in both orders.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(discovery_raft_consumer LANGUAGES CXX)

if(DISCOVERY_SOURCE)
  include(FetchContent)
  FetchContent_Declare(discovery SOURCE_DIR "${DISCOVERY_SOURCE}")
  FetchContent_MakeAvailable(discovery)
else()
  find_package(discovery REQUIRED COMPONENTS raft ${BESIDE})
endif()

add_library(node OBJECT node.cc)
target_link_libraries(node PRIVATE discovery::raft)
add_executable(alone alone.cc $<TARGET_OBJECTS:node>)
target_link_libraries(alone PRIVATE discovery::raft)

add_library(with_agent OBJECT EXCLUDE_FROM_ALL with_agent.cc)
target_link_libraries(with_agent PRIVATE discovery::raft)
foreach(other ${BESIDE})
  add_executable(raft_${other} $<TARGET_OBJECTS:with_agent> $<TARGET_OBJECTS:node>)
  target_link_libraries(raft_${other} PRIVATE discovery::raft discovery::${other})
  add_executable(${other}_raft $<TARGET_OBJECTS:with_agent> $<TARGET_OBJECTS:node>)
  target_link_libraries(${other}_raft PRIVATE discovery::${other} discovery::raft)
endforeach()
