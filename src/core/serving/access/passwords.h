// Passwords: hashes and verifies the passwords of one API loop on other threads. The name of a user selects the thread,
// so that more threads allow no more guesses of one password. At each thread, the addresses of clients take turns, so
// that a flood of logins delays mainly its own sender.
#pragma once

#include <bitset>
#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/serving/access/options.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/loop.h"

namespace witan::api {

// Remembers which passwords have matched which hashes, so that further logins need no bcrypt. Not thread-safe.
class MatchedPasswords {
 public:
  // A digest of both, so that no password is kept.
  static std::string proof_of(std::string_view password, std::string_view hash);
  bool contains(const std::string& proof) const { return proofs_.contains(proof); }
  void add(const std::string& proof);

 private:
  static constexpr size_t kMaxProofs = 10'000;  // a full set is emptied

  std::set<std::string> proofs_;
};

// Each `done` runs on the loop after its call has returned, unless this object is destroyed before. The error
// Exhausted means that too many passwords wait. `remote` is the address of the client, with its port.
class Passwords {
 public:
  // The limits apply to each thread.
  static constexpr size_t kMaxWaitingOfAddress = 128;
  static constexpr size_t kMaxWaiting = 4096;
  // Logins that share the check of an equal login. Further logins wait for checks of their own.
  static constexpr size_t kMaxJoined = 16384;

  // Both must outlive this object.
  Passwords(env::Loop& loop, const AccessOptions& options);

  // Error: also Invalid, see auth::check_password().
  void hash(std::string_view remote, std::string password, std::string salt, Function<void(Result<std::string>)> done);
  struct Account {
    std::string user;
    std::string hash;  // empty: matches no password, but takes the usual time
  };
  // A password that was verified for this account before is accepted or rejected at once, unless its queue is full.
  void verify(std::string_view remote, std::string password, Account account, Function<void(Result<bool>)> done);

 private:
  using Done = Function<void(Result<std::string>)>;
  struct Job {
    std::string proof;             // of a password that is verified; see MatchedPasswords
    Function<std::string()> work;  // returns a hash; empty: the password is wrong
    Done done;
    std::string disproof{};      // the entry of rejected_ if the password is wrong
    std::vector<Done> joined{};  // of equal logins
  };
  // The jobs for one thread, which runs one job of this object at a time.
  struct Lane {
    HashingThread thread;
    std::map<std::string, std::deque<Job>> waiting;  // by address; no queue is empty
    std::string last_address;
    size_t count = 0;   // of all jobs in `waiting`
    size_t joined = 0;  // of all jobs
    Job running;        // `done` is null if no job runs
    // By a hash of the name: a login of the user was refused for lack of room since the last job ended.
    std::bitset<1021> refused_users;

    bool has_room_for(const std::string& address) const;
    // Returns the running job, or a job of `address`, that a login with `disproof` can join; null if there is none.
    Job* job_to_join(const std::string& address, const std::string& disproof);
  };

  void answer_later(Done done, Result<std::string> result);
  // Refuses the job if the lane has no room for `address`.
  void enqueue(Lane& lane, const std::string& address, Job job);
  void begin_next(Lane& lane);
  // Answers all logins of the job, which has left the lane.
  void answer(Lane& lane, Job job, const std::string& hash);
  void finish(Lane& lane, const std::string& hash);

  env::Loop& loop_;
  const AccessOptions& options_;
  std::vector<Lane> lanes_;    // never resized
  MatchedPasswords verified_;  // saves the wait for the other thread
  // After a renewal, all clients of a user repeat the old password until they get the new one. They cost one bcrypt
  // together, so that the new password does not wait behind them. Each new guess still takes the full time.
  MatchedPasswords rejected_;
  Guard guard_;
};

}  // namespace witan::api
