witan_module(
  NAME program/server
  SOURCES api_loop.cc client_agent.cc existing_data.cc member_access.cc member_console.cc member_links.cc
          loan_returner.cc node_options.cc process.cc reloader.cc serve.cc version.cc
          zookeeper_info.cc certificate_watcher.cc secure_networks.cc several_addresses.cc token_exchange.cc
          members_file.cc loopback_warnings.cc cluster_file_metrics.cc address_follower.cc network_wait.cc
          network_watcher.cc early_dns.cc memory_limit.cc denial_log.cc port_guard.cc
  HEADERS accept_gate.h api_loop.h client_agent.h existing_data.h member_access.h member_console.h member_links.h
          node_options.h process.h reloader.h serve.h version.h zookeeper_info.h certificate_watcher.h secure_networks.h
          loan_returner.h several_addresses.h token_exchange.h members_file.h loopback_warnings.h
          cluster_file_metrics.h address_follower.h network_wait.h network_watcher.h restart_request.h
          early_dns.h memory_limit.h denial_log.h port_guard.h client_port_metrics.h
  TESTS address_follower_test.cc api_loop_test.cc denial_log_test.cc
  DEPS foundation/base foundation/env core/raft core/peer core/node core/store foundation/wire core/serving api/etcd
       api/zookeeper api/consul api/agent api/console foundation/os program/settings services/watches
       program/migrate/zookeeper program/migrate/etcd services/dns
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS Threads::Threads
  PARTS founding)

# Version and commit are in a small unit of their own, so that a new commit compiles nothing else.
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/commit.cc")
add_custom_target(witan_commit BYPRODUCTS "${commit_source}"
                  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DVERSION=${PROJECT_VERSION}"
                          "-DOUTPUT=${commit_source}" -P "${PROJECT_SOURCE_DIR}/cmake/commit.cmake" VERBATIM)
add_library(witan_version STATIC "${commit_source}")
target_link_libraries(witan_program_server PRIVATE witan_version)
