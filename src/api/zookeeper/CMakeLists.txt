witan_module(
  NAME api/zookeeper
  SOURCES admin.cc admin_commands.cc answer_queue.cc authentication.cc codes.cc config_updates.cc config_znode.cc
          connection.cc digest_md5.cc four_letter_commands.cc front_end.cc handshake.cc identities.cc ip_pattern.cc
          liveness.cc lower.cc metrics.cc operators.cc path.cc reconfig.cc reply_codec.cc reply_stream.cc
          request_codec.cc request_rules.cc requests.cc results.cc root_znode.cc server.cc server_context.cc
          statistics.cc watch_restore.cc watches.cc
  HEADERS admin.h admin_commands.h answer_queue.h authentication.h codes.h config_updates.h config_znode.h connection.h
          digest_md5.h testing/digest_client.h four_letter_commands.h four_letter_handler.h front_end.h handshake.h
          identities.h ip_pattern.h liveness.h lower.h metrics.h operators.h options.h path.h reconfig.h reply_codec.h
          reply_stream.h request_codec.h testing/client_codec.h request_rules.h requests.h results.h root_znode.h
          server.h server_context.h testing/server_fixture.h statistics.h testing/test_client.h watch_restore.h
          watches.h
  TESTS access_test.cc answer_queue_test.cc authentication_test.cc codes_test.cc config_updates_test.cc
        config_znode_test.cc
        digest_md5_test.cc front_end_test.cc handshake_test.cc identities_test.cc ip_pattern_test.cc operators_test.cc
        path_test.cc reconfig_test.cc reply_codec_test.cc reply_stream_test.cc request_codec_test.cc
        testing/client_codec.cc request_rules_test.cc results_test.cc root_znode_test.cc sasl_test.cc server_test.cc
        testing/test_client.cc watch_restore_test.cc watches_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire core/serving
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings witan::json witan::gssapi witan::krb5 witan::re2
  PUBLIC_LIBS absl::btree absl::flat_hash_map absl::flat_hash_set
  PARTS kerberos)
