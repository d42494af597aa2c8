#include "program/settings/definitions_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/configured.h"
#include "services/discovery/definitions.h"

namespace witan::config {
namespace {

std::vector<discovery::Registration> registrations_of(std::string_view text) {
  FileDefinitions definitions;
  const Result<> read = read_definitions_file("f", text, definitions);
  EXPECT_TRUE(read) << read.error().message;
  return discovery::parse_definitions(definitions.node).value();
}

std::string definitions_error(std::string_view text) {
  FileDefinitions definitions;
  const Result<> read = read_definitions_file("f", text, definitions);
  return read ? "accepted" : read.error().message;
}

TEST(DefinitionsFile, MissingWeightIsOne) {
  const auto all = registrations_of(
      R"(services = [{ name = "a" weights { passing = 5 } }, { name = "b" weights { warning = 0 } }])");
  ASSERT_EQ(all.size(), 2u);
  EXPECT_TRUE(all[0].service->weight == 5 && all[0].service->warning_weight == 1);
  EXPECT_TRUE(all[1].service->weight == 1 && all[1].service->warning_weight == 0);
}

TEST(DefinitionsFile, ChecksOfAServiceAreBlocksOrLists) {
  const auto ids = [](std::string_view text) {
    std::string out;
    for (const auto all = registrations_of(text); const auto& one : all.at(0).checks) out += one.check.id + ' ';
    return out;
  };
  EXPECT_EQ(ids(R"({"service":{"name":"a","token":"t","check":[{"ttl":"9s","token":"t"}],"checks":null}})"),
            "service:a ");
  EXPECT_EQ(ids(R"(service { name = "a" checks { id = "x" ttl = "1s" } check { ttl = "1s" } check { ttl = "2s" } })"),
            "service:a:1 service:a:2 x ");
}

TEST(DefinitionsFile, CheckNeedsAnIdOrAName) {
  const auto all = registrations_of(R"(check { id = "disk" ttl = "1m" } check { name = "load" ttl = "1m" })");
  EXPECT_EQ(all.at(0).checks.at(0).check.name + all.at(1).checks.at(0).check.id, "diskload");
  EXPECT_EQ(definitions_error(R"(check { ttl = "1m" })"), "f, line 1: Missing check name");
}

TEST(DefinitionsFile, CheckWithoutAKindIsAWarningInFilesAndAnErrorInRequests) {
  const std::string service = R"({"name":"a","check":{"deregister_critical_service_after":"1m"}})";
  FileDefinitions definitions;
  ASSERT_TRUE(read_definitions_file("f", "{\"service\":" + service + "}", definitions));
  EXPECT_THAT(definitions.warnings, ::testing::ElementsAre(::testing::StartsWith("f, line 1: the check is ignored")));
  EXPECT_TRUE(discovery::parse_definitions(definitions.node)->at(0).checks.empty());
  EXPECT_FALSE(discovery::parse_service_registration(service));
  EXPECT_TRUE(discovery::parse_service_registration(R"({"Name":"a","Check":{"TTL":"","Name":""}})"));
}

TEST(DefinitionsFile, ErrorNamesTheLineOfItsKey) {
  const std::pair<const char*, const char*> cases[] = {
      {"service {\nname = \"a\"\nprot = 1 }", R"(f, line 3: unknown field "prot")"},
      {"{\"service\": {\n\"name\": \"a\",\n\"port\": \"1\"}}", R"(f, line 3: "port" must be a whole number)"},
      {"service {\nname = \"a\"\nweights {\nname = 1 } }", R"(f, line 4: unknown field "name")"},
      {"service { name = \"a\"\ncheck { ttl = \"1s\" }\ncheck {\nttl = \"1\" } }", "f, line 4: invalid duration"},
      {"service { name = \"a\"\ncheck { ttl = \"1s\" }\ncheck { tcp = \"a:1\" } }", "f, line 3: Invalid check"},
      {"service { name = \"a\"\nmeta {\n\"a b\" = \"\" } }", "f, line 3: Invalid Service Meta"},
      {"services = [{ name = \"a\" },\n{ token = \"secret\" }]", "f, line 2: Missing service name"},
      {"node_meta {\na = \"\"\nconsul-a = \"\" }", "f, line 3: node_meta invalid"},
      {"watches { type = \"nodes\" args = [\"a\"]\nkey = \"b\" }", R"(f, line 2: unknown field "key")"},
      {"\nwatches { type = \"nodes\" }", "f, line 2: Must define a watch handler"},
      {"watches { type = \"connect_roots\" args = [\"a\"] }", "accepted"},
      {"\nservices = [1]", "f, line 2: the value must be an object"},
      {"\nserver = true", R"(f, line 2: unknown field "server"; expected service)"},
  };
  for (const auto& [text, expected] : cases) EXPECT_THAT(definitions_error(text), ::testing::StartsWith(expected));
}

TEST(DefinitionsFile, CommandLineGetsOnlyTheServices) {
  EXPECT_EQ(services_of_file("f", R"(server = true service { name = "a" check { ttl = "1s" } })").value(),
            R"({"services":[{"name":"a","checks":[{"ttl":"1s"}]}]})");
}

}  // namespace
}  // namespace witan::config
