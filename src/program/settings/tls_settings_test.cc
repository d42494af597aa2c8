// Tests of the settings for TLS, in all three dialects.

#include "program/settings/tls_settings.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "program/settings/consul_config.h"
#include "program/settings/zoo_file.h"

namespace witan::config::tls_settings_test {

using testing::HasSubstr;

Result<Config> of_toml(const std::string& text) {
  Config config;
  TRY(apply_file(config, "f.toml", text));
  TRY(check(config));
  TRY(check_exposure(config));
  return config;
}

Result<Config> of_zoo(const std::string& text, const std::vector<std::string>& defined = {}) {
  Function<Result<std::string>(const std::string&)> read = [&](const std::string& path) -> Result<std::string> {
    return path == "zoo.cfg" ? "dataDir=d\n" + text : "1\n";
  };
  Config config;
  TRY(apply_zoo_file(config, "zoo.cfg", defined, read));
  return config;
}

Result<Config> of_consul(const std::string& hcl) {
  const ConfigSources sources{.environment = [](const std::string&) { return std::optional<std::string>(); },
                              .read_file = nullptr,
                              .list = nullptr,
                              .interfaces = [] { return std::vector<os::InterfaceAddress>(); },
                              .host_name = "host"};
  const std::vector<std::string> words = {"-dev", "-hcl", hcl};
  const GoFlags flags = TRY(parse_agent_flags(words));
  return TRY(read_agent_config(flags, sources)).member;
}

std::string error_of(const Result<Config>& config) { return config ? "accepted" : config.error().message; }

std::string with_certificate(const std::string& more) { return "cert-file = 'c'\nkey-file = 'k'\n" + more; }

TEST(ConsulSettings, UnusableValuesStopTheStart) {
  for (const char* const hcl :
       {R"(acl_ttl = "30")", "acl { token_ttl = true }", "acl_down_policy = 1", "acl { down_policy = true }",
        R"(acl { enable_token_persistence = "maybe" })", R"(tls_cipher_suites = ["a", "b"])",
        "tls { defaults { tls_cipher_suites = 1 } }", "tls { https { tls_cipher_suites = 1 } }",
        "tls { internal_rpc { tls_cipher_suites = 1 } }"}) {
    EXPECT_THAT(error_of(of_consul(hcl)), HasSubstr("-hcl, line 1")) << hcl;
  }
}

TEST(LenientSettings, UnknownValuesOfZooKeeperAreWarningsUnlessFalseIsUnsafe) {
  for (const std::string key : {"kerberos.removeRealmFromPrincipal", "kerberos.removeHostFromPrincipal",
                                "DigestAuthenticationProvider.enabled"}) {
    const Result<Config> config = of_zoo("clientPort=2181\n" + key + "=1");
    ASSERT_EQ(error_of(config), "accepted");
    EXPECT_THAT(config->warnings, testing::Contains(HasSubstr(key + ": '1' counts as false")));
  }
  EXPECT_FALSE(of_zoo("clientPort=2181\nsessionRequireClientSASLAuth=1"));
}

TEST(TlsSettings, IncompleteSettingsAreRefused) {
  EXPECT_EQ(error_of(of_toml("cert-file = 'c'")), "--cert-file needs --key-file");
  EXPECT_EQ(error_of(of_toml("trusted-ca-file = 'a'")), "--trusted-ca-file needs --cert-file");
  EXPECT_THAT(error_of(of_toml(with_certificate("client-cert-auth = true"))), HasSubstr("needs --trusted-ca-file"));
  EXPECT_THAT(error_of(of_toml("peer-cert-file = 'c'\npeer-key-file = 'k'")), HasSubstr("--peer-trusted-ca-file"));
  EXPECT_THAT(error_of(of_toml("plain-ports = 'peer'")), HasSubstr("expected some of"));
}

TEST(TlsSettings, ClientCertificatesCloseAllPortsThatAreNotNamed) {
  EXPECT_TRUE(of_toml(with_certificate(""))->consul.dns_listen);
  const Config closed = *of_toml(with_certificate("trusted-ca-file = 'a'"));
  EXPECT_FALSE(closed.consul.dns_listen);
  for (const ClientPort port : {ClientPort::Etcd, ClientPort::ZooKeeper, ClientPort::AdminServer, ClientPort::Consul}) {
    EXPECT_TRUE(closed.tls.demands_certificates(port, {}));
  }
  const Config named =
      *of_toml(with_certificate("trusted-ca-file = 'a'\ndns-listen = '127.0.0.1:53'\nplain-ports = 'consul'"));
  EXPECT_TRUE(named.consul.dns_listen);
  EXPECT_EQ(named.tls.of(ClientPort::Consul, {}), nullptr);
  EXPECT_TRUE(named.tls.demands_certificates(ClientPort::Etcd, {}));
}

TEST(TlsSettings, OnlyRequiredCertificatesProtectThePeerPort) {
  const std::string peers =
      "peer-listen = '10.0.0.1:2380'\npeer-cert-file = 'c'\npeer-key-file = 'k'\npeer-trusted-ca-file = 'a'\n";
  EXPECT_TRUE(of_toml(peers));
  EXPECT_THAT(error_of(of_toml(peers + "peer-tls-mode = 'prefer'")), HasSubstr("can act as a member"));
}

TEST(TlsSettings, ZooKeeperHasASecurePortBesideOrInsteadOfThePlainPort) {
  const std::string secure = "secureClientPort=2281\nssl.keyStore.location=k\nssl.keyStore.passwordPath=p\n";
  EXPECT_THAT(of_zoo(secure)->warnings, ::testing::Contains(HasSubstr("trustStore.location")));
  const Config only = *of_zoo(secure + "ssl.trustStore.location=t\n");
  EXPECT_EQ(only.zookeeper.listen->port, 2281);
  EXPECT_FALSE(only.tls.second_zookeeper);
  EXPECT_TRUE(only.tls.demands_certificates(ClientPort::ZooKeeper, *only.zookeeper.listen));
  EXPECT_EQ(only.tls.addresses.at(0).tls.files.key_password, "1");
  const Config both = *of_zoo(secure + "ssl.clientAuth=none\nclientPort=2181\n");
  EXPECT_EQ(both.tls.second_zookeeper->port, 2281);
  EXPECT_EQ(both.tls.of(ClientPort::ZooKeeper, *both.zookeeper.listen), nullptr);
  const Config unified = *of_zoo(secure + "ssl.clientAuth=none\nclientPort=2181\nclient.portUnification=true\n");
  EXPECT_TRUE(unified.tls.of(ClientPort::ZooKeeper, *unified.zookeeper.listen)->accepts_plain);
}

TEST(TlsSettings, ZooKeeperQuorumHasThreeStepsAndHidesPasswords) {
  const std::string quorum =
      "clientPort=1\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2\n"
      "ssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t\n";
  EXPECT_FALSE(of_zoo(quorum)->tls.peers.is_on());
  EXPECT_EQ(of_zoo(quorum + "portUnification=true")->tls.peers.mode, PeerTlsMode::Allow);
  EXPECT_EQ(of_zoo(quorum + "portUnification=true\nsslQuorum=true")->tls.peers.mode, PeerTlsMode::Prefer);
  const Config config = *of_zoo(quorum + "sslQuorum=true", {"zookeeper.ssl.quorum.keyStore.password=secret"});
  EXPECT_TRUE(config.tls.peers.is_required());
  EXPECT_EQ(config.tls.peers.files.key_password, "secret");
  EXPECT_EQ(config.zookeeper.file->properties.at(0).second, "***");
}

TEST(TlsSettings, ConsulBlocksFallBackToTheDefaults) {
  const std::string files = "ca_file = \"a\"\ncert_file = \"c\"\nkey_file = \"k\"\nports { https = 8501 }\n";
  const Config open = *of_consul(files + R"(tls { https { cert_file = "own" } })");
  EXPECT_EQ(open.consul.more_listen.at(0).port, 8501);
  EXPECT_EQ(open.tls.addresses.at(0).tls.files.certificate, "own");
  EXPECT_EQ(open.tls.peers.mode, PeerTlsMode::Allow);
  const std::string verify =
      "tls { defaults { verify_incoming = true } internal_rpc { verify_server_hostname = true } }";
  const Config closed = *of_consul(files + verify);
  EXPECT_EQ(closed.consul.listen->port, 8501);
  EXPECT_FALSE(closed.consul.dns_listen);
  EXPECT_TRUE(closed.tls.peers.is_required());
  EXPECT_EQ(closed.tls.peers.member_name, "server.dc1.consul");
  const Config named = *of_consul(files + verify + "\nports { http = 8500 dns = 8600 }");
  EXPECT_TRUE(named.consul.listen->port == 8500 && named.consul.dns_listen);
  EXPECT_THAT(error_of(of_consul("verify_incoming_https = true\nports { https = 1 }")), HasSubstr("needs cert_file"));
}

TEST(TlsSettings, ConsulPrefersTheNewerKeyInAnyOrder) {
  const std::string files = R"(ca_file = "a" cert_file = "c" key_file = "k" )";
  const std::string newer = "tls { defaults { verify_incoming = true } } ";
  EXPECT_TRUE(of_consul(files + newer + "verify_incoming = false")->tls.peers.is_required());
  EXPECT_TRUE(of_consul(files + "verify_incoming = false " + newer)->tls.peers.is_required());
}

TEST(TlsSettings, ForeignAclDatacenterNeedsAPrimaryDatacenter) {
  EXPECT_THAT(error_of(of_consul(R"(acl_datacenter = "dc2")")), HasSubstr("set primary_datacenter to dc2"));
  EXPECT_TRUE(of_consul(R"(acl_datacenter = "dc2" primary_datacenter = "dc1")"));
}

TEST(TlsSettings, UnsupportedChecksOfZooKeeperStopOnlyAServerWithTls) {
  const std::string secure = "secureClientPort=2281\nssl.keyStore.location=k\nssl.trustStore.location=t\n";
  for (const std::string name : {"ssl.context.supplier.class", "authProvider.x509", "ssl.clientHostnameVerification"}) {
    EXPECT_THAT(error_of(of_zoo(secure + name + "=true")), HasSubstr(name + " is not supported"));
    EXPECT_TRUE(of_zoo("clientPort=2181\n" + name + "=true"));
  }
}

}  // namespace witan::config::tls_settings_test
