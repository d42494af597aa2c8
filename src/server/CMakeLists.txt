set(WITAN_UNITY_SIZE 14) # this module is built last, and two units keep two cores busy

witan_module(
  NAME server
  SOURCES api_loop.cc client_commands.cc subcommands.cc command_line.cc completion.cc config.cc consul_agent.cc
          consul_config.cc consul_settings.cc definitions_file.cc existing_data.cc ignored_zoo_settings.cc
          import_zookeeper.cc node_options.cc properties.cc recover.cc restore.cc sasl_users.cc serve.cc values.cc
          zoo_file.cc zoo_server.cc zoo_settings.cc zookeeper_info.cc version.cc
          config_file.cc # last, so that the parsers of flags and of TOML are in different units
  HEADERS accept_gate.h api_loop.h client_commands.h command_line.h completion.h config.h consul_agent.h
          consul_config.h consul_settings.h definitions_file.h existing_data.h
          ignored_zoo_settings.h import_zookeeper.h node_options.h
          properties.h recover.h restore.h sasl_users.h serve.h values.h zoo_file.h zoo_server.h zoo_settings.h
          zookeeper_info.h subcommands.h version.h
  TESTS api_loop_test.cc client_commands_test.cc config_test.cc consul_config_test.cc sasl_users_test.cc
        zoo_file_test.cc zoo_server_test.cc
  DEPS base env node store wire migrate/zookeeper api/common api/etcd api/zookeeper api/consul os cli
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client
  LIBS CLI11::CLI11 tomlplusplus::tomlplusplus Threads::Threads)

# Version and commit are in a small unit of their own, so that a new commit compiles nothing else.
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/commit.cc")
add_custom_target(witan_commit BYPRODUCTS "${commit_source}"
                  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DVERSION=${PROJECT_VERSION}"
                          "-DOUTPUT=${commit_source}" -P "${PROJECT_SOURCE_DIR}/cmake/commit.cmake" VERBATIM)
add_library(witan_version STATIC "${commit_source}")
target_link_libraries(witan_server PRIVATE witan_version)

# Sanitizers bring an allocator of their own.
set(allocator witan::jemalloc)
if(WITAN_SANITIZE)
  set(allocator "")
endif()
witan_program(NAME witan SOURCES main.cc DEPS server cli os LIBS ${allocator})
add_custom_command(TARGET witan POST_BUILD BYPRODUCTS "${CMAKE_BINARY_DIR}/consul"
                   COMMAND "${CMAKE_COMMAND}" -E create_symlink witan "${CMAKE_BINARY_DIR}/consul")
if(TARGET library_test)
  add_dependencies(library_test witan) # which the test starts
endif()
configure_file(zkServer.sh "${CMAKE_BINARY_DIR}/zkServer.sh" COPYONLY)
