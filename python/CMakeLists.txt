# The compiled files of the wheel: the module witan._native, the client library and the server. pip runs this project.
cmake_minimum_required(VERSION 4.4)
project(witan_python LANGUAGES CXX)

get_filename_component(root "${CMAKE_SOURCE_DIR}" DIRECTORY)
set(WITAN_BUILT "" CACHE PATH "A finished build of the server and the library; empty: they are built, too")

find_package(Python 3.15 REQUIRED COMPONENTS Interpreter Development.Module OPTIONAL_COMPONENTS ${SKBUILD_SABI_COMPONENT})
find_package(nanobind CONFIG REQUIRED)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
nanobind_add_module(_native STABLE_ABI NB_SUPPRESS_WARNINGS
  native/configuration.cc native/coordination.cc native/keys.cc native/mailbox.cc native/messages.cc native/module.cc
  native/notices.cc native/placement.cc native/registry.cc native/scalars.cc native/tasks.cc native/threads.cc
  "${root}/src/foundation/base/runtime_additions.cc")
target_include_directories(_native PRIVATE "${root}/include" "${root}")
target_compile_options(_native PRIVATE -Wall -Wextra)
set_target_properties(_native PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 6 INSTALL_RPATH "$ORIGIN")

if(NOT WITAN_BUILT)
  include(ExternalProject)
  set(WITAN_BUILT "${CMAKE_BINARY_DIR}/release")
  cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
  ExternalProject_Add(release
    SOURCE_DIR "${root}" BINARY_DIR "${WITAN_BUILT}" USES_TERMINAL_BUILD ON BUILD_ALWAYS ON INSTALL_COMMAND ""
    CONFIGURE_COMMAND "${CMAKE_COMMAND}" -S "${root}" -B . --preset release -DWITAN_TESTS=OFF
    BUILD_COMMAND "${CMAKE_COMMAND}" --build . -j ${cores} --target witan witan_shared
    BUILD_BYPRODUCTS "${WITAN_BUILT}/src/client/library/libwitan.so")
  add_dependencies(_native release)
endif()
set(library "${WITAN_BUILT}/src/client/library/libwitan.so")
target_link_libraries(_native PRIVATE "${library}")

install(TARGETS _native DESTINATION witan)
install(PROGRAMS "${WITAN_BUILT}/witan" DESTINATION witan_command)
# A wheel has no symbolic links, so the library gets its soname. The build fails if the two projects differ in version.
string(REGEX MATCH "^[0-9]+[.][0-9]+" soversion "${SKBUILD_PROJECT_VERSION}")
install(PROGRAMS "${library}.${SKBUILD_PROJECT_VERSION}" DESTINATION witan RENAME libwitan.so.${soversion})
