#include "program/settings/etcd/etcd_config.h"

#include <map>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fmt/format.h>
#include "program/settings/etcd/flags.h"

namespace witan::config::etcd_config_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Variables = std::map<std::string, std::string>;

Result<Config> of(const std::string& line, const Variables& variables = {}, const std::string& file = {}) {
  const auto environment = [&](const std::string& name) {
    return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
  };
  const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
  const GoFlags flags = TRY(parse_etcd_flags(words));
  return read_etcd_config(flags, {environment, [&](const std::string&) { return file; }, nullptr, nullptr, "host"});
}
Result<Config> of_file(const std::string& text) { return of("--config-file=f", {}, text); }
std::string error_of(const Result<Config>& config) { return config ? "accepted" : config.error().message; }

TEST(EtcdFlags, DefaultsAreThoseOfEtcd) {
  const Config config = of("").value();
  EXPECT_EQ(config.name + ' ' + config.data_dir, "default default.etcd");
  EXPECT_EQ(config.etcd_listen, (env::Address{"localhost", 2379}));
  EXPECT_THAT(config.initial_cluster, ElementsAre(NamedAddress{"default", {"localhost", 2380}}));
  EXPECT_FALSE(config.zookeeper.listen || config.consul.listen || config.consul.dns_listen);
  EXPECT_EQ(config.auto_compaction, Duration());
  EXPECT_TRUE(config.warnings.empty());
}

TEST(EtcdFlags, FlagsOverrideVariablesAndAFileReplacesBoth) {
  const Variables variables = {{"ETCD_NAME", "e"}, {"ETCD_DATA_DIR", "d"}, {"ETCD_VERSION", "v3.5"}};
  EXPECT_EQ(of("-name f", variables)->name + of("-name f", variables)->data_dir, "fd");
  const Config config = of("--config-file=f --name=x", variables, "name: y").value();
  EXPECT_EQ(config.data_dir, "y.etcd");
  EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("ETCD_DATA_DIR (beside a file), --name (beside a file)")));
}

TEST(EtcdFlags, UnusableValueStopsTheStartInAnySpellingOfItsKey) {
  EXPECT_EQ(of_file("Election-Timeout: 2000").value().election, seconds(2));
  EXPECT_FALSE(of_file("heartbeat-interval: soon"));
  EXPECT_FALSE(of_file("Heartbeat-Interval: soon"));
  EXPECT_FALSE(of_file("peer-transport-security: {skip-client-san-verification: maybe}"));
}

TEST(EtcdFlags, EachUrlHasItsOwnTls) {
  const Config config =
      of("--listen-client-urls=https://:1,unix://name:2,unixs:///s --advertise-client-urls=http://0.0.0.0:1 "
         "--listen-metrics-urls=http://[::1]:3 --cert-file=c --key-file=k --trusted-ca-file=a")
          .value();
  const auto is_secure = [&](const env::Address& at) { return config.tls.demands_certificates(ClientPort::Etcd, at); };
  EXPECT_THAT(config.etcd.more_listen, ElementsAre(env::Address{"./name:2"}, env::Address{"/s"}));
  EXPECT_TRUE(is_secure({"0.0.0.0", 1}) && is_secure({"/s"}));
  EXPECT_FALSE(is_secure({"./name:2"}) || is_secure({"::1", 3}));
  EXPECT_THAT(config.etcd.client_urls, ElementsAre("http://0.0.0.0:1"));
}

TEST(EtcdFlags, AllMembersChooseTheSameOfSeveralPeerUrls) {
  const Config config =
      of("--name=a --initial-advertise-peer-urls=http://y:1,http://x:1 "
         "--initial-cluster=a=http://x:1,b=http://z:1,a=http://y:1 --listen-peer-urls=http://[::1]:1,http://y:1")
          .value();
  EXPECT_EQ(config.peer_advertise, (env::Address{"x", 1}));
  EXPECT_THAT(config.initial_cluster, ElementsAre(NamedAddress{"a", {"x", 1}}, NamedAddress{"b", {"z", 1}}));
  EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("only x:1"), HasSubstr("peer port y:1 can act as a member")));
}

TEST(EtcdFlags, TuningFlagsAreNamedInOneWarning) {
  const Config config = of("--snapshot-count=1 --experimental-initial-corrupt-check --snapshot-count 2 "
                           "--experimental-watch-progress-notify-interval=5s --auto-compaction-retention=2",
                           {{"ETCD_MAX_WALS", "3"}})
                            .value();
  EXPECT_THAT(config.warnings,
              ElementsAre("settings without effect here: initial-corrupt-check, max-wals, snapshot-count"));
  EXPECT_EQ(config.progress_interval, seconds(5));
  EXPECT_EQ(config.auto_compaction, seconds(7200));
}

TEST(EtcdFlags, FlagsThatCannotBeFollowedStopTheStart) {
  for (const std::string flag : {"--proxy=on", "--force-new-cluster"}) {
    EXPECT_THAT(error_of(of(flag)), HasSubstr(flag.substr(0, flag.find('=')) + " is not supported: "));
  }
  EXPECT_THAT(error_of(of("", {{"ETCD_DISCOVERY_SRV", "x"}})), HasSubstr("ETCD_DISCOVERY_SRV is not supported"));
  EXPECT_TRUE(of("--auto-tls=false --proxy=off --host-whitelist=* --discovery="));
}

TEST(EtcdFlags, ErrorsHaveTheNamesOfEtcd) {
  const std::pair<const char*, const char*> cases[] = {
      {"--host-whitelist=h", "use only https://"},
      {"--nam=a", "not defined: -nam"},
      {"--client-cert-auth false", "'false' is not a valid flag"},
      {"--listen-client-urls=http://:1", "--advertise-client-urls is required"},
      {"--listen-peer-urls=h:1", "--listen-peer-urls h:1: 'h:1' is no URL"},
      {"--listen-peer-urls=https://h:1", "TLS needs --peer-cert-file"},
      {"--listen-metrics-urls=https://h:1", "--listen-metrics-urls https://h:1: TLS needs"},
      {"--listen-peer-urls=https://h:1,http://h:2", "in all URLs"},
      {"--initial-cluster=default=https://h:1", "--listen-peer-urls needs https://"},
      {"--listen-metrics-urls=http://localhost:2379", "named twice"},
      {"--election-timeout=200", "--election-timeout 200 is too short for --heartbeat-interval"},
      {"--cipher-suites=TLS_FAST", "no cipher suite TLS_FAST"},
  };
  for (const auto& [line, text] : cases) EXPECT_THAT(error_of(of(line)), HasSubstr(text));
}

TEST(EtcdFile, SectionsListsAndEmptyValuesBecomeFlags) {
  const Config config = of_file(R"(
name: 'a'  # a comment
wal-dir:
proxy: off
listen-peer-urls: https://localhost:1
experimental-watch-progress-notify-interval: 5000000000
cipher-suites: [TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305, TLS_AES_128_GCM_SHA256]
client-transport-security: {cert-file: ~, auto-tls: no}
peer-transport-security:
  cert-file: c
  key-file: k
  trusted-ca-file: t
  allowed-cn:
    - x
    - y
nmae: b
)")
                            .value();
  EXPECT_THAT(config.tls.peers.allowed_names, ElementsAre("x", "y"));
  EXPECT_TRUE(config.tls.peers.is_required());
  EXPECT_EQ(config.tls.peers.ciphers, "ECDHE-RSA-CHACHA20-POLY1305");
  EXPECT_EQ(config.progress_interval, seconds(5));
  EXPECT_THAT(config.warnings, ElementsAre("settings that etcd does not have: nmae"));
  EXPECT_EQ(of_file(R"({"name": "json", "max-txn-ops": 500})")->etcd.max_txn_operations, 500U);
  EXPECT_TRUE(of_file("# nothing"));
}

TEST(EtcdFile, KeysOutsideOfTheirSectionGrantNothing) {
  const Config config = of_file(R"(
listen-client-urls: https://localhost:1
client-cert-auth: true
client-cert-allowed-hostname: h
client-transport-security: {cert-file: c, key-file: k, trusted-ca-file: t, skip-client-san-verification: true}
TLS-Min-Version: TLS1.3
)")
                            .value();
  EXPECT_TRUE(config.tls.clients.allowed_hosts.empty());
  EXPECT_FALSE(config.tls.client_cert_auth.value_or(config.tls.clients.names_users));
  EXPECT_EQ(config.tls.peers.compared_hosts, os::ComparedHosts::All);
  EXPECT_TRUE(config.tls.clients.only_tls13);
}

TEST(EtcdFlags, HttpPortsWithoutTheGatewayServeOnlyProbes) {
  const Config config = of("--listen-client-http-urls=http://localhost:1 --enable-grpc-gateway=false").value();
  EXPECT_TRUE(config.etcd.more_listen.empty());
  EXPECT_THAT(config.etcd.metrics_listen, ElementsAre(env::Address{"localhost", 1}));
}

TEST(EtcdFile, ErrorsNameTheLine) {
  for (const std::string line : {"data-dir: *y", "data-dir: {a: b}", "data-dir: [[a]]", "a: b: c",
                                 "heartbeat-interval: soon", "peer-transport-security: on"}) {
    EXPECT_THAT(error_of(of_file("name: &x a\n" + line)), testing::StartsWith("f, line 2: ")) << line;
  }
}

TEST(EtcdFile, AliasesMergesAndNumbersHaveTheirMeaning) {
  const Config config =
      of_file(
          "x: &base {name: merged, data-dir: merged, y: {z: &n 0x20}}\nname: a\nname: b\n<<: *base\n"
          "max-txn-ops: *n\nelection-timeout: 2.5e+3\nheartbeat-interval: 0200\nmax-request-bytes: 33_554_432")
          .value();
  EXPECT_EQ(config.name + config.data_dir, "bmerged");
  EXPECT_EQ(config.etcd.max_txn_operations, 32U);
  EXPECT_EQ(config.election, milliseconds(2500));
  EXPECT_EQ(config.heartbeat, milliseconds(128));
  EXPECT_EQ(config.max_request_bytes, 10U << 20);
}

TEST(EtcdFile, AliasesCannotMultiplyTheWork) {
  std::string text = "a0: &a0 {}\n";
  for (int i = 0; i < 60; ++i) text += fmt::format("a{0}: &a{0} [*a{1}, *a{1}]\n", i + 1, i);
  EXPECT_THAT(error_of(of_file(text + "<<: *a60")), HasSubstr("expand too far"));
}

}  // namespace
}  // namespace witan::config::etcd_config_test
