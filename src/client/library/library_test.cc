// The public classes against a real server.

#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "witan/testing.h"
#include "witan/witan.h"

namespace witan::library_test {

using namespace std::chrono_literals;

class LibraryTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);
    server = new testing::Server;
    ASSERT_TRUE(Client(server->endpoint()).put("/ready", "1"));
  }
  static void TearDownTestSuite() { delete std::exchange(server, nullptr); }

  static testing::Server* server;
  Client client{server->endpoint()};
};
testing::Server* LibraryTest::server = nullptr;

// Returns the code of a result that must be an error.
template <class T>
std::optional<Code> code_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

TEST_F(LibraryTest, KeysAreWrittenReadListedAndDeleted) {
  const Result<Revision> first = client.put("/keys/a", "1");
  ASSERT_TRUE(first) << first.error().message;
  const Result<Revision> second = client.put("/keys/b", "2");
  ASSERT_TRUE(second);
  EXPECT_GT(*second, *first);

  const Result<Entry> entry = client.get("/keys/a");
  ASSERT_TRUE(entry);
  EXPECT_EQ(*entry, (Entry{"/keys/a", "1", *first, *first, 1}));

  const Result<Listing> listing = client.list("/keys/");
  ASSERT_TRUE(listing);
  ASSERT_EQ(listing->entries.size(), 2u);
  EXPECT_EQ(listing->entries[1].value, "2");
  EXPECT_GE(listing->revision, *second);

  EXPECT_EQ(client.erase("/keys/a"), true);
  EXPECT_EQ(client.erase("/keys/a"), false);
  EXPECT_EQ(code_of(client.get("/keys/a")), Code::NotFound);
}

TEST_F(LibraryTest, CallbacksReceiveResults) {
  std::promise<Result<Entry>> promise;
  client.put("/callback", "1", [&](const Result<Revision>& put) {
    ASSERT_TRUE(put);
    EXPECT_TRUE(client.get("/callback"));  // a callback may block
    client.get("/callback", [&](Result<Entry> entry) { promise.set_value(std::move(entry)); });
  });
  EXPECT_EQ(promise.get_future().get()->value, "1");
}

TEST_F(LibraryTest, TransactionWithFalseConditionChangesNothing) {
  ASSERT_TRUE(client.put("/txn/a", "1"));
  const Result<Entry> read = client.get("/txn/a");
  ASSERT_TRUE(read);
  EXPECT_TRUE(
      client.transaction().if_unchanged(*read).if_absent("/txn/b").put("/txn/a", "2").put("/txn/b", "2").commit());
  EXPECT_EQ(code_of(client.transaction().if_unchanged(*read).put("/txn/a", "3").commit()), Code::Refused);
  EXPECT_EQ(client.get("/txn/a")->value, "2");
  EXPECT_TRUE(client.transaction().if_value("/txn/a", "2").if_exists("/txn/b").erase_all("/txn/").commit());
  EXPECT_TRUE(client.list("/txn/")->entries.empty());
}

TEST_F(LibraryTest, ManyKeysAreListedCompletely) {
  constexpr int kKeys = 20'000;
  for (int i = 0; i < kKeys;) {
    Transaction batch = client.transaction();
    for (const int end = i + 100; i < end; ++i) batch.put("/many/" + std::to_string(i), std::string(100, 'x'));
    ASSERT_TRUE(batch.commit());
  }
  const Result<Listing> listing = client.list("/many/");
  ASSERT_TRUE(listing) << listing.error().message;
  EXPECT_EQ(listing->entries.size(), size_t{kKeys});
  EXPECT_TRUE(client.transaction().erase_all("/many/").commit());
}

TEST_F(LibraryTest, KeyOfASessionIsDeletedWithIt) {
  std::promise<void> deleted;
  const Result<Revision> before = client.put("/sessions", "0");
  ASSERT_TRUE(before);
  const Watch watch = client.watch(
      "/sessions/",
      [&](const Result<Changes>& changes) {
        ASSERT_TRUE(changes);
        for (const Change& change : changes->changes) {
          if (change.deleted && change.entry.key == "/sessions/b") deleted.set_value();
        }
      },
      *before + 1);
  {
    const Session session(client, 10s);
    const Result<Revision> put = client.put("/sessions/a", "1", session);  // waits for the first lease
    ASSERT_TRUE(put) << put.error().message;
    EXPECT_TRUE(client.transaction()
                    .if_exists("/sessions/a")
                    .put("/sessions/b", "1", session)
                    .put("/sessions/c", "1")
                    .commit());
    EXPECT_TRUE(client.put("/sessions/a", "2"));  // the key becomes permanent
    const Client other(server->endpoint());
    EXPECT_EQ(code_of(other.put("/sessions/d", "1", session)), Code::Invalid);
  }
  deleted.get_future().wait();
  EXPECT_EQ(client.get("/sessions/a")->value, "2");
  EXPECT_EQ(client.get("/sessions/c")->value, "1");
}

TEST_F(LibraryTest, PutFailsIfItsSessionGetsNoLease) {
  testing::Server lonely;
  const Client away(lonely.endpoint(), {.timeout = 500ms});
  lonely.kill();
  const Session session(away, 10s);
  EXPECT_EQ(code_of(away.put("/a", "1", session)), Code::Unavailable);
}

TEST_F(LibraryTest, WatchDeliversChangesAfterItsStart) {
  const Result<Revision> before = client.put("/watch/a", "0");
  ASSERT_TRUE(before);
  std::promise<std::vector<Change>> promise;
  std::vector<Change> seen;
  const Watch watch = client.watch(
      "/watch/",
      [&](Result<Changes> changes) {
        ASSERT_TRUE(changes) << changes.error().message;
        for (Change& change : changes->changes) seen.push_back(std::move(change));
        if (seen.size() == 3) promise.set_value(seen);
      },
      *before + 1);
  ASSERT_TRUE(client.put("/watch/a", "1"));
  ASSERT_TRUE(client.put("/watched/not", "1"));
  ASSERT_TRUE(client.put("/watch/b", "2"));
  ASSERT_TRUE(client.erase("/watch/a"));
  const std::vector<Change> changes = promise.get_future().get();
  EXPECT_EQ(changes[0].entry.value, "1");
  EXPECT_EQ(changes[1].entry.key, "/watch/b");
  EXPECT_TRUE(changes[2].deleted);
}

TEST_F(LibraryTest, LockHasOneHolderAndRisingTokens) {
  const Session session(client, 10s);
  const Session other(client, 10s);
  Result<Lock> lock = Mutex(session, "/locks/one").lock(10s);
  ASSERT_TRUE(lock) << lock.error().message;
  EXPECT_GT(lock->remaining(), 1s);
  EXPECT_FALSE(lock->stop_token().stop_requested());
  EXPECT_TRUE(lock->transaction().put("/locked", "1").commit());
  EXPECT_TRUE(client.get(lock->key()));

  const Mutex contended(other, "/locks/one");
  EXPECT_EQ(code_of(contended.lock(200ms)), Code::Timeout);
  std::stop_source stop;
  auto waiting = std::async(std::launch::async, [&] { return code_of(contended.lock(stop.get_token())); });
  stop.request_stop();
  EXPECT_EQ(waiting.get(), Code::Timeout);

  auto next = std::async(std::launch::async, [&] { return contended.lock(10s); });
  const Revision token = lock->fencing_token();
  lock->release();
  EXPECT_EQ(lock->remaining(), 0s);
  const Result<Lock> second = next.get();
  ASSERT_TRUE(second) << second.error().message;
  EXPECT_GT(second->fencing_token(), token);
  EXPECT_EQ(code_of(lock->transaction().put("/locked", "2").commit()), Code::Refused);
}

// Returns the fields of a process or thread after its name: the state, the parent, and so on.
std::string status_fields(const std::filesystem::path& task) {
  std::string line;
  return std::getline(std::ifstream(task / "stat"), line) ? line.substr(line.rfind(')') + 2) : "";
}

// The lists in /proc/self/task can miss a child while threads of earlier tests exit, so all processes are read.
std::vector<std::filesystem::path> child_processes() {
  const std::string parent = " " + std::to_string(::getpid()) + " ";
  std::vector<std::filesystem::path> children;
  for (const auto& process : std::filesystem::directory_iterator("/proc")) {
    if (status_fields(process).find(parent) == 1) children.push_back(process);
  }
  return children;
}

// Returns the state of each thread of the processes, as one letter. T is the state of a stopped thread.
std::string states_of(const std::vector<std::filesystem::path>& processes) {
  std::string states;
  for (const auto& process : processes) {
    for (const auto& thread : std::filesystem::directory_iterator(process / "task")) {
      states += status_fields(thread).substr(0, 1);
    }
  }
  return states;
}

TEST_F(LibraryTest, PauseReturnsAfterAllThreadsHaveStopped) {
  const std::vector<std::filesystem::path> children = child_processes();
  for (int round = 0; round < 200; ++round) {
    server->pause();
    server->pause();
    const std::string states = states_of(children);
    server->resume();
    ASSERT_FALSE(states.empty());
    ASSERT_EQ(states, std::string(states.size(), 'T'));
  }
}

TEST_F(LibraryTest, ReleasedLockSendsNoTransaction) {
  const Session session(client, 10s);
  Result<Lock> lock = Mutex(session, "/locks/released").lock(10s);
  ASSERT_TRUE(lock) << lock.error().message;
  Transaction begun_before = lock->transaction();
  server->pause();
  lock->release();
  EXPECT_EQ(code_of(begun_before.put("/released", "1").commit()), Code::Refused);
  EXPECT_EQ(code_of(lock->transaction().put("/released", "1").commit()), Code::Refused);
  server->resume();
}

TEST_F(LibraryTest, HolderIsStoppedBeforeItsLeaseEnds) {
  const Session session(client, 2s);
  const Result<Lock> lock = Mutex(session, "/locks/lost").lock(10s);
  ASSERT_TRUE(lock) << lock.error().message;
  std::promise<void> stopped;
  const std::stop_callback on_stop(lock->stop_token(), [&] { stopped.set_value(); });
  server->pause();
  EXPECT_EQ(stopped.get_future().wait_for(20s), std::future_status::ready);
  EXPECT_EQ(lock->remaining(), 0s);
  const auto begun = std::chrono::steady_clock::now();
  EXPECT_EQ(code_of(lock->transaction().put("/locked", "2").commit()), Code::Refused);
  EXPECT_LT(std::chrono::steady_clock::now() - begun, 1s);
  server->resume();
  EXPECT_TRUE(Mutex(session, "/locks/after").lock(20s));  // the session has taken a new lease
}

TEST_F(LibraryTest, ElectionRunsUntilItIsStopped) {
  const Session session(client, 10s);
  const Election election(session, "/leaders/one");
  std::promise<Leader> observed;
  const Watch watch = election.observe([&, done = false](const Result<Leader>& leader) mutable {
    if (leader && !std::exchange(done, true)) observed.set_value(*leader);
  });
  std::stop_source stop;
  int terms = 0;
  auto running = std::async(std::launch::async, [&] {
    return election.run("10.0.0.5:9000", stop.get_token(), [&](auto& lead) {
      if (++terms < 2) return;
      EXPECT_TRUE(lead.proclaim("10.0.0.5:9001"));
      std::promise<void> ended;
      const std::stop_callback on_stop(lead.stop_token(), [&] { ended.set_value(); });
      stop.request_stop();
      ended.get_future().wait();
    });
  });
  EXPECT_TRUE(running.get());
  EXPECT_EQ(terms, 2);
  EXPECT_GT(observed.get_future().get().fencing_token, 0);
}

// Returns the first view that `accepts` accepts.
template <class Accepts>
GroupView find_view(const Group& group, Accepts accepts) {
  GroupView view;
  while (!accepts(view)) {
    Result<GroupView> next = group.next(view, 30s);
    if (!next) {
      ADD_FAILURE() << next.error().message;
      return view;
    }
    view = *std::move(next);
  }
  return view;
}

TEST_F(LibraryTest, MembersOfAGroupSeeEqualViews) {
  const Group first(client, "/groups/one", {.address = "a", .data = "1"});
  const GroupView alone = find_view(first, [](const GroupView& view) { return view.number > 0; });
  EXPECT_EQ(alone.self, 0u);
  std::promise<void> outdated;
  const std::stop_callback on_stop(alone.stop_token, [&] { outdated.set_value(); });

  std::optional<Group> second(std::in_place, client, "/groups/one", Membership{.address = "b", .data = {}});
  const auto has_two = [](const GroupView& view) { return view.members.size() == 2; };
  const GroupView both = find_view(first, has_two);
  EXPECT_EQ(find_view(*second, has_two).self, 1u);
  EXPECT_EQ(second->view().number, both.number);
  EXPECT_EQ(second->view().members, both.members);
  EXPECT_EQ(outdated.get_future().wait_for(20s), std::future_status::ready);

  second.reset();
  find_view(first, [&](const GroupView& view) { return view.number > both.number && view.members.size() == 1; });
  first.update("2");
  find_view(first, [](const GroupView& view) { return view.number > 0 && view.members.at(0).data == "2"; });
  EXPECT_LT(first.age(), 30s);
  const Group observer(client, "/groups/one");
  EXPECT_EQ(find_view(observer, [](const GroupView& view) { return view.number > 0; }).self, std::nullopt);
  first.leave();
  find_view(observer, [](const GroupView& view) { return view.number > 0 && view.members.empty(); });
  EXPECT_EQ(code_of(Group(client, "/groups/one", {.address = "a\nb"}).next({}, 1s)), Code::Invalid);
}

TEST_F(LibraryTest, MemberThatLostItsLeaseJoinsAgain) {
  const Group group(client, "/groups/lost", {.address = "a", .ttl = 2s});
  const GroupView joined = find_view(group, [](const GroupView& view) { return view.self.has_value(); });
  std::promise<void> stopped;
  const std::stop_callback on_stop(joined.stop_token, [&] { stopped.set_value(); });
  server->pause();
  EXPECT_EQ(stopped.get_future().wait_for(20s), std::future_status::ready);
  const Result<GroupView> lost = group.next(joined, 20s);
  ASSERT_TRUE(lost) << lost.error().message;
  EXPECT_EQ(lost->self, std::nullopt);
  EXPECT_EQ(lost->members, joined.members) << "the last view stays";
  server->resume();
  const GroupView again = find_view(group, [](const GroupView& view) { return view.self.has_value(); });
  // The age tells a stuck watch from a server that does not answer.
  ASSERT_TRUE(again.self) << "view " << again.number << " after " << joined.number << ", confirmed "
                          << group.age() / 1ms << " ms ago";
  EXPECT_GT(again.members.at(*again.self).joined, joined.members.at(0).joined);
}

TEST_F(LibraryTest, ForkedChildCannotCall) {
  const Session session(client, 10s);
  std::optional<Result<Lock>> lock = Mutex(session, "/locks/forked").lock(10s);
  ASSERT_TRUE(*lock);
  const pid_t child = ::fork();
  if (child == 0) {
    const bool refused = code_of(client.get("/ready")) == Code::Unavailable && (*lock)->remaining() == 0s;
    lock.reset();
    ::_exit(refused ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE((*lock)->transaction().put("/locked", "3").commit());
}

TEST_F(LibraryTest, ServerKeepsItsDataOverARestart) {
  testing::Server restarted;
  const Client other(restarted.endpoint(), {.timeout = 10s});
  ASSERT_TRUE(other.put("/a", "1"));
  restarted.kill();
  auto reading = std::async(std::launch::async, [&] { return other.get("/a"); });
  restarted.restart();
  const Result<Entry> entry = reading.get();
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_EQ(entry->value, "1");
}

// Returns the child processes of all threads.
std::set<pid_t> children() {
  std::set<pid_t> found;
  for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
    const pid_t process = std::atoi(entry.path().filename().c_str());
    siginfo_t notice{};
    if (process > 0 && ::waitid(P_PID, static_cast<id_t>(process), &notice, WEXITED | WNOHANG | WNOWAIT) == 0) {
      found.insert(process);
    }
  }
  return found;
}

TEST_F(LibraryTest, ServerThatEndedByItselfPrintsItsLog) {
  const std::set<pid_t> others = children();
  testing::Server crashed;
  for (const pid_t child : children()) {
    if (others.contains(child)) continue;
    ::kill(child, SIGKILL);
    siginfo_t notice{};
    ASSERT_EQ(::waitid(P_PID, static_cast<id_t>(child), &notice, WEXITED | WNOWAIT), 0);
  }
  ::testing::internal::CaptureStderr();
  crashed.kill();
  const std::string said = ::testing::internal::GetCapturedStderr();
  EXPECT_TRUE(said.contains("with signal 9") && said.contains("member n1")) << said;
}

TEST_F(LibraryTest, LeaseEndsWhileTheServerIsCutOff) {
  testing::Server cut;
  const Client other(cut.endpoint(), {.timeout = 500ms});
  const Session session(other, 2s);
  const Result<Lock> lock = Mutex(session, "/locks/cut").lock(10s);
  ASSERT_TRUE(lock) << lock.error().message;
  std::promise<void> stopped;
  const std::stop_callback on_stop(lock->stop_token(), [&] { stopped.set_value(); });
  cut.cut_off();
  const Result<Revision> lost = other.put("/a", "1");
  EXPECT_EQ(code_of(lost), Code::Unknown);
  // A new connection gets no greeting, so the write is not sent.
  EXPECT_EQ(code_of(Client(cut.endpoint(), {.timeout = 500ms}).put("/b", "1")), Code::Unavailable);
  stopped.get_future().wait();
  cut.reconnect();
  EXPECT_TRUE(Mutex(session, "/locks/cut").lock(20s));
}

TEST_F(LibraryTest, MalformedEndpointFailsEveryCall) {
  const Client wrong("nonsense");
  EXPECT_EQ(code_of(wrong.get("/a")), Code::Invalid);
  const Session session(wrong, 10s);
  EXPECT_EQ(code_of(Mutex(session, "/locks/one").lock(1s)), Code::Invalid);
  const Client no_file(server->endpoint(), {.cacert = "/nowhere.pem"});
  EXPECT_EQ(code_of(no_file.get("/a")), Code::Invalid);
}

}  // namespace witan::library_test
