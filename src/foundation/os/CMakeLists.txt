# ThreadSanitizer must see the locks of spdlog, so sanitized builds compile its sources. So does a portable build,
# because Debian's library needs a newer C++ runtime than a wheel may ask for.
set(spdlog spdlog::spdlog)
if(WITAN_SANITIZE OR WITAN_PORTABLE)
  set(spdlog spdlog::spdlog_header_only)
endif()

witan_module(
  NAME foundation/os
  SOURCES asio.cc certificate_files.cc cluster_key.cc connection_counts.cc dialer.cc disk.cc input_file.cc interfaces.cc
          launcher.cc listener.cc log.cc loop.cc machine.cc memory.cc names.cc network.cc resolver.cc signals.cc
          line_file.cc
          stream.cc supervisor.cc tls_network.cc tls_stream.cc udp_socket.cc worker.cc
          authority.cc certificate_network.cc plain_port.cc revocations.cc tls_connector.cc
          tls_credentials.cc tls_rules.cc cipher_suites.cc unix_socket.cc pooled_loop.cc thread_pool.cc
          tls_advice.cc tls_client.cc certified_hosts.cc certificate_chain.cc certificate_review.cc java_key_store.cc
          java_names.cc self_signed.cc name_service.cc openssl_places.cc name_constraints.cc udp_call.cc
          fork_closing.cc fork_delay.cc route_changes.cc bulk_turns.cc handshakes.cc control_groups.cc
          address_order.cc operator_reserve.cc
  HEADERS certificate_files.h cluster_key.h connection_counts.h descriptor.h dialer.h disk.h input_file.h interfaces.h
          launcher.h listener.h log.h loop.h loop_impl.h machine.h memory.h names.h network.h read_buffer_size.h
          line_file.h
          resolver.h resources.h signals.h stream.h supervisor.h tls_network.h tls_stream.h udp_socket.h worker.h
          authority.h certificate_network.h plain_port.h revocations.h
          tls_connector.h tls_credentials.h tls_policy.h tls_rules.h cipher_suites.h unix_socket.h pooled_loop.h
          thread_pool.h
          tls_advice.h tls_client.h certified_hosts.h pause.h boot_time.h certificate_chain.h certificate_review.h
          java_key_store.h java_names.h self_signed.h name_service.h openssl_places.h name_constraints.h udp_call.h
          fork_closing.h fork_delay.h self_connection.h route_changes.h
          bulk_turns.h handshakes.h ids_by_host.h lazy_output.h control_groups.h address_order.h operator_reserve.h
  TESTS certificates_test.cc connection_counts_test.cc disk_test.cc log_test.cc loop_test.cc machine_test.cc
        network_test.cc read_buffer_size_test.cc resolver_test.cc signals_test.cc tls_network_test.cc
        certificate_network_test.cc pooled_loop_test.cc worker_test.cc control_groups_test.cc
        address_order_test.cc operator_reserve_test.cc
  ALONE fork_delay.cc name_service.cc interfaces.cc line_file.cc log.cc route_changes.cc
  DEPS foundation/env
  TEST_DEPS foundation/env/testing
  PARTS files programs
  LIBS OpenSSL::SSL Boost::headers ${spdlog} absl::flat_hash_map Threads::Threads resolv)

# Asio is compiled once, in asio.cc, instead of in every file that includes it.
foreach(target witan_foundation_os witan_foundation_os_headers foundation_os_test)
  if(TARGET ${target})
    target_compile_definitions(${target} PRIVATE BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
  endif()
endforeach()
if(TARGET witan_foundation_os_headers)
  target_link_libraries(witan_foundation_os_headers PRIVATE absl::flat_hash_map)
endif()
