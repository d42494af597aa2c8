witan_module(
  NAME program/settings
  SOURCES shared_settings.cc
          access_config.cc
          address_template.cc agent_config.cc config.cc config_file.cc consul_acl.cc consul_config.cc consul_settings.cc
          definitions_file.cc document.cc ignored_zoo_settings.cc properties.cc sasl_users.cc sources.cc
          values.cc zoo_file.cc zoo_server.cc zoo_settings.cc
          consul_tls.cc federation_config.cc tls_config.cc tls_settings.cc zoo_tls.cc go_flags.cc zoo_own_host.cc
          zoo_sasl.cc zoo_script_properties.cc cluster_file.cc cluster_settings.cc consul_serving.cc
          consul_rights.cc guard_settings.cc idle_settings.cc
  HEADERS shared_settings.h
          access_config.h
          address_template.h agent_config.h config.h consul_acl.h consul_config.h consul_settings.h definitions_file.h
          document.h
          ignored_zoo_settings.h properties.h sasl_users.h sources.h values.h zoo_file.h zoo_server.h
          zoo_settings.h
          consul_tls.h federation_config.h tls_config.h tls_settings.h zoo_tls.h go_flags.h refusals.h zoo_own_host.h
          zoo_sasl.h zoo_script_properties.h cluster_file.h cluster_config.h cluster_settings.h
          consul_serving.h consul_rights.h guard_settings.h idle_settings.h own_address.h
  TESTS shared_settings_test.cc
        address_template_test.cc consul_config_test.cc definitions_file_test.cc document_test.cc sasl_users_test.cc
        tls_settings_test.cc zoo_server_test.cc
  DEPS foundation/base foundation/env core/store foundation/wire services/mesh services/discovery api/zookeeper
       api/consul foundation/os services/watches
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings absl::time witan::re2 tomlplusplus::tomlplusplus witan::yaml
  PARTS etcd)
