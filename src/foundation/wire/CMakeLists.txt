# The client library reads no URLs, so a build of only the library needs no Boost's URL library.
if(PROJECT_IS_TOP_LEVEL)
  set(url_reader url.cc)
  set(url_library witan::url)
endif()

witan_module(
  NAME foundation/wire
  SOURCES dns.cc grpc.cc grpc_client.cc grpc_deframer.cc grpc_request_head.cc grpc_server.cc grpc_server_callbacks.cc
          grpc_server_calls.cc grpc_server_gzip.cc grpc_server_session.cc grpc_server_streams.cc gzip.cc hcl.cc http1.cc
          http1_client.cc http1_server.cc json.cc jute.cc limits.cc
          dns_relay.cc ${url_reader} url_escapes.cc zookeeper_frames.cc lossy_json.cc
  HEADERS report_keys.h bandwidth_pings.h
          consul_refusal.h dns.h granted_token.h grpc.h grpc_client.h grpc_deframer.h grpc_request_head.h grpc_server.h
          grpc_server_session.h consul_failover.h consul_machine.h lossy_json.h
          grpc_server_streams.h gzip.h hcl.h http1.h http1_client.h http1_server.h json.h jute.h keep_alive.h limits.h
          nghttp2_text.h url.h zookeeper_frames.h testing/expand.h testing/grpc_peer.h json_object.h dns_relay.h
  TESTS grpc_limits_test.cc grpc_request_head_test.cc grpc_server_flow_test.cc grpc_server_streams_test.cc
        grpc_server_test.cc grpc_test.cc http1_client_test.cc http1_server_test.cc http1_test.cc json_test.cc
        jute_test.cc keep_alive_test.cc url_test.cc zookeeper_frames_test.cc
  ALONE dns.cc dns_relay.cc url.cc
  DEPS foundation/base
  LIBS witan::nghttp2 witan::json witan::zlib absl::strings absl::time Boost::headers witan::ldns ${url_library}
  PUBLIC_LIBS absl::btree)
