// Uses all parts of the library at the same time, again and again, while a test kills servers. Each line of input is
// answered after every part has passed a round that began later. The program ends when its input ends, or with an error
// as soon as a part breaks a promise.
//
// It connects with the context of WITAN_CONTEXT.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <witan/context.h>
#include <witan/witan.h>

using namespace std::chrono_literals;

namespace {

using witan::Code;
using witan::Revision;

// Longer than any failure of the test, so that no lease ends.
constexpr auto kTtl = 60s;

[[noreturn]] void fail(std::string_view what) {
  std::cerr << what << std::endl;
  std::_Exit(1);
}

void require(bool promise, std::string_view what) {
  if (!promise) fail("broken: " + std::string(what));
}

template <class T>
bool unanswered(const witan::Result<T>& result) {
  if (result) return false;
  const Code code = result.error().code;
  return code == Code::Unavailable || code == Code::Timeout || code == Code::Unknown;
}

// Repeats a call until servers answer. The call may be done twice.
template <class Call>
auto insist(std::string_view what, Call call) {
  auto result = call();
  while (unanswered(result)) result = call();
  if (!result)
    fail(std::string(what) + ": " + std::string(code_name(result.error().code)) + ": " + result.error().message);
  return *std::move(result);
}

// The highest revision or token that a callback has received.
class Highest {
 public:
  void set(Revision value) {
    value_ = value;
    value_.notify_all();
  }
  void wait_for(Revision value) const {
    for (Revision seen = value_; seen < value; seen = value_) value_.wait(seen);
  }

 private:
  std::atomic<Revision> value_ = 0;
};

// Get, put, list and transactions.
class Keys {
 public:
  explicit Keys(const witan::Client& client) : client_(client) {}

  void operator()(int round) {
    const std::string value = std::to_string(round);
    insist("put", [&] { return client_.put("/shop/keys/a", "read " + value); });
    const witan::Entry entry = insist("get", [&] { return client_.get("/shop/keys/a"); });
    require(entry.value == "read " + value, "a read sees every acknowledged change");
    const auto change = [&] {
      return client_.transaction().if_unchanged(entry).put("/shop/keys/a", value).put("/shop/keys/b", value).commit();
    };
    bool repeated = false;
    auto changed = change();
    for (; unanswered(changed); changed = change()) repeated = true;
    require(changed || (repeated && changed.error().code == Code::Refused),
            "a transaction fails only for its condition");
    const witan::Listing both = insist("list", [&] { return client_.list("/shop/keys/"); });
    require(both.entries.size() == 2, "a list has all keys");
    for (const witan::Entry& each : both.entries) require(each.value == value, "a transaction changes all keys");
  }

 private:
  const witan::Client& client_;
};

// A watch and a cache of one key, which has another version after each put.
class Changes {
 public:
  explicit Changes(const witan::Client& client)
      : client_(client), cache_(client, "/shop/changes/"),
        watch_(client.watch("/shop/changes/", [this](const auto& changes) { on_changes(changes); }, 1)) {}

  void operator()(int round) {
    const std::string value = std::to_string(round);
    const Revision put = insist("put", [&] { return client_.put("/shop/changes/a", value); });
    insist("cache", [&] { return cache_.wait_for(put, 60s); });
    require(cache_.get("/shop/changes/a")->value == value, "a cache has the changes for which it waited");
    seen_.wait_for(put);
  }

 private:
  void on_changes(const witan::Result<witan::Changes>& changes) {
    if (!changes) fail("watch: " + changes.error().message);
    for (const witan::Change& change : changes->changes) {
      require(change.entry.version == ++version_, "a watch delivers each change once, in order");
    }
    seen_.set(changes->revision);
  }

  const witan::Client& client_;
  Highest seen_;
  int64_t version_ = 0;
  witan::Cache cache_;
  witan::Watch watch_;
};

// Sessions that take the same lock.
class Locks {
 public:
  explicit Locks(const witan::Client& client) : sessions_{witan::Session(client, kTtl), witan::Session(client, kTtl)} {}

  void operator()(int round) {
    std::vector<std::jthread> threads;
    for (const witan::Session& session : sessions_) threads.emplace_back([&, round] { take(session, round); });
  }

 private:
  void take(const witan::Session& session, int round) {
    const witan::Mutex mutex(session, "/shop/locks/one");
    const witan::Lock lock = insist("lock", [&] { return mutex.lock(60s); });
    require(++holders_ == 1, "a lock has one holder");
    require(lock.fencing_token() > last_token_.exchange(lock.fencing_token()), "tokens rise");
    insist("locked put", [&] { return lock.transaction().put("/shop/locked", std::to_string(round)).commit(); });
    --holders_;
  }

  const witan::Session sessions_[2];
  std::atomic<int> holders_ = 0;
  std::atomic<Revision> last_token_ = 0;
};

// A program that becomes the leader once in each round, and observes itself.
class Elections {
 public:
  explicit Elections(const witan::Client& client)
      : session_(client, kTtl), election_(session_, "/shop/leaders/one"),
        watch_(election_.observe([this](const auto& leader) {
          if (leader) return observed_.set(leader->fencing_token);
          if (leader.error().code != Code::NotFound) fail("observe: " + leader.error().message);
        })) {}

  void operator()(int round) {
    const auto lead = insist("campaign", [&] { return election_.campaign(std::to_string(round), 60s); });
    observed_.wait_for(lead.fencing_token());
    insist("proclaim", [&] { return lead.proclaim("again"); });
  }

 private:
  const witan::Session session_;
  const witan::Election election_;
  Highest observed_;
  witan::Watch watch_;
};

class Counts {
 public:
  explicit Counts(const witan::Client& client) : counter_(witan::Session(client, kTtl), "/shop/counts/one") {}

  void operator()(int) {
    auto count = counter_.add(1);
    for (; unanswered(count); count = counter_.add(1)) ++uncertain_;
    if (!count) fail("count: " + count.error().message);
    require(*count > last_ && *count <= last_ + uncertain_ + 1, "an increment counts once");
    last_ = *count;
    uncertain_ = 0;
  }

 private:
  const witan::Counter counter_;
  int64_t last_ = 0;
  int64_t uncertain_ = 0;  // increments since then that count once or not at all
};

// A member that sees another one join and leave.
class Groups {
 public:
  explicit Groups(const witan::Client& client) : client_(client), first_(client, "/shop/groups/one", member("first")) {}

  void operator()(int) {
    wait_for_members(1);
    const witan::Group second(client_, "/shop/groups/one", member("second"));
    wait_for_members(2);
  }

 private:
  static witan::Membership member(std::string address) { return {.address = std::move(address), .ttl = kTtl}; }

  void wait_for_members(size_t count) {
    while (view_.members.size() != count) {
      const Revision last = view_.number;
      view_ = insist("group", [&] { return first_.next(view_, 60s); });
      require(view_.number > last, "a later view has a higher number");
      require(view_.self == 0, "the first member stays the first");
    }
  }

  const witan::Client& client_;
  const witan::Group first_;
  witan::GroupView view_;
};

}  // namespace

int main() {
  const witan::Client client = witan::connect_with_context().value();
  Keys keys(client);
  Changes changes(client);
  Locks locks(client);
  Elections elections(client);
  Counts counts(client);
  Groups groups(client);
  const std::vector<std::function<void(int)>> parts = {std::ref(keys),      std::ref(changes), std::ref(locks),
                                                       std::ref(elections), std::ref(counts),  std::ref(groups)};

  std::atomic<int> asked = 0;
  std::atomic<bool> ended = false;
  const std::jthread input([&] {
    for (std::string line; std::getline(std::cin, line);) ++asked;
    ended = true;
  });
  int answered = 0;
  for (int round = 1; !ended; ++round) {
    const int to_answer = asked;
    {
      std::vector<std::jthread> threads;
      for (const auto& part : parts) threads.emplace_back(part, round);
    }
    for (; answered < to_answer; ++answered) std::cout << "passed round " << round << std::endl;
  }
}
