#include "program/settings/consul_config.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::config {
namespace {

class ConsulAgentConfig : public ::testing::Test {
 protected:
  Result<Config> read(std::string_view line) {
    const std::vector<std::string_view> views = words_in(line);
    const std::vector<std::string> words(views.begin(), views.end());
    const auto variable = [this](const std::string& name) {
      return variables_.contains(name) ? std::optional(variables_[name]) : std::nullopt;
    };
    const ConfigSources sources{
        .environment = variable,
        .read_file = [this](const std::string& path) -> Result<std::string> { return files_.at(path); },
        .list = [this](const std::string& path) { return list(path); },
        .interfaces = [this] { return interfaces_; },
        .host_name = "host"};
    const GoFlags flags = TRY(parse_agent_flags(words));
    return TRY(read_agent_config(flags, sources)).member;
  }
  std::string refusal(std::string_view line) {
    const Result<Config> config = read(line);
    return config ? "accepted" : config.error().message;
  }
  Result<std::vector<std::string>> list(const std::string& directory) const {
    std::vector<std::string> names;
    for (const auto& [path, contents] : files_) {
      if (path.starts_with(directory + '/')) names.insert(names.begin(), path.substr(directory.size() + 1));
    }
    if (names.empty()) return fail(Code::NotFound, directory);
    return names;
  }

  std::map<std::string, std::string> files_;
  std::map<std::string, std::string> variables_;
  std::vector<os::InterfaceAddress> interfaces_ = {{"docker0", "10.9.9.9", 16, {"up"}},
                                                   {"eth0", "10.0.0.2", 24, {"up"}, true}};
  const std::string three_ = "-server -data-dir d -bootstrap-expect 3 ";
};

TEST_F(ConsulAgentConfig, OpensOnlyThePortsOfConsul) {
  const Config config = *read("-dev -client 0.0.0.0 --dns-port=-1");
  EXPECT_EQ(config.consul.listen->text(), "0.0.0.0:8500");
  EXPECT_FALSE(config.consul.dns_listen || config.etcd_listen || config.zookeeper.listen);
  EXPECT_EQ(config.peer_listen->text(), "127.0.0.1:8301");
  EXPECT_FALSE(read("-dev -encrypt k")->peer_listen || read("-dev -http-port 8301")->peer_listen);
  EXPECT_TRUE(config.data_dir.empty() && config.consul.options.pretty);
  EXPECT_EQ(config.name, "host");
}

TEST_F(ConsulAgentConfig, MergesFilesInLexicalOrderAndThenFlags) {
  files_["c/a.json"] = R"({"node_name":"a","datacenter":"a","service":{"name":"a"},"dns_config":{"node_ttl":"3s"}})";
  files_["c/b.json"] = R"({"datacenter":"East","services":[{"name":"b"}],"ui":true,"domain":"Corp.",
                           "dns_config":{"only_passing":true,"service_ttl":{"*":"5s"}}})";
  files_["c/notes.txt"] = "no JSON";
  const Config config = *read("-dev -node flag -rejoin -config-dir c");
  const discovery::Options& options = config.consul.options;
  EXPECT_EQ(config.name, "flag");
  EXPECT_EQ(options.datacenter, "east");
  EXPECT_EQ(options.definitions.services.size(), 2u);
  EXPECT_EQ(options.dns.domain, "corp");
  EXPECT_TRUE(options.dns.only_passing && options.dns.node_ttl == seconds(3));
  EXPECT_TRUE(options.dns.service_ttl.at("*") == seconds(5));
  EXPECT_EQ(config.warnings.at(0), "settings without effect here: -rejoin");
}

TEST_F(ConsulAgentConfig, SwitchOfTheConsoleHasAnEffectOnlyOnAServer) {
  files_["c/a.hcl"] = R"(ui_config { enabled = false, content_path = "/consul" })";
  const Config server = *read("-dev -config-dir c");
  EXPECT_FALSE(server.console);
  EXPECT_THAT(server.warnings, ::testing::ElementsAre("settings without effect here: ui_config.content_path"));
  EXPECT_THAT(read("-data-dir d -bind 10.0.0.2 -join 10.0.0.1 -ui")->warnings,
              ::testing::Contains("settings without effect here: -ui"));
}

TEST_F(ConsulAgentConfig, ReadsConfigEntriesInEachFormAndWarnsOfUnusableOnes) {
  files_["c/a.hcl"] = R"(config_entries {
    bootstrap { kind = "service-defaults", name = "a" }
    bootstrap { kind = "service-router", name = "a" }
    bootstrap { kind = "service-intentions", name = "*", sources { name = "*", action = "deny" } }
  })";
  files_["c/b.hcl"] = R"(config_entries { bootstrap = [{ kind = "service-defaults", name = "b" }] })";
  files_["c/c.json"] = R"({"config_entries":[{"bootstrap":[{"Kind":"service-defaults","Name":"c"},7],"other":1}]})";
  const Config config = *read("-dev -config-dir c");
  EXPECT_THAT(
      config.consul.options.mesh.initial_entries,
      ::testing::ElementsAre(R"({"kind":"service-defaults","name":"a"})",
                             R"({"kind":"service-intentions","name":"*","sources":[{"name":"*","action":"deny"}]})",
                             R"({"kind":"service-defaults","name":"b"})", R"({"Kind":"service-defaults","Name":"c"})"));
  EXPECT_THAT(config.warnings,
              ::testing::ElementsAre(::testing::StartsWith("c/a.hcl, line 3: invalid config entry kind"),
                                     ::testing::StartsWith("c/c.json, line 1: "),
                                     "settings without effect here: config_entries.other"));
  EXPECT_THAT(read("-data-dir d -bind 10.0.0.2 -join 10.0.0.1 -config-file c/b.hcl")->warnings,
              ::testing::Contains("settings without effect here: config_entries"));
  files_["c/b.hcl"] = R"(config_entries { bootstrap { kind = "service-intentions", name = "b", sorces = [] } })";
  EXPECT_FALSE(read("-dev -config-file c/b.hcl"));
}

TEST_F(ConsulAgentConfig, RefusesUnknownKeysAndUnsupportedSecurity) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"nodename2":"a"})", R"(f.json, line 1: unknown field "nodename2")"},
      {R"({"ports":{"htp":1}})", "htp"},
      {R"({"ports":{"http":70000}})", "65535"},
      {R"({"acl":{"enabled":true}})", "accepted"},
      {R"({"acl":{"default_policy":"open"}})", "must be allow or deny"},
      {R"({"acl":{"enabled":false,"tokens":{}},"verify_incoming":false})", "accepted"},
      {R"({"acl_datacenter":"dc1"})", "accepted"},
      {R"({"verify_outgoing":true})", "need cert_file"},
      {R"({"auto_config":{"enabled":true}})", "security setting that Witan does not support: use auto_encrypt"},
      {R"({"http_config":{"block_endpoints":["/v1/kv"]}})", "security"},
      {R"({"retry_join":["provider=aws secret_access_key=s"]})", "'provider=aws' is not an IP address"},
  };
  for (const auto& [json, expected] : cases) {
    files_["f.json"] = json;
    EXPECT_THAT(refusal("-dev -config-file f.json"), ::testing::HasSubstr(expected)) << json;
  }
}

TEST_F(ConsulAgentConfig, EveryErrorOfAFileNamesItsLine) {
  const std::string_view lines[] = {"nodename2 = 1",
                                    "server = \"true\"",
                                    "ports { http = 70000 }",
                                    "ports { serf_lan = -1 }",
                                    "acl { default_policy = \"open\" }",
                                    "log_level = \"loud\"",
                                    "node_name = \"a b\"",
                                    "node_id = \"abc\"",
                                    "node_meta { \"a b\" = \"c\" }",
                                    "datacenter = \"a.b\"",
                                    "domain = \"a..b\"",
                                    "alt_domain = \"a..b\"",
                                    "session_ttl_min = \"soon\"",
                                    "bind_addr = \"10.0.0.1 10.0.0.2\"",
                                    "advertise_addr = \"{{ GetPublicIP }}\"",
                                    "client_addr = \"{{ Frobnicate }}\"",
                                    "addresses { dns = \"unix:///a\" }",
                                    "retry_join = [\"a:b\"]",
                                    "check { id = \"a\" args = [\"true\"] interval = \"1s\" }"};
  files_["c/b.hcl"] = "retry_join = [\"b\"]";
  for (const std::string_view line : lines) {
    files_["c/a.hcl"] = "ui = true\n\n" + std::string(line) + "\nlog_json = true\n";
    EXPECT_THAT(refusal("-dev -config-dir c"), ::testing::StartsWith("c/a.hcl, line 3: ")) << line;
  }
}

TEST_F(ConsulAgentConfig, FlagsChooseTheSyntaxAndAddHcl) {
  files_["c/any"] = "datacenter = \"east\"\nports { http = 1 }\nports { dns = 2 }";
  const Config config = *read("-dev -config-format hcl -config-dir c -hcl node_name=\"a\" -node b");
  EXPECT_EQ(config.consul.options.datacenter + config.name, "easta");
  EXPECT_TRUE(config.consul.listen->port == 1 && config.consul.dns_listen->port == 2);
  EXPECT_THAT(refusal("-dev -config-format json -config-dir c"), ::testing::HasSubstr("c/any: invalid JSON"));
  EXPECT_THAT(refusal("-dev -config-format yaml"), ::testing::HasSubstr("either 'hcl' or 'json'"));
  EXPECT_THAT(refusal("-dev -http-port x"), ::testing::StartsWith("-http-port: "));
}

TEST_F(ConsulAgentConfig, TemplatesAndListsGiveAddresses) {
  files_["f.hcl"] = R"(
    bind_addr = "{{ GetInterfaceIP \"docker0\" }}"
    advertise_addr = "{{ GetPrivateIP }}"
    client_addr = "127.0.0.1 {{ GetPrivateIPs }} 127.0.0.1"
    addresses { dns = "::1" }
    retry_join = ["{{ GetPrivateIP }}:9"])";
  const Config config = *read("-dev -config-file f.hcl");
  EXPECT_EQ(config.peer_listen->text() + ' ' + config.peer_advertise->text(), "10.9.9.9:8301 10.0.0.2:8301");
  EXPECT_EQ(config.consul.listen->text() + ' ' + config.consul.dns_listen->text(), "127.0.0.1:8500 [::1]:8600");
  EXPECT_EQ(config.consul.more_listen, (std::vector<env::Address>{{"10.0.0.2", 8500}, {"10.9.9.9", 8500}}));
  EXPECT_EQ(config.founding->seeds, (std::vector<env::Address>{{"10.0.0.2", 9}}));
  EXPECT_THAT(config.warnings, ::testing::Contains(::testing::HasSubstr("Consul's port 10.9.9.9:8500")));
  variables_["WITAN_CONSUL_LISTEN"] = "127.0.0.1:1";
  EXPECT_TRUE(read("-dev -config-file f.hcl")->consul.more_listen.empty());
}

TEST_F(ConsulAgentConfig, OnlyPrivateAddressIsAdvertised) {
  EXPECT_THAT(refusal(three_), ::testing::HasSubstr("several addresses"));
  interfaces_[0].address = "8.8.8.8";
  EXPECT_EQ(read(three_)->peer_advertise->host, "10.0.0.2");
}

TEST_F(ConsulAgentConfig, NodeAndWatchesHaveAnEffect) {
  files_["f.hcl"] = R"(node_meta { a = "1" b = "2" } watches { type = "nodes" args = ["true"] })";
  const Config config =
      *read("-dev -config-file f.hcl -node-meta b:3:4 -node-meta c -node-id ADF4238A-882B-9DDC-4A9D-5B6758E4159E");
  const discovery::Definitions& node = config.consul.options.definitions;
  EXPECT_EQ(node.node_meta, (registry::TextMap{{"a", "1"}, {"b", "3:4"}, {"c", ""}}));
  EXPECT_EQ(node.node_id, "adf4238a-882b-9ddc-4a9d-5b6758e4159e");
  EXPECT_EQ(config.consul.watches, std::vector<std::string>{R"({"type":"nodes","args":["true"]})"});
  EXPECT_THAT(config.warnings, ::testing::IsEmpty());
}

TEST_F(ConsulAgentConfig, ScriptsNeedPermission) {
  for (const char* json : {R"({"check":{"name":"c","args":["true"],"interval":"1s"}})",
                           R"({"service":{"name":"s","checks":[{"args":["true"],"interval":"1s"}]}})"}) {
    files_["f.json"] = json;
    EXPECT_THAT(refusal("-dev -config-file f.json"), ::testing::HasSubstr("has a script"));
    EXPECT_EQ(refusal("-dev -config-file f.json -enable-local-script-checks"), "accepted");
  }
}

TEST_F(ConsulAgentConfig, ServersComputeTheSameInitialCluster) {
  const Config first = *read(three_ + "-node a -bind 10.0.0.1 -retry-join 10.0.0.3:8301 -retry-join 10.0.0.2");
  const Config second = *read(three_ + "-node b -retry-join 10.0.0.1 -retry-join 10.0.0.2 -retry-join 10.0.0.3");
  EXPECT_EQ(first.initial_cluster.size(), 3u);
  EXPECT_TRUE(first.initial_cluster == second.initial_cluster);
  EXPECT_EQ(second.peer_advertise->text(), "10.0.0.2:8301");
  EXPECT_THAT(second.warnings.at(0), ::testing::HasSubstr("any host that reaches the peer port"));
}

TEST_F(ConsulAgentConfig, IncompleteListOfServersBecomesSeeds) {
  const Config seeded = *read(three_ + "-bind 10.0.0.1 -retry-join 10.0.0.3");
  EXPECT_EQ(seeded.founding->seeds, (std::vector<env::Address>{{"10.0.0.3", 8301}}));
  EXPECT_EQ(seeded.founding->expect, 3u);
  EXPECT_EQ(seeded.initial_cluster.size(), 1u);
  EXPECT_EQ(read("-server -data-dir d -bind 10.0.0.1 -join b")->founding->expect, 0u);
  variables_["WITAN_PEER_LISTEN"] = "127.0.0.1:2380";
  EXPECT_FALSE(read("-dev")->founding);
  variables_["WITAN_INITIAL_CLUSTER"] = "host=10.0.0.1:8301";
  EXPECT_FALSE(read(three_ + "-bind 10.0.0.1")->founding);
}

TEST_F(ConsulAgentConfig, ClientAgentUsesThePeerPortsOfItsJoinAddresses) {
  const std::string line = "-data-dir d -bind 10.0.0.1 -retry-join a -join b:9";
  const Config config = *read(line);
  EXPECT_EQ(config.client_agent->endpoints, (std::vector<env::Address>{{"a", 8301}, {"b", 9}}));
  EXPECT_EQ(config.client_agent->address, "10.0.0.1");
  EXPECT_TRUE(config.client_agent->peer_ports && config.consul.options.client_agent && config.consul.options.own_node);
  EXPECT_TRUE(config.client_agent->leave_on_terminate && config.client_agent->leave_on_interrupt);
  EXPECT_FALSE(config.peer_listen || config.founding);
  files_["f.json"] = R"({"leave_on_terminate":false,"skip_leave_on_interrupt":true})";
  const Config staying = *read(line + " -config-file f.json");
  EXPECT_FALSE(staying.client_agent->leave_on_terminate || staying.client_agent->leave_on_interrupt);
  EXPECT_TRUE(read("-data-dir d -bind 10.0.0.2")->client_agent->endpoints.empty());
  EXPECT_THAT(refusal(line + " -bootstrap"), ::testing::HasSubstr("only for servers"));
  EXPECT_THAT(refusal(line + " -encrypt k"), ::testing::HasSubstr("WITAN_CLUSTER_KEY_FILE"));
}

TEST_F(ConsulAgentConfig, RereadSeesNewAndRemovedFiles) {
  files_["c/a.json"] = R"({"service":{"name":"a"}})";
  const Config config = *read("-dev -config-dir c");
  files_ = {{"c/b.json", R"({"check":{"name":"b","ttl":"1s"}})"}};
  const discovery::Definitions definitions = config.reread()->consul.options.definitions;
  EXPECT_EQ(definitions.services.size(), 0u);
  EXPECT_EQ(definitions.checks.size(), 1u);
}

TEST_F(ConsulAgentConfig, EncryptedClusterNeedsClusterKey) {
  const std::string line = three_ + "-encrypt k -node a -retry-join a -retry-join b -retry-join c";
  EXPECT_THAT(refusal(line), ::testing::HasSubstr("WITAN_CLUSTER_KEY_FILE"));
  variables_["WITAN_CLUSTER_KEY_FILE"] = "key";
  EXPECT_EQ(refusal(line), "accepted");
}

}  // namespace
}  // namespace witan::config
