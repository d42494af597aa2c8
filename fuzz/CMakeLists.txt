# One libFuzzer target for each decoder. The corpus of each target is corpus/<name>/.
witan_fuzzer(NAME consul_api SOURCES consul_api_fuzz.cc ../src/api/consul/testing/test_member.cc
             DEPS api/consul foundation/env/testing LIBS witan_fake_client)
witan_fuzzer(NAME consul_snapshot SOURCES consul_snapshot_fuzz.cc DEPS api/consul)
witan_fuzzer(NAME dns SOURCES dns_fuzz.cc DEPS services/dns LIBS witan::ldns)
witan_fuzzer(NAME grpc_connection SOURCES grpc_connection_fuzz.cc DEPS foundation/wire)
witan_fuzzer(NAME http1 SOURCES http1_fuzz.cc DEPS foundation/wire)
witan_fuzzer(NAME http1_client SOURCES http1_client_fuzz.cc DEPS foundation/wire)
witan_fuzzer(NAME peer_frame SOURCES peer_frame_fuzz.cc DEPS core/peer foundation/env/testing)
witan_fuzzer(NAME snapshot_file SOURCES snapshot_file_fuzz.cc DEPS core/wal foundation/env/testing)
witan_fuzzer(NAME wal_recovery SOURCES wal_recovery_fuzz.cc ../src/core/wal/testing/model_log.cc DEPS core/wal
             foundation/env/testing)
witan_fuzzer(NAME store_command SOURCES store_command_fuzz.cc DEPS core/store)
witan_fuzzer(NAME store_snapshot SOURCES store_snapshot_fuzz.cc DEPS core/store)
witan_fuzzer(NAME access SOURCES access_fuzz.cc DEPS core/auth core/store)
witan_fuzzer(NAME login_token SOURCES login_token_fuzz.cc DEPS core/serving core/auth LIBS absl::strings)
witan_fuzzer(NAME etcd_api SOURCES etcd_api_fuzz.cc ../src/api/etcd/testing/test_api.cc
             DEPS api/etcd foundation/env/testing LIBS witan_fake_client)
witan_fuzzer(NAME zookeeper_records SOURCES zookeeper_records_fuzz.cc ../src/api/zookeeper/testing/client_codec.cc DEPS
             api/zookeeper)
witan_fuzzer(NAME zookeeper_connection SOURCES zookeeper_connection_fuzz.cc ../src/api/zookeeper/testing/test_client.cc
             DEPS api/zookeeper foundation/env/testing LIBS witan_fake_client)
witan_fuzzer(NAME zookeeper_sasl SOURCES zookeeper_sasl_fuzz.cc DEPS api/zookeeper)
witan_fuzzer(NAME zookeeper_snapshot SOURCES zookeeper_snapshot_fuzz.cc
             ../src/program/migrate/zookeeper/testing/file_builders.cc DEPS program/migrate/zookeeper core/store LIBS
             witan::zlib witan::snappy)
witan_fuzzer(NAME zookeeper_log SOURCES zookeeper_log_fuzz.cc ../src/program/migrate/zookeeper/testing/file_builders.cc
             DEPS program/migrate/zookeeper core/store LIBS witan::zlib witan::snappy)
witan_fuzzer(NAME config_files SOURCES config_files_fuzz.cc DEPS program/settings foundation/os)
witan_fuzzer(NAME hcl SOURCES hcl_fuzz.cc DEPS program/settings services/discovery foundation/os foundation/wire)
witan_fuzzer(NAME consul_rules SOURCES consul_rules_fuzz.cc DEPS api/consul core/auth)
witan_fuzzer(NAME address_template SOURCES address_template_fuzz.cc DEPS program/settings foundation/os)
witan_fuzzer(NAME configuration SOURCES configuration_fuzz.cc DEPS recipes/configuration foundation/env/testing)
witan_fuzzer(NAME messaging SOURCES messaging_fuzz.cc DEPS recipes/messaging foundation/env/testing)
witan_fuzzer(NAME placement SOURCES placement_fuzz.cc DEPS recipes/placement)
witan_fuzzer(NAME tasks SOURCES tasks_fuzz.cc DEPS recipes/tasks foundation/env/testing)
witan_fuzzer(NAME agent_files SOURCES agent_files_fuzz.cc DEPS api/agent foundation/env/testing LIBS witan_fake_client)
witan_fuzzer(NAME etcd_snapshot SOURCES etcd_snapshot_fuzz.cc DEPS program/migrate/etcd)
witan_fuzzer(NAME etcd_gateway SOURCES etcd_gateway_fuzz.cc DEPS api/etcd foundation/env/testing LIBS witan_fake_client)
witan_fuzzer(NAME console SOURCES console_fuzz.cc DEPS api/console foundation/env/testing LIBS witan_fake_client
             absl::strings)
witan_fuzzer(NAME etcd_flags SOURCES etcd_flags_fuzz.cc DEPS program/settings foundation/os LIBS absl::strings)
witan_fuzzer(NAME mesh SOURCES mesh_fuzz.cc DEPS api/consul services/dns services/mesh recipes/mirror services/proxy)
witan_fuzzer(NAME trunk SOURCES trunk_fuzz.cc DEPS services/proxy foundation/env/testing)
witan_fuzzer(NAME archive SOURCES archive_fuzz.cc DEPS program/archive foundation/env/testing)
witan_fuzzer(NAME buckets SOURCES buckets_fuzz.cc DEPS program/buckets)
witan_fuzzer(NAME undo SOURCES undo_fuzz.cc DEPS services/undo)
witan_fuzzer(NAME credentials SOURCES credentials_fuzz.cc DEPS api/consul api/zookeeper foundation/os
             services/discovery LIBS OpenSSL::Crypto)
witan_fuzzer(NAME cluster_file SOURCES cluster_file_fuzz.cc DEPS program/settings core/node foundation/os)
witan_fuzzer(NAME instance_lists SOURCES instance_lists_fuzz.cc DEPS api/agent client/connection foundation/env/testing)
