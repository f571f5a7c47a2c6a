# A program that uses discovery::client: from the git URL DISCOVERY_URL, from the folder DISCOVERY_SOURCE, or installed.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(discovery_client_consumer LANGUAGES CXX)

if(DISCOVERY_URL)
  add_compile_options(-Werror -fno-rtti) # for all targets, also the library's
  include(FetchContent)
  FetchContent_Declare(discovery GIT_REPOSITORY "${DISCOVERY_URL}" GIT_TAG main)
  FetchContent_MakeAvailable(discovery)
elseif(DISCOVERY_SOURCE)
  add_subdirectory("${DISCOVERY_SOURCE}" discovery)
elseif(BOTH_LIBRARIES)
  find_package(discovery REQUIRED)
else()
  find_package(discovery REQUIRED COMPONENTS client ${BACKENDS})
endif()

add_executable(client main.cc)
target_link_libraries(client PRIVATE discovery::client $<$<BOOL:${BOTH_LIBRARIES}>:discovery::discovery>)
add_executable(backend backend.cc)
target_link_libraries(backend PRIVATE discovery::client)

# The same program with either library.
if(WATCH_PROGRAMS)
  foreach(library client discovery)
    add_executable(watch_${library} EXCLUDE_FROM_ALL watch.cc)
    target_link_libraries(watch_${library} PRIVATE discovery::${library})
  endforeach()
endif()
