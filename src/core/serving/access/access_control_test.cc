#include "core/serving/access/access_control.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/node/testing/fake_client.h"
#include "core/serving/access/setup.h"

namespace witan::api::access_control_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct AccessControlTest : ::testing::Test {
  AccessControlTest() {
    client.change_access([](auth::Change& change) { change.put.settings = {.enabled = true, .secret = "secret"}; });
    set_password("right");
  }

  void set_password(std::string_view password) {
    client.change_access([&](auth::Change& change) {
      const std::string hash = auth::hash_password(password, std::string(auth::kSaltBytes, 's'), auth::kMinCost);
      change.put.users = {{.name = "alice", .password = hash, .created = 3, .credentials = change.next_revision()}};
    });
    loop.run();
  }
  // Returns the subject or the message of the error.
  std::string log_in(AccessControl::Login login) {
    std::string answer;
    access.log_in(std::move(login), [&](const Result<std::string>& got) { answer = got ? *got : got.error().message; });
    EXPECT_EQ(answer, "");
    loop.run();
    return answer;
  }
  Result<> change(TableChanges::Plan plan, std::string_view subject = auth::kMemberSubject) {
    Result<> result = fail(Code::Invalid, "no answer");
    access.changes().run(std::string(subject), std::move(plan), [&](Result<> got) { result = std::move(got); });
    loop.run();
    return result;
  }
  static TableChanges::Plan adding(auth::Role role) {
    return [role = std::move(role)](const auth::Tables&, auth::Change& change) {
      change.put.roles.push_back(role);
      return Result<>();
    };
  }
  const auth::Tables& tables() const { return client.judge().tables(); }

  env::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  AccessOptions options{.hash_cost = auth::kMinCost};
  AccessControl access{loop, client, options};
};

TEST_F(AccessControlTest, AWrongNameAndAWrongPasswordGetTheSameAnswer) {
  EXPECT_EQ(log_in({"h:1", "alice", "right"}), "user:3:alice");
  const std::string wrong = "the name or the password is wrong";
  EXPECT_EQ(log_in({"h:1", "alice", "wrong"}), wrong);
  EXPECT_EQ(log_in({"h:1", "alice", std::string("right\0x", 7)}), wrong);
  EXPECT_EQ(log_in({"h:1", "eve", ""}), wrong);
  set_password("new");
  EXPECT_EQ(log_in({"h:1", "alice", "right"}), wrong);
  EXPECT_EQ(log_in({"h:1", "alice", "new"}), "user:4:alice");
}

TEST_F(AccessControlTest, OnlyALoginThatMayBeStaleSucceedsWithoutALeader) {
  client.next_refusal = node::NotApplied{node::Refusal::Other, "no leader"};
  EXPECT_EQ(log_in({"h:1", "alice", "right"}), "no leader");
  client.next_refusal = node::NotApplied{node::Refusal::Other, "no leader"};
  EXPECT_EQ(log_in({"h:1", "alice", "right", true}), "user:3:alice");
}

TEST_F(AccessControlTest, APasswordThatChangesDuringItsCheckIsRefused) {
  env::testing::TestLoop hashing;
  options.hashing = {{&hashing}};
  AccessControl slow(loop, client, options);
  std::optional<bool> accepted;
  slow.log_in({"h:1", "alice", "right"}, [&](const Result<std::string>& got) { accepted = got.has_value(); });
  set_password("new");
  EXPECT_EQ(accepted, std::nullopt);
  hashing.run();
  loop.run();
  EXPECT_EQ(accepted, false);
}

TEST_F(AccessControlTest, ALoginThatShowsUsersHashesNothingForAnUnknownName) {
  env::testing::TestLoop hashing;  // never runs
  options.hashing = {{&hashing}};
  AccessControl slow(loop, client, options);
  std::vector<std::string> refused;
  for (const std::string name : {"alice", "eve"}) {
    slow.log_in({.user = name, .password = "wrong", .hides_users = false}, [&, name](const Result<std::string>& got) {
      if (!got && got.error().code == Code::Refused) refused.push_back(name);
    });
  }
  loop.run();
  EXPECT_THAT(refused, ElementsAre("eve"));
}

TEST_F(AccessControlTest, FrontEndsShareMatchedPasswords) {
  const auto shared = std::make_shared<MatchedPasswords>();
  options.hashing = {{&loop, shared}};
  const auto matches = [&](const std::string& password, const std::string& hash) {
    Passwords passwords(loop, options);
    bool matched = false;
    passwords.verify("h:1", password, {"u", hash}, [&](const Result<bool>& got) { matched = got.value(); });
    loop.run();
    return matched;
  };
  const std::string hash = tables().users[0].password;
  EXPECT_TRUE(matches("right", hash));
  EXPECT_TRUE(shared->contains(MatchedPasswords::proof_of("right", hash)));
  for (int i = 0; i < 2; ++i) EXPECT_FALSE(matches("wrong", hash));
  // bcrypt would refuse this pair.
  shared->add(MatchedPasswords::proof_of("known", "no hash"));
  EXPECT_TRUE(matches("known", "no hash"));
}

TEST_F(AccessControlTest, ARepeatedWrongPasswordDelaysNoOtherLogin) {
  Passwords passwords(loop, options);
  std::string order;
  const auto verify = [&](const std::string& password, const Passwords::Account& account) {
    passwords.verify("h:1", password, account,
                     [&](const Result<bool>& got) { order += got ? "ny"[*got ? 1 : 0] : 'x'; });
  };
  const Passwords::Account known{"u", tables().users[0].password};
  verify("old", known);
  verify("right", {"u", ""});  // before the user exists
  loop.run();
  for (size_t i = 0; i < 2 * Passwords::kMaxWaitingOfAddress; ++i) verify("old", known);
  verify("right", known);
  verify("right", {"other", ""});  // waits for its turn, although another unknown user was rejected
  loop.run();
  EXPECT_EQ(order, std::string(2 + 2 * Passwords::kMaxWaitingOfAddress, 'n') + "yn");
}

TEST_F(AccessControlTest, AFloodOfPasswordsDelaysAndRefusesItsOwnAddress) {
  Passwords passwords(loop, options);
  std::string order;
  for (size_t i = 0; i < Passwords::kMaxWaitingOfAddress + 2; ++i) {
    passwords.verify("flood:" + std::to_string(i), std::to_string(i), {"u", "no hash"},
                     [&](const Result<bool>& got) { order += got ? 'f' : 'x'; });
  }
  passwords.verify("other:1", "right", {"u", tables().users[0].password},
                   [&](const Result<bool>& got) { order += got.value_or(false) ? 'o' : '?'; });
  loop.run();
  EXPECT_EQ(order, "xfo" + std::string(Passwords::kMaxWaitingOfAddress, 'f'));
}

TEST_F(AccessControlTest, EqualLoginsShareOneCheckAndAreNotRefused) {
  env::testing::TestLoop hashing;
  options.hashing = {{&hashing}};
  Passwords passwords(loop, options);
  std::string answers;
  for (int i = 0; i < 10'000; ++i) {
    passwords.verify("balancer:1", i % 2 == 0 ? "old" : "right", {"u", tables().users[0].password},
                     [&](const Result<bool>& got) { answers += got ? "ny"[*got ? 1 : 0] : 'x'; });
  }
  for (int checks = 0; checks < 2; ++checks) {
    hashing.run();
    loop.run();
  }
  EXPECT_EQ(answers, std::string(5000, 'n') + std::string(5000, 'y'));
}

TEST_F(AccessControlTest, UsersAreCheckedInParallelButTheGuessesForOneUserAreNot) {
  const auto checks_at_once = [&](int users) {
    env::testing::TestLoop first;
    env::testing::TestLoop second;
    options.hashing = {{&first}, {&second}};
    Passwords passwords(loop, options);
    int answers = 0;
    for (int i = 0; i < 30; ++i) {
      passwords.verify(std::to_string(i) + ":1", std::to_string(i), {std::to_string(i % users), "no hash"},
                       [&](const Result<bool>&) { ++answers; });
    }
    first.run();
    second.run();
    loop.run();
    return answers;
  };
  EXPECT_EQ(checks_at_once(30), 2);
  EXPECT_EQ(checks_at_once(1), 1);
}

TEST_F(AccessControlTest, AFullQueueDoesNotTellARememberedPasswordFromAGuess) {
  env::testing::TestLoop hashing;
  options.hashing = {{&hashing}};
  Passwords passwords(loop, options);
  char answer = 0;
  const auto verify = [&](std::string_view remote, const std::string& user, const std::string& password) {
    answer = '-';
    passwords.verify(remote, password, {user, tables().users[0].password},
                     [&](const Result<bool>& got) { answer = got ? "ny"[*got ? 1 : 0] : 'x'; });
    loop.run();
    return answer;
  };
  verify("h:1", "u", "right");
  hashing.run();
  loop.run();
  for (size_t i = 0; i <= Passwords::kMaxWaitingOfAddress; ++i)
    ASSERT_EQ(verify("flood:1", "u", std::to_string(i)), '-');
  EXPECT_EQ(verify("flood:1", "u", "guess"), 'x');
  EXPECT_EQ(verify("flood:1", "u", "right"), 'x');
  EXPECT_EQ(verify("flood:1", "other", "right"), 'y');
  EXPECT_EQ(verify("h:1", "u", "right"), 'y');
}

TEST_F(AccessControlTest, ASimpleTokenLastsWhileItIsUsedAndEndsWithThePassword) {
  const std::string token = access.issue_token("user:0:alice").value_or("");
  EXPECT_EQ(AccessControl(loop, client, options).subject_of_token(token), "user:3:alice");
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(access.subject_of_token(token), "user:3:alice");
    loop.run_for(seconds(200));
  }
  loop.run_for(seconds(100));
  EXPECT_EQ(access.subject_of_token(token), std::nullopt);
  const std::string next = access.issue_token("user:0:alice").value_or("");
  EXPECT_TRUE(access.subject_of_token(next));
  set_password("right");
  EXPECT_EQ(access.subject_of_token(next), std::nullopt);
}

TEST_F(AccessControlTest, ForgedTokensAreRejected) {
  const std::string token = access.issue_token("user:0:alice").value_or("");
  const std::string claims = absl::WebSafeBase64Escape(R"({"exp":99999999999,"revision":9,"username":"alice"})");
  const std::string without_signature = absl::WebSafeBase64Escape(R"({"alg":"none"})") + '.' + claims + '.';
  const std::string with_other_claims = "w1." + claims + token.substr(token.rfind('.'));
  for (const std::string& forged : {std::string(), std::string(".."), token + ".", token.substr(0, token.size() - 4),
                                    with_other_claims, without_signature}) {
    EXPECT_EQ(access.subject_of_token(forged), std::nullopt) << forged;
  }
  auth::Tables other = tables();
  other.settings.secret = "another cluster";
  EXPECT_FALSE(LoginTokens(options, client.cluster_id()).verify(other, token, loop.wall()));
  other.settings.secret.clear();
  LoginTokens tokens(options, client.cluster_id());
  EXPECT_FALSE(tokens.verify(other, tokens.issue(other, "alice", loop.wall()).value_or(""), loop.wall()));
}

TEST_F(AccessControlTest, AJwtEndsAtItsTime) {
  options.jwt = auth::Signer::make("HS256", {.private_key = "key"}).value();
  AccessControl with_jwt(loop, client, options);
  const std::string token = with_jwt.issue_token("user:0:alice").value_or("");
  EXPECT_TRUE(token.starts_with(absl::WebSafeBase64Escape(R"({"alg":"HS256","typ":"JWT"})") + '.'));
  EXPECT_FALSE(access.subject_of_token(token));
  EXPECT_FALSE(with_jwt.subject_of_token(access.issue_token("user:0:alice").value_or("")));
  loop.run_for(seconds(299));
  EXPECT_EQ(with_jwt.subject_of_token(token), "user:3:alice");
  loop.run_for(seconds(2));
  EXPECT_FALSE(with_jwt.subject_of_token(token));
}

TEST_F(AccessControlTest, APlanRunsAgainAfterAConflict) {
  std::vector<uint32_t> seen;
  EXPECT_TRUE(change([&](const auth::Tables& now, auth::Change& planned) {
    if (seen.empty()) client.change_access([](auth::Change& other) { other.put.roles = {{"first"}}; });
    seen.push_back(now.revision);
    planned.put.roles = {{"second"}};
    return Result<>();
  }));
  EXPECT_THAT(seen, ElementsAre(3, 4));
  EXPECT_EQ(tables().roles.size(), 2U);
}

TEST_F(AccessControlTest, RefusedAndEmptyChangesNeedNoLogEntry) {
  EXPECT_EQ(change(adding({"r"}), "user:3:alice").error().message, kPermissionDenied);
  EXPECT_EQ(change([](auto&, auto&) -> Result<> { return fail(Code::Invalid, "plan"); }).error().message, "plan");
  EXPECT_TRUE(change([](auto&, auto&) { return Result<>(); }));
  EXPECT_EQ(client.proposals, 0U);
}

TEST_F(AccessControlTest, OnlyAChangeThatWasNotAppliedIsRepeated) {
  client.next_outcome = node::NotApplied{node::Refusal::LeaderChanged, ""};
  EXPECT_TRUE(change(adding({"r"})));
  client.next_outcome = node::Unknown{};
  EXPECT_EQ(change(adding({"s"})).error().code, Code::Unknown);
  EXPECT_EQ(client.proposals, 3U);
  EXPECT_EQ(change(adding({.name = "s", .description = std::string(auth::kMaxTablesBytes, 'd')})).error().code,
            Code::Exhausted);
}

TEST_F(AccessControlTest, EachUserHasItsOwnRateAndRootHasNone) {
  options.limits = std::make_shared<UserLimits>(UserLimits::Limits{.requests_per_second = 2, .leases = 5});
  AccessControl limited(loop, client, options);
  const auto admitted = [&](std::string_view subject) {
    int count = 0;
    for (int i = 0; i < 10; ++i) count += limited.admit(subject) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(admitted("user:3:alice"), 2);
  EXPECT_EQ(admitted(""), 2);
  EXPECT_EQ(admitted(auth::kMemberSubject), 10);
  loop.run_for(milliseconds(500));
  EXPECT_EQ(admitted("user:0:alice"), 1);
  EXPECT_EQ(limited.max_leases("user:3:alice"), 5U);
  EXPECT_EQ(limited.max_leases(auth::kMemberSubject), 0U);
}

TEST_F(AccessControlTest, TheWatchersOfAUserAreCountedOverItsStreams) {
  const auto limits = std::make_shared<UserLimits>(UserLimits::Limits{.watchers = 3});
  const auth::Standing alice = access.standing("user:3:alice");
  WatcherShare second(limits);
  {
    WatcherShare first(limits);
    EXPECT_TRUE(first.resize(alice, 2));
    EXPECT_TRUE(second.resize(alice, 1));
    EXPECT_FALSE(second.resize(alice, 2));
    EXPECT_FALSE(first.resize(alice, 3));
    EXPECT_TRUE(WatcherShare(limits).resize(access.standing(""), 3));
  }
  EXPECT_TRUE(second.resize(alice, 3));
}

TEST_F(AccessControlTest, AnAuditRecordIsOneBoundedLine) {
  std::string line;
  options.audit = [&](std::string written) { line = std::move(written); };
  const AccessControl audited(loop, client, options);
  audited.audit({"etcd", "Put", "user:3:alice", "h:1", "a\n\"b", AuditRecord::Outcome::Denied});
  EXPECT_THAT(line, HasSubstr(R"(Z","api":"etcd","operation":"Put","caller":"user alice","remote":"h:1",)"
                              R"("target":"a\n\"b","outcome":"denied"})"));
  audited.audit({.target = std::string(100'000, 'k')});
  EXPECT_LT(line.size(), AuditRecord::kMaxTarget + 200);
}

TEST_F(AccessControlTest, TheSetupRetriesUntilItsWishesAreStored) {
  client.next_outcome = node::NotApplied{node::Refusal::Other, "needs feature level 6"};
  AccessSetup setup(loop, client, options, {true, true, "management", "reset"}, Logger());
  loop.run_for(seconds(2));
  EXPECT_TRUE(tables().settings.default_allow);
  EXPECT_TRUE(access.standing(log_in({"h:1", "root", "reset"})).rights->is_root());
  const auth::Token* const token = client.judge().token_with_secret("management");
  ASSERT_NE(token, nullptr);
  EXPECT_TRUE(access.standing(auth::token_subject(token->accessor)).rights->is_root());
  EXPECT_NE(token->created, tables().user("root")->created);
  // Only `enable` is repeated.
  client.change_access([](auth::Change& off) { off.put.settings = {.bootstrapped_at = 1, .secret = "secret"}; });
  loop.run();
  EXPECT_TRUE(tables().settings.enabled);
  EXPECT_FALSE(tables().settings.default_allow);
}

TEST_F(AccessControlTest, TheSetupWarnsOnlyWhenARetryFails) {
  struct Warnings final : LogSink {
    bool enabled(LogLevel level) const override { return level >= LogLevel::Warn; }
    void write(LogLevel, std::string_view, std::string_view message) override { lines.emplace_back(message); }
    std::vector<std::string> lines;
  } warnings;
  const node::NotApplied too_early{node::Refusal::Other, "needs feature level 6"};
  client.next_outcome = too_early;
  AccessSetup setup(loop, client, options, {true, true, "", "reset"}, Logger(&warnings, "server"));
  loop.run_for(milliseconds(500));
  EXPECT_THAT(warnings.lines, ElementsAre());
  client.next_outcome = too_early;
  loop.run_for(seconds(3));
  EXPECT_THAT(warnings.lines, ElementsAre(HasSubstr("needs feature level 6"), HasSubstr("root has the password")));
  EXPECT_TRUE(tables().settings.default_allow);
}

TEST_F(AccessControlTest, TheWarningOfTheSetupEndsWhenAnotherMemberHasSecuredTheCluster) {
  struct Raised final : LogSink {
    bool enabled(LogLevel) const override { return false; }
    void write(LogLevel, std::string_view, std::string_view) override {}
    void count_lasting_warning(std::string_view, int change) override { count += change; }
    int count = 0;
  } raised;
  const node::NotApplied no_leader{node::Refusal::Other, "no leader"};
  client.next_outcome = no_leader;
  const AccessWishes wishes{.founding_revision = tables().revision, .on_secured = [] {}};
  AccessSetup setup(loop, client, options, wishes, Logger(&raised, "server"));
  client.change_access([](auth::Change& nothing) { nothing.put.settings = {}; });
  loop.run_for(milliseconds(500));
  client.next_outcome = no_leader;
  loop.run_for(seconds(1));
  ASSERT_EQ(raised.count, 1);
  client.change_access([](auth::Change& secured) { secured.put.settings = {.enabled = true, .secret = "secret"}; });
  loop.run_for(seconds(3));
  EXPECT_EQ(raised.count, 0);
}

}  // namespace
}  // namespace witan::api::access_control_test
