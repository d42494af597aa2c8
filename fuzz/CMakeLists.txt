# One libFuzzer target for each decoder. The corpus of each target is corpus/<name>/.
witan_fuzzer(NAME consul_api SOURCES consul_api_fuzz.cc ../src/api/consul/testing/test_member.cc
             DEPS api/consul env/testing LIBS witan_fake_client)
witan_fuzzer(NAME dns SOURCES dns_fuzz.cc DEPS api/consul LIBS witan::ldns)
witan_fuzzer(NAME grpc_connection SOURCES grpc_connection_fuzz.cc DEPS wire)
witan_fuzzer(NAME http1 SOURCES http1_fuzz.cc DEPS wire)
witan_fuzzer(NAME http1_client SOURCES http1_client_fuzz.cc DEPS wire)
witan_fuzzer(NAME peer_frame SOURCES peer_frame_fuzz.cc DEPS peer env/testing)
witan_fuzzer(NAME snapshot_file SOURCES snapshot_file_fuzz.cc DEPS wal env/testing)
witan_fuzzer(NAME wal_recovery SOURCES wal_recovery_fuzz.cc ../src/wal/testing/model_log.cc DEPS wal env/testing)
witan_fuzzer(NAME store_command SOURCES store_command_fuzz.cc DEPS store)
witan_fuzzer(NAME store_snapshot SOURCES store_snapshot_fuzz.cc DEPS store)
witan_fuzzer(NAME etcd_api SOURCES etcd_api_fuzz.cc ../src/api/etcd/testing/test_api.cc
             DEPS api/etcd env/testing LIBS witan_fake_client)
witan_fuzzer(NAME zookeeper_records SOURCES zookeeper_records_fuzz.cc ../src/api/zookeeper/testing/client_codec.cc DEPS api/zookeeper)
witan_fuzzer(NAME zookeeper_connection SOURCES zookeeper_connection_fuzz.cc ../src/api/zookeeper/testing/test_client.cc
             DEPS api/zookeeper env/testing LIBS witan_fake_client)
witan_fuzzer(NAME zookeeper_sasl SOURCES zookeeper_sasl_fuzz.cc DEPS api/zookeeper)
witan_fuzzer(NAME zookeeper_snapshot SOURCES zookeeper_snapshot_fuzz.cc ../src/migrate/zookeeper/testing/file_builders.cc DEPS migrate/zookeeper store LIBS witan::zlib witan::snappy)
witan_fuzzer(NAME zookeeper_log SOURCES zookeeper_log_fuzz.cc ../src/migrate/zookeeper/testing/file_builders.cc DEPS migrate/zookeeper store LIBS witan::zlib witan::snappy)
witan_fuzzer(NAME config_files SOURCES config_files_fuzz.cc DEPS server os)
witan_fuzzer(NAME configuration SOURCES configuration_fuzz.cc DEPS configuration env/testing)
witan_fuzzer(NAME messaging SOURCES messaging_fuzz.cc DEPS messaging env/testing)
witan_fuzzer(NAME tasks SOURCES tasks_fuzz.cc DEPS tasks env/testing)
