witan_module(
  NAME program/server
  SOURCES api_loop.cc client_agent.cc
          client_commands.cc command_line.cc completion.cc consul_agent.cc existing_data.cc
          import_zookeeper.cc member_access.cc member_console.cc member_links.cc
          node_options.cc process.cc recover.cc reloader.cc
          restore.cc serve.cc subcommands.cc version.cc
          zookeeper_info.cc
          cert_arguments.cc cert_command.cc certificate_watcher.cc secure_networks.cc
          etcd_command.cc import_etcd.cc several_addresses.cc token_exchange.cc
  HEADERS accept_gate.h api_loop.h client_agent.h
          client_commands.h command_line.h completion.h consul_agent.h existing_data.h
          import_zookeeper.h member_access.h member_console.h member_links.h
          node_options.h process.h recover.h reloader.h
          restore.h serve.h subcommands.h version.h zookeeper_info.h
          cert_command.h certificate_watcher.h secure_networks.h
          etcd_command.h import_etcd.h several_addresses.h token_exchange.h
  TESTS api_loop_test.cc client_commands_test.cc config_test.cc zoo_file_test.cc
  DEPS foundation/base foundation/env core/raft core/peer core/node core/store foundation/wire program/migrate/zookeeper
       program/migrate/etcd core/serving api/etcd api/zookeeper api/consul api/agent api/console foundation/os
       program/cli program/settings
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS CLI11::CLI11 Threads::Threads
  PARTS founding)

# Version and commit are in a small unit of their own, so that a new commit compiles nothing else.
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/commit.cc")
add_custom_target(witan_commit BYPRODUCTS "${commit_source}"
                  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DVERSION=${PROJECT_VERSION}"
                          "-DOUTPUT=${commit_source}" -P "${PROJECT_SOURCE_DIR}/cmake/commit.cmake" VERBATIM)
add_library(witan_version STATIC "${commit_source}")
target_link_libraries(witan_program_server PRIVATE witan_version)

# Sanitizers bring an allocator of their own.
set(allocator witan::jemalloc)
if(WITAN_SANITIZE)
  set(allocator "")
endif()
witan_program(NAME witan SOURCES main.cc DEPS program/server program/cli foundation/os LIBS ${allocator})
# The loader reads all relocations, and a client agent keeps their pages: packing saves 240 KiB on each machine.
include(CheckLinkerFlag)
check_linker_flag(CXX "-Wl,--fatal-warnings,-z,pack-relative-relocs" WITAN_PACKS_RELOCATIONS)
if(WITAN_PACKS_RELOCATIONS)
  target_link_options(witan PRIVATE -Wl,-z,pack-relative-relocs -Wl,--gc-sections)
endif()
add_custom_command(TARGET witan POST_BUILD BYPRODUCTS "${CMAKE_BINARY_DIR}/consul" "${CMAKE_BINARY_DIR}/etcd"
                   COMMAND "${CMAKE_COMMAND}" -E create_symlink witan "${CMAKE_BINARY_DIR}/consul"
                   COMMAND "${CMAKE_COMMAND}" -E create_symlink witan "${CMAKE_BINARY_DIR}/etcd")
if(TARGET client_library_test)
  add_dependencies(client_library_test witan) # which the test starts
endif()
configure_file(zkServer.sh "${CMAKE_BINARY_DIR}/zkServer.sh" COPYONLY)
