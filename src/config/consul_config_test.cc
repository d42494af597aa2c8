#include "config/consul_config.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::config {
namespace {

class ConsulAgentConfig : public ::testing::Test {
 protected:
  Result<Config> read(std::string_view line) {
    const std::vector<std::string_view> views = cli::words_in(line);
    const std::vector<std::string> words(views.begin(), views.end());
    const auto variable = [this](const std::string& name) {
      return variables_.contains(name) ? std::optional(variables_[name]) : std::nullopt;
    };
    ConfigSources common{variable, [this](const std::string& path) -> Result<std::string> { return files_.at(path); }};
    AgentSources sources{
        common, [this](const std::string& path) { return list(path); }, "host", {"10.9.9.9", "10.0.0.2"}};
    const cli::GoFlags flags = TRY(parse_agent_flags(words));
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
  const std::string three_ = "-server -data-dir d -bootstrap-expect 3 ";
};

TEST_F(ConsulAgentConfig, OpensOnlyThePortsOfConsul) {
  const Config config = *read("-dev -client 0.0.0.0 --dns-port=-1");
  EXPECT_EQ(config.consul.listen->text(), "0.0.0.0:8500");
  EXPECT_FALSE(config.consul.dns_listen || config.etcd_listen || config.zookeeper.listen || config.peer_listen);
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
  EXPECT_EQ(config.warnings.at(0), "settings without effect here: -rejoin, ui");
}

TEST_F(ConsulAgentConfig, RefusesUnknownKeysAndUnsupportedSecurity) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"nodename2":"a"})", R"(f.json: json: unknown field "nodename2")"},
      {R"({"ports":{"htp":1}})", "htp"},
      {R"({"ports":{"http":70000}})", "65535"},
      {R"({"acl":{"enabled":true}})", "acl.enabled is a security setting"},
      {R"({"acl":{"enabled":false,"tokens":{}},"verify_incoming":false})", "accepted"},
      {R"({"acl_datacenter":"dc1"})", "security"},
      {R"({"verify_outgoing":true})", "security"},
      {R"({"tls":{"https":{"verify_incoming":true}}})", "security"},
      {R"({"http_config":{"block_endpoints":["/v1/kv"]}})", "security"},
      {R"({"bind_addr":"{{GetPrivateIP}}"})", "templates"},
  };
  for (const auto& [json, expected] : cases) {
    files_["f.json"] = json;
    EXPECT_THAT(refusal("-dev -config-file f.json"), ::testing::HasSubstr(expected)) << json;
  }
  files_["c/a.hcl"] = "server = true";
  EXPECT_THAT(refusal("-dev -config-dir c"), ::testing::HasSubstr("c/a.hcl: HCL is not supported"));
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

TEST_F(ConsulAgentConfig, JoiningAgentNeverBecomesItsOwnCluster) {
  const std::string lines[] = {"-dev -join 10.0.0.3",
                               "-server -data-dir d",
                               "-server -data-dir d -bootstrap -retry-join 10.0.0.3",
                               three_,
                               three_ + "-retry-join 10.0.0.3",
                               three_ + "-retry-join b -retry-join c"};
  for (const std::string& line : lines) {
    EXPECT_THAT(refusal(line + " -bind 10.0.0.1"), ::testing::HasSubstr("the same N addresses")) << line;
  }
  EXPECT_THAT(refusal("-data-dir d -retry-join 10.0.0.3"), ::testing::HasSubstr("no client agents"));
}

TEST_F(ConsulAgentConfig, EncryptedClusterNeedsClusterKey) {
  const std::string line = three_ + "-encrypt k -node a -retry-join a -retry-join b -retry-join c";
  EXPECT_THAT(refusal(line), ::testing::HasSubstr("WITAN_CLUSTER_KEY_FILE"));
  variables_["WITAN_CLUSTER_KEY_FILE"] = "key";
  EXPECT_EQ(refusal(line), "accepted");
}

}  // namespace
}  // namespace witan::config
