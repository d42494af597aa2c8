witan_module(
  NAME wire
  SOURCES grpc.cc grpc_client.cc grpc_deframer.cc grpc_request_head.cc grpc_server.cc grpc_server_callbacks.cc
          grpc_server_calls.cc grpc_server_session.cc grpc_server_streams.cc http1.cc http1_server.cc jute.cc limits.cc
          dns.cc gzip.cc json.cc url.cc zookeeper_frames.cc
  HEADERS grpc.h grpc_client.h grpc_deframer.h grpc_request_head.h grpc_server.h grpc_server_session.h
          grpc_server_streams.h testing/grpc_peer.h http1.h http1_server.h jute.h keep_alive.h limits.h nghttp2_text.h
          dns.h gzip.h json.h url.h zookeeper_frames.h
  TESTS grpc_test.cc grpc_request_head_test.cc grpc_server_test.cc grpc_server_flow_test.cc grpc_server_streams_test.cc
        grpc_limits_test.cc http1_test.cc http1_server_test.cc jute_test.cc keep_alive_test.cc zookeeper_frames_test.cc
        json_test.cc url_test.cc
  ALONE dns.cc # so that the client library does not need ldns
  DEPS base
  PUBLIC_LIBS absl::btree
  LIBS witan::nghttp2 witan::json witan::ldns witan::zlib absl::strings absl::time Boost::headers)
