#include "api/console/console.h"

#include <algorithm>
#include <set>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/console/call.h"
#include "api/console/testing/test_console.h"
#include "foundation/base/rng.h"

namespace witan::console {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class ConsoleTest : public ::testing::Test, public testing::TestConsole {
 protected:
  void allow_alice(const std::vector<auth::Grant>& grants) {
    client.change_access([&](auth::Change& change) {
      change.put.settings = {.enabled = true, .secret = "s"};
      change.put.users = {{.name = "alice", .roles = {"reader"}}, {.name = "root", .roles = {"root"}}};
      change.put.roles = {{.name = "reader", .id = "1", .grants = grants}};
    });
  }

  // The keys and folders of all pages of a list.
  std::set<std::string> all_pages(std::string_view name, std::string_view prefix, const std::string& user = {}) {
    std::set<std::string> names;
    for (std::string from;;) {
      const Answer answer = call(name, fmt::format(R"({{"prefix":"{}","from":"{}"}})", base64_of(prefix), from), user);
      EXPECT_EQ(answer.status, 200U) << answer.body;
      const wire::JsonDocument page(answer.body);
      for (const wire::Json& key : page.root()["keys"].items()) EXPECT_TRUE(names.insert(*bytes_of(key["key"])).second);
      for (const wire::Json& one : page.root()["folders"].items()) {
        EXPECT_TRUE(names.insert(*bytes_of(one["prefix"])).second);
      }
      from = page.root()["next"].text();
      if (from.empty()) return names;
    }
  }

  // "NAME KIND COUNT" for each line.
  std::vector<std::string> recipes(std::string_view kind) {
    const wire::JsonDocument answer(call("recipes", fmt::format(R"({{"kind":"{}"}})", kind)).body);
    std::vector<std::string> lines;
    for (const wire::Json& one : answer.root()["found"].items()) {
      lines.push_back(*bytes_of(one["name"]));
      if (one["kind"]) lines.back() += fmt::format(" {} {}", one["kind"].text(), one["count"].number<size_t>());
    }
    return lines;
  }
};

std::string random_key(Rng& rng, size_t longest) {
  constexpr std::string_view kLetters("/0abcd\0\xff", 8);
  std::string key(1 + rng.next() % longest, ' ');
  for (char& letter : key) letter = kLetters[rng.next() % kLetters.size()];
  return key;
}

TEST_F(ConsoleTest, FoldersAndSearchesShowExactlyTheReadableKeys) {
  Rng rng(1);
  std::set<std::string> keys;
  while (keys.size() < 3000) put(*keys.insert(random_key(rng, 6)).first);
  for (int round = 0; round < 10; ++round) {
    std::vector<auth::Grant> grants;
    for (int count = 0; count < 4; ++count) {
      const std::string one = random_key(rng, 3);
      const std::string other = random_key(rng, 3);
      if (one != other) grants.push_back({std::min(one, other), std::max(one, other)});
    }
    allow_alice(grants);
    const auth::Rights rights = auth::Rights::compile(grants, {}, false);
    for (const std::string prefix : {"", "/", "a", "\xff"}) {
      std::set<std::string> readable;
      std::set<std::string> children;
      for (const std::string& key : keys) {
        if (!key.starts_with(prefix) || !rights.allows(auth::Resource::Key, auth::Verb::Read, key)) continue;
        readable.insert(key);
        children.insert(key.substr(0, std::min(key.find('/', prefix.size()), key.size()) + 1));
      }
      EXPECT_EQ(all_pages("search", prefix, "alice"), readable) << round;
      EXPECT_EQ(all_pages("folder", prefix, "alice"), children) << round;
    }
  }
}

TEST_F(ConsoleTest, SurveyTellsTheRecipesApart) {
  put("/lock/a", "", 10);
  put("/lock/b", "", 11);
  put("/lock/c", "without a lease");
  put("/leader/a", "me", 10);
  put("/group/a", "host:1\n", 10);
  put("/group.~v1/from/a", "", 10);
  put("/pool/semaphore.v1.3/a-1", "", 10);
  put("/rw/shared-mutex.v1/shared/a-1", "", 10);
  put("/rw/shared-mutex.v1/exclusive/b-1", "", 11);
  put("/gate/barrier.v1/a-1", "", 10);
  put("/round/double-barrier.v1.2/a-1", "", 10);
  put("/zk/_c_1-lock-0000000007", "", 10);
  put("/kazoo/3e63aaaaaaaaaaaaaaaaaa0123456789", "", 10);
  put("/witan/kv/consul/job", R"({"session":"s"})");
  put("/witan/kv/consul/free", R"({"flags":1})");
  put("/q/state/workers/00/a", "{}", 10);
  put("/db/view/definition");
  put("/db/view/live/db1/a", "{}", 10);
  put("/state/c/state/history");
  put("/state/c/versions/0000000002", "offered", 10);
  EXPECT_THAT(recipes("locks"),
              ElementsAre("/consul/job consul 1", "/gate barrier 1", "/leader election 1", "/lock lock 2",
                          "/pool semaphore 1", "/round double barrier 1", "/rw shared lock 2", "/zk zookeeper 1"));
  EXPECT_THAT(recipes("groups"), ElementsAre("/group group 1", "/kazoo party 1"));
  EXPECT_THAT(recipes("queues"), ElementsAre("/q"));
  EXPECT_THAT(recipes("placements"), ElementsAre("/db"));
  EXPECT_THAT(recipes("configurations"), ElementsAre("/state/c"));
}

TEST_F(ConsoleTest, HolderIsListedFirstAmongManyWaiters) {
  for (int64_t lease = 200; lease > 0; --lease) put(fmt::format("/lock/{:x}", lease), "", lease);
  const wire::JsonDocument answer(call("recipes", R"({"kind":"locks"})").body);
  const wire::Json line = answer.root()["found"].items().at(0);
  EXPECT_EQ(line["count"].number<size_t>(), 200U);
  EXPECT_EQ(line["keys"].items().at(0)["lease"].text(), "c8");
}

TEST_F(ConsoleTest, HistoryEndsAtTheCreationOrAtTheCompaction) {
  for (const char* value : {"1", "2", "3"}) put("k", value);
  const std::string request = R"({"key":"aw==","versions":10})";
  const auto versions = [&] {
    return wire::JsonDocument(call("history", request).body).root()["versions"].items().size();
  };
  EXPECT_EQ(versions(), 3U);
  EXPECT_THAT(call("history", request).body, Not(HasSubstr("compacted")));
  client.apply(store::Compact{store::Revision(3)});
  EXPECT_EQ(versions(), 2U);
  EXPECT_THAT(call("history", request).body, HasSubstr(R"("compacted":true)"));
}

TEST_F(ConsoleTest, WriteWithAnUnknownOutcomeIsNotCalledAFailure) {
  client.next_outcome = node::Unknown{};
  const Answer answer = call("write", R"({"changes":[{"key":"aw=="}]})");
  EXPECT_EQ(answer.status, 504U);
  EXPECT_THAT(answer.body, HasSubstr("may still take effect"));
}

TEST_F(ConsoleTest, NoCallIsServedWhileConsulsAccessControlIsPending) {
  consul_is_guarded = true;
  EXPECT_EQ(call("folder").status, 503U);
}

TEST_F(ConsoleTest, MembersWithoutAReportAreProblems) {
  client.members_now.push_back({.id = MemberId(8), .name = "odd"});
  client.members_now.push_back({.id = MemberId(9), .name = "down"});
  reports[MemberId(8)] = Blob("\x08\x01 a refusal");
  const std::string body = call("cluster").body;
  EXPECT_THAT(body, HasSubstr(R"("problems":["down does not answer: there is no connection to its peer port")"));
  EXPECT_THAT(body, HasSubstr("odd does not answer: its report is unreadable"));
  EXPECT_EQ(questions, 2);
}

TEST_F(ConsoleTest, CallsAboveTheLimitAreRefusedUntilOthersEnd) {
  std::vector<unsigned> statuses;
  for (int count = 0; count < 65; ++count) {
    console.serve({.method = "POST", .target = "/ui/api/folder"},
                  [&](const api::PageResponse& page) { statuses.push_back(page.status); });
  }
  EXPECT_THAT(statuses, ElementsAre(429U));
  loop.run();
  EXPECT_EQ(std::ranges::count(statuses, 200U), 64);
  EXPECT_EQ(call("folder").status, 200U);
}

}  // namespace
}  // namespace witan::console
