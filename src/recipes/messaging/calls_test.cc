// Caller, gather() and Server on a simulated network.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"
#include "recipes/messaging/caller.h"
#include "recipes/messaging/gather.h"
#include "recipes/messaging/server.h"

namespace witan::messaging::calls_test {

using Target = CallSpec::Target;
using Need = GatherSpec::Need;
using testing::HasSubstr;

// Replies with its id and the body, unless it holds its calls. The method "fail" returns an error.
struct Node {
  Node(env::Loop& the_loop, env::Network& network, const std::string& the_id, uint16_t port, size_t max_buffered)
      : loop(the_loop), id(the_id),
        server(loop,
               {.group = "g",
                .id = id,
                .queue_bytes = 3 * kOverhead + 100,
                .max_connections = 2,
                .max_buffered = max_buffered},
               {.queue_of =
                    [](std::string_view method) {
                      return method == "none" ? std::nullopt : std::optional<size_t>(method.size());
                    },
                .on_call = [this](const Server::Incoming& call) { return on_call(call); }}) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, [this](std::unique_ptr<env::Connection> made) { server.accept(std::move(made)); }});
    listener = network.listen({env::testing::TestNetwork::kHost, port}, std::move(targets)).value();
    server.open();
  }
  Task on_call(const Server::Incoming& call) {
    ++runs;
    allowed = call.deadline - loop.now();
    Outcome outcome{Fate::Ran, id + std::string(call.request.body)};
    if (call.request.method == "fail") outcome.result = Error{Code::Unavailable, "did not run the call: a nested one"};
    held.emplace_back(call.id, std::move(outcome));
    if (!holds) loop.post([this] { release(); });
    return [this] { ++cancelled; };
  }
  void release() {
    for (const auto& [call, outcome] : std::exchange(held, {})) server.answer(call, outcome);
  }

  env::Loop& loop;
  const std::string id;
  Server server;
  std::unique_ptr<env::Listener> listener;
  bool holds = false;
  std::vector<std::pair<uint64_t, Outcome>> held;
  int runs = 0;
  int cancelled = 0;
  Duration allowed{};
};

class Calls : public testing::Test {
 protected:
  using Pending = std::shared_ptr<std::optional<Answer>>;

  Calls() { caller.apply({{.kind = Event::Kind::View, .revision = 1}}); }

  static Member member(const std::string& id) {
    return {id, 2, std::string(env::testing::TestNetwork::kHost) + ":" + std::to_string(id[0]), ""};
  }
  void announce(const std::string& id) { caller.apply({{.kind = Event::Kind::Joined, .members = {member(id)}}}); }
  // The port is the first byte of the id.
  Node& add(const std::string& id, size_t max_buffered = SIZE_MAX) {
    announce(id);
    return *(nodes[id] = std::make_unique<Node>(loop, network, id, id[0], max_buffered));
  }
  Pending begin(CallSpec spec, Duration timeout = seconds(3)) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    if (spec.method.empty()) spec.method = "echo";
    spec.deadline = loop.now() + timeout;
    caller.call(std::move(spec), [answer](Answer got) { *answer = std::move(got); });
    return answer;
  }
  Result<std::string> end(const Pending& answer) {
    EXPECT_TRUE(loop.run_until([&] { return answer->has_value(); }));
    return answer->value().outcome.result;
  }
  Result<std::string> call(CallSpec spec) { return end(begin(std::move(spec))); }
  Result<Gathered> collect(GatherSpec spec) {
    std::optional<Result<Gathered>> result;
    spec.method = "echo";
    spec.deadline = loop.now() + seconds(1);
    gather(caller, std::move(spec), [&](Result<Gathered> got) { result = std::move(got); });
    loop.run_until([&] { return result.has_value(); });
    return result.value();
  }

  env::testing::TestLoop loop;
  env::testing::TestNetwork network{loop, 1};
  std::map<std::string, std::unique_ptr<Node>> nodes;
  Caller caller{loop, network, {.group = "g", .id = "me"}, Rng(1)};
};

TEST_F(Calls, CallsOfOneTurnShareAConnectionAndItsWrites) {
  add("a");
  EXPECT_EQ(call({.name = "a", .body = "1"}), "a1");
  loop.run_for(milliseconds(10));
  const uint64_t before = network.flushes();
  std::vector<Pending> answers(50);
  for (size_t i = 0; i < answers.size(); ++i) answers[i] = begin({.name = "a", .method = std::string(i + 5, 'm')});
  for (const Pending& answer : answers) EXPECT_EQ(end(answer), "a");
  EXPECT_LE(network.flushes() - before, 4u);  // the first call goes ahead of the others
  EXPECT_EQ(network.connections_made(), 1u);
}

TEST_F(Calls, MissingMemberIsAwaitedBriefly) {
  const Pending early = begin({.name = "a"});
  loop.run_for(milliseconds(100));
  add("a");
  EXPECT_EQ(end(early), "a");
  const Instant start = loop.now();
  EXPECT_EQ(call({.name = "b"}), (Error{Code::NotFound, "the group g has no member b"}));
  EXPECT_EQ(loop.now() - start, Caller::kViewLag);
}

TEST_F(Calls, UnknownOutcomeIsRetriedOnlyIfIdempotent) {
  for (const char* id : {"a", "b"}) add(id).holds = true;
  const auto runs = [&] { return nodes["a"]->runs + nodes["b"]->runs; };
  const Pending once = begin({.target = Target::Any});
  loop.run_until([&] { return runs() == 1; });
  network.cut_all();
  EXPECT_EQ(end(once).error().code, Code::Unknown);
  EXPECT_EQ(runs(), 1);

  const Pending again = begin({.target = Target::Any, .idempotent = true});
  loop.run_until([&] { return runs() == 2; });
  network.cut_all();
  for (const auto& [id, node] : nodes) node->holds = false;
  EXPECT_TRUE(end(again));
  EXPECT_EQ(runs(), 3);
}

TEST_F(Calls, OnlyAnIdempotentCallLeavesAMemberThatIsOutOfTheView) {
  Node& hung = add("a");
  hung.holds = true;
  const Pending once = begin({.target = Target::Any}, seconds(30));
  const Pending again = begin({.target = Target::Any, .idempotent = true}, seconds(30));
  loop.run_until([&] { return hung.runs == 2; });
  caller.apply({{.kind = Event::Kind::Left, .members = {member("a")}}});
  loop.run_for(2 * Caller::kFarewell);
  EXPECT_EQ(hung.cancelled, 0);  // there is no other member yet
  add("b");
  EXPECT_EQ(end(again), "b");
  hung.release();
  EXPECT_EQ(end(once), "a");
}

TEST_F(Calls, ErrorOfAHandlerIsNeverRetried) {
  add("a");
  add("b");
  const Error error = call({.target = Target::Any, .method = "fail", .idempotent = true}).error();
  EXPECT_EQ(error.code, Code::Unavailable);
  EXPECT_THAT(error.message, HasSubstr(" failed: "));
  EXPECT_EQ(nodes["a"]->runs + nodes["b"]->runs, 1);
}

TEST_F(Calls, StrangerOnAReusedPortRefuses) {
  Node& stranger = add("a2");
  announce("a1");
  const Error error = call({.name = "a1"}).error();
  EXPECT_EQ(error,
            (Error{Code::Unavailable, "member a1 did not run the call: its port belongs to the member a2 of g"}));
  EXPECT_EQ(stranger.runs, 0);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(call({.target = Target::Key, .name = std::to_string(i)}), "a2");
}

TEST_F(Calls, DeadlineReachesTheHandlerAndCancelsIt) {
  Node& a = add("a");
  a.holds = true;
  const Pending answer = begin({.name = "a"}, milliseconds(200));
  EXPECT_EQ(end(answer).error().code, Code::Timeout);
  EXPECT_GT(a.allowed, milliseconds(150));
  EXPECT_LE(a.allowed, milliseconds(200));
  loop.run_for(milliseconds(10));
  EXPECT_EQ(a.cancelled, 1);
}

TEST_F(Calls, OverloadedMemberRefusesAtOnceAndIsAvoided) {
  Node& a = add("a");
  a.holds = true;
  for (int i = 0; i < 3; ++i) begin({.name = "a"});
  const Instant start = loop.now();
  EXPECT_EQ(call({.name = "a"}).error().code, Code::Exhausted);
  EXPECT_LT(loop.now() - start, milliseconds(10));
  a.release();
  a.holds = false;
  add("b");
  for (int i = 0; i < 20; ++i) EXPECT_EQ(call({.target = Target::Any}), "b");
  loop.run_for(Caller::kAvoidance);
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(call({.target = Target::Any}));
  EXPECT_GT(a.runs, 3);
}

TEST_F(Calls, FullQueueOfOneMethodLeavesOtherMethodsAlone) {
  Node& a = add("a");
  a.holds = true;
  for (int i = 0; i < 3; ++i) begin({.name = "a"});
  begin({.name = "a", .method = "another"});
  EXPECT_EQ(call({.name = "a"}).error().code, Code::Exhausted);
  EXPECT_EQ(a.runs, 4);
  EXPECT_EQ(call({.name = "a", .method = "none"}).error().code, Code::NotFound);
}

TEST_F(Calls, CallerLimitsItsUnansweredCalls) {
  for (size_t bytes = 0; bytes < Caller::kMaxUnanswered; bytes += kOverhead) begin({.name = "absent"});
  EXPECT_EQ(call({.name = "absent"}), Caller::too_many_calls());
  caller.cancel_all();
  add("a");
  EXPECT_EQ(call({.name = "a"}), "a");
}

TEST_F(Calls, RequestsAboveTheBuffersOfAConnectionAreNotRun) {
  Node& a = add("a");
  std::vector<Pending> answers(24);
  for (Pending& answer : answers) answer = begin({.name = "a", .body = std::string(kMaxBody - 1, 'x')}, seconds(50));
  int answered = 0;
  for (const Pending& answer : answers) {
    const Result<std::string> reply = end(answer);
    answered += reply ? 1 : 0;
    EXPECT_TRUE(reply || reply.error().code == Code::Exhausted) << reply.error().message;
  }
  EXPECT_EQ(answered, a.runs);
  EXPECT_GT(answered, 0);
}

TEST_F(Calls, MemberClosesAConnectionAboveItsBuffers) {
  Node& a = add("a", 100'000);
  network.split_deliveries(16'000);
  EXPECT_EQ(call({.name = "a", .body = std::string(1'000'000, 'x')}).error().code, Code::Unknown);
  EXPECT_EQ(a.runs, 0);
  EXPECT_TRUE(call({.name = "a", .body = std::string(90'000, 'x')}));
}

TEST_F(Calls, MemberClosesConnectionsAboveItsLimit) {
  add("a");
  std::vector<std::unique_ptr<env::Connection>> silent;
  for (int i = 0; i < 2; ++i) {
    network.connect(loop, {env::testing::TestNetwork::kHost, 'a'}, seconds(1),
                    [&](Result<std::unique_ptr<env::Connection>> made) { silent.push_back(*std::move(made)); });
  }
  loop.run_for(seconds(1));
  EXPECT_EQ(call({.name = "a"}).error().code, Code::Unavailable);
  loop.run_for(seconds(10));
  EXPECT_EQ(call({.name = "a"}), "a");
}

TEST_F(Calls, OversizedReplyBecomesAnError) {
  add("a");
  EXPECT_THAT(call({.name = "a", .body = std::string(kMaxBody, 'x')}).error().message,
              HasSubstr("the reply has 4000001 bytes, and the limit is 4000000"));
}

TEST_F(Calls, DrainFinishesAcceptedCalls) {
  Node& a = add("a");
  a.holds = true;
  const Pending running = begin({.name = "a"}, seconds(30));
  loop.run_until([&] { return a.runs == 1; });
  caller.apply({{.kind = Event::Kind::Left, .members = {member("a")}}});
  bool drained = false;
  a.listener.reset();
  a.server.drain([&] { drained = true; });
  loop.run_for(seconds(20));
  EXPECT_FALSE(drained);
  a.release();
  EXPECT_EQ(end(running), "a");
  EXPECT_TRUE(loop.run_until([&] { return drained; }, milliseconds(100)));
}

TEST_F(Calls, DeadConnectionEndsACallWithoutADeadline) {
  add("a").holds = true;
  const Pending answer = begin({.name = "a"}, seconds(1'000'000'000));
  loop.run_for(seconds(300));
  EXPECT_FALSE(*answer);
  network.freeze(true);
  EXPECT_THAT(end(answer).error().message, HasSubstr("no answer to a ping"));
}

TEST_F(Calls, IdleConnectionIsClosed) {
  add("a");
  EXPECT_TRUE(call({.name = "a"}));
  loop.run_for(seconds(70));
  EXPECT_EQ(network.open(), 0u);
  EXPECT_TRUE(call({.name = "a"}));
}

TEST_F(Calls, KeyMovesOnlyToAMemberThatJoins) {
  // The values of docs/internals/formats/messages.md
  EXPECT_EQ(hash_of("a"), 0xaf63dc4c8601ec8cu);
  EXPECT_EQ(rank(hash_of("s1"), hash_of("cats")), 0x6b56cb2e0e74c9c2u);
  for (const char* id : {"a", "b", "c"}) add(id);
  std::vector<std::string> owners(300);
  const auto owner = [&](size_t key) { return *call({.target = Target::Key, .name = std::to_string(key)}); };
  for (size_t key = 0; key < owners.size(); ++key) owners[key] = owner(key);
  for (const char* id : {"a", "b", "c"}) EXPECT_NEAR(static_cast<double>(std::ranges::count(owners, id)), 100, 30);
  Node& d = add("d");
  for (size_t key = 0; key < owners.size(); ++key) EXPECT_THAT(owner(key), testing::AnyOf(owners[key], "d"));
  EXPECT_NEAR(d.runs, 75, 25);
}

TEST_F(Calls, GatherEndsAsSoonAsItsResultIsKnown) {
  EXPECT_EQ(collect({}).error().code, Code::NotFound);
  add("a");
  add("b");
  add("c").holds = true;
  const Instant start = loop.now();
  EXPECT_EQ(collect({.need = Need::First})->replies.size(), 1u);
  EXPECT_EQ(collect({.need = Need::Quorum})->replies.size(), 2u);
  EXPECT_LT(loop.now() - start, milliseconds(100));
  const Gathered partial = *collect({.body = "!"});
  EXPECT_THAT(partial.replies, testing::UnorderedElementsAre(testing::Pair("a", "a!"), testing::Pair("b", "b!")));
  EXPECT_EQ(partial.missing.at("c").code, Code::Timeout);
  nodes["c"]->release();
  EXPECT_EQ(collect({.need = Need::All}).error().code, Code::Timeout);
  announce("d");
  const Error error = collect({.need = Need::All}).error();
  EXPECT_EQ(error.code, Code::Unknown);
  EXPECT_THAT(error.message, HasSubstr("4 of 4 members must reply, and 1 did not; member d cannot be reached"));
}

TEST_F(Calls, ScatterSendsEachMemberItsOwnBody) {
  add("a");
  add("b");
  const Gathered gathered = *collect({.bodies = {{{"a", "1"}, {"z", "2"}}}});
  EXPECT_THAT(gathered.replies, testing::ElementsAre(testing::Pair("a", "a1")));
  EXPECT_EQ(gathered.missing.at("z").code, Code::NotFound);
  EXPECT_EQ(nodes["b"]->runs, 0);
}

TEST(CallStatus, KeepsEachCodeAndProvesTheFateOnlyByItsPrefix) {
  for (auto code = Code::Invalid; code <= Code::Io; code = static_cast<Code>(static_cast<int>(code) + 1)) {
    for (const Fate fate : {Fate::Ran, Fate::NotRun}) {
      const Outcome outcome = outcome_of(status_of(fate, {code, "text"}));
      EXPECT_EQ(outcome.fate, fate);
      EXPECT_EQ(outcome.result.error().code, code);
    }
  }
  EXPECT_EQ(outcome_of({wire::GrpcStatus::Unavailable, "from a proxy"}).fate, Fate::Unknown);
}

}  // namespace witan::messaging::calls_test
