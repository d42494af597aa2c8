cmake_minimum_required(VERSION 4.4)
set(WITAN_PARENT_VERSION "${CMAKE_PROJECT_VERSION}") # for cmake/subproject.cmake

project(witan VERSION 0.7.0 LANGUAGES CXX)

if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/subproject.cmake)
  return()
endif()

enable_language(C)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(options)
include(libraries)
include(witan)
enable_testing()

# All modules, from the bottom of the dependency table to its top. A module is a folder of src/ with a CMakeLists.txt.
set(WITAN_ALL_MODULES
    foundation/base foundation/env foundation/env/testing foundation/wire foundation/proto foundation/os foundation/http
    core/raft core/auth core/store core/wal core/peer core/node core/serving
    services/status services/registry services/mesh services/proxy services/discovery services/checks services/dns
    services/inventory services/undo services/watches
    api/etcd api/zookeeper api/consul api/agent api/console
    client/connection recipes/messaging recipes/tasks recipes/configuration recipes/placement recipes/mirror
    client/library
    simulation/verify simulation/sim
    program/migrate/zookeeper program/migrate/etcd program/archive program/buckets
    program/settings program/cli program/server
    program/main)
foreach(module IN LISTS WITAN_ALL_MODULES)
  add_subdirectory(src/${module})
endforeach()
add_subdirectory(fuzz)
add_subdirectory(bench)
if(NOT WITAN_SANITIZE)
  add_subdirectory(packaging)
endif()
