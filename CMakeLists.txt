cmake_minimum_required(VERSION 3.25)
project(witan VERSION 0.1.0 LANGUAGES C CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(options)
include(libraries)
include(witan)
enable_testing()

# All modules, from the bottom of the dependency table to its top. A module is a folder of src/ with a CMakeLists.txt.
set(WITAN_ALL_MODULES base env env/testing raft store wire proto registry client wal peer node migrate/zookeeper
    api/common api/etcd api/zookeeper api/consul os library verify sim cli server)
set(WITAN_MODULES "" CACHE STRING "Configure only these modules (a list); empty: all modules")

foreach(module IN LISTS WITAN_ALL_MODULES)
  if((NOT WITAN_MODULES OR module IN_LIST WITAN_MODULES) AND EXISTS "${CMAKE_SOURCE_DIR}/src/${module}/CMakeLists.txt")
    add_subdirectory(src/${module})
  endif()
endforeach()

foreach(folder fuzz bench)
  if(EXISTS "${CMAKE_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()
