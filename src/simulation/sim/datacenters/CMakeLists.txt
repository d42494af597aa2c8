witan_part(
  SOURCES verdicts.cc
          administrator.cc callers.cc deployment.cc faults.cc hosts.cc proxy_networks.cc recorder.cc seeded_openssl.cc
          world.cc
  HEADERS verdicts.h
          administrator.h callers.h deployment.h faults.h hosts.h names.h proxy_networks.h recorder.h seeded_openssl.h
          world.h
  TESTS worlds_test.cc
  DEPS api/agent services/mesh services/proxy
  LIBS OpenSSL::Crypto absl::strings)
