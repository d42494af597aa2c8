witan_module(
  NAME program/main
  SOURCES cert_command.cc command_line.cc command_table.cc completion.cc consul_agent.cc directory_commands.cc
          etcd_command.cc import_etcd.cc import_zookeeper.cc key_commands.cc recover.cc restore.cc subcommands.cc
          restore_archive.cc server_command.cc server_commands.cc setting_flags.cc check_command.cc tool_commands.cc
          word_command.cc cluster_start.cc connection_flags.cc help_command.cc foreign_source.cc
          switches.cc help_page.cc help_text.cc help_groups.cc hide_secrets.cc
  HEADERS cert_command.h command_line.h command_table.h completion.h consul_agent.h etcd_command.h import_etcd.h
          import_zookeeper.h recover.h restore.h subcommands.h restore_archive.h server_command.h setting_flags.h
          check_command.h word_command.h cluster_start.h connection_flags.h foreign_source.h switches.h
          help_page.h help_text.h help_groups.h hide_secrets.h
  TESTS client_commands_test.cc config_test.cc switches_test.cc zoo_file_test.cc
  DEPS program/migrate/zookeeper program/migrate/etcd program/cli program/settings program/server program/archive
  LIBS CLI11::CLI11)

# Sanitizers bring an allocator of their own.
set(allocator witan::jemalloc)
if(WITAN_SANITIZE)
  set(allocator "")
endif()
witan_program(NAME witan SOURCES main.cc DEPS program/main LIBS ${allocator})
# Each command waits for the loader, which opens every listed library, and searches them in order for each symbol. So
# only the libraries in use are listed, and those with the most used symbols come first. The allocator must stay in
# front of the runtime, whose functions it replaces.
if(NOT WITAN_SANITIZE AND NOT WITAN_PORTABLE)
  target_link_options(witan PRIVATE -Wl,--no-as-needed "$<TARGET_PROPERTY:${allocator},INTERFACE_LINK_LIBRARIES>"
                      -lstdc++ -lc -Wl,--as-needed $<TARGET_FILE:OpenSSL::Crypto> $<TARGET_FILE:protobuf::libprotobuf>)
endif()
# The loader reads all relocations, and a client agent keeps their pages: packing saves 240 KiB on each machine.
include(CheckLinkerFlag)
check_linker_flag(CXX "-Wl,--fatal-warnings,-z,pack-relative-relocs" WITAN_PACKS_RELOCATIONS)
if(WITAN_PACKS_RELOCATIONS AND NOT WITAN_PORTABLE) # packed relocations need glibc 2.36
  target_link_options(witan PRIVATE -Wl,-z,pack-relative-relocs -Wl,--gc-sections)
endif()
add_custom_command(TARGET witan POST_BUILD BYPRODUCTS "${CMAKE_BINARY_DIR}/consul" "${CMAKE_BINARY_DIR}/etcd"
                   COMMAND "${CMAKE_COMMAND}" -E create_symlink witan "${CMAKE_BINARY_DIR}/consul"
                   COMMAND "${CMAKE_COMMAND}" -E create_symlink witan "${CMAKE_BINARY_DIR}/etcd")
if(TARGET client_library_test AND NOT WITAN_SANITIZE)
  add_dependencies(client_library_test witan) # which the test starts
endif()
configure_file(zkServer.sh "${CMAKE_BINARY_DIR}/zkServer.sh" COPYONLY)
