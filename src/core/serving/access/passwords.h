// Passwords: hashes and verifies the passwords of one API loop, one at a time and on another thread. The addresses of
// clients take turns, so that a flood of logins delays mainly its own sender.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>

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
  static constexpr size_t kMaxProofs = 10'000;  // a further proof replaces all others

  std::set<std::string> proofs_;
};

// Each `done` runs on the loop after its call has returned, unless this object is destroyed before. The error
// Exhausted means that too many passwords wait. `remote` is the address of the client, with its port.
class Passwords {
 public:
  static constexpr size_t kMaxWaitingOfAddress = 128;
  static constexpr size_t kMaxWaiting = 4096;

  // Both must outlive this object.
  Passwords(env::Loop& loop, const AccessOptions& options) : loop_(loop), options_(options) {}

  // Error: also Invalid, see auth::check_password().
  void hash(std::string_view remote, std::string password, std::string salt, Function<void(Result<std::string>)> done);
  struct Account {
    std::string user;
    std::string hash;  // empty: matches no password, but takes the usual time
  };
  // A password that was verified for this account before is accepted or rejected at once.
  void verify(std::string_view remote, std::string password, Account account, Function<void(Result<bool>)> done);

 private:
  struct Job {
    std::string proof;             // of a password that is verified; see MatchedPasswords
    Function<std::string()> work;  // returns a hash; empty: the password is wrong
    Function<void(Result<std::string>)> done;
    std::string disproof{};  // the entry of rejected_ if the password is wrong
  };

  void enqueue(std::string_view remote, Job job);
  void begin_next();
  void finish(std::string hash);

  env::Loop& loop_;
  const AccessOptions& options_;
  std::map<std::string, std::deque<Job>> waiting_;  // by address; no queue is empty
  std::string last_address_;
  size_t count_ = 0;           // of all jobs in waiting_
  Job running_;                // `done` is null if no job runs
  MatchedPasswords verified_;  // saves the wait for the other thread
  // After a renewal, all clients of a user repeat the old password until they get the new one. They cost one bcrypt
  // together, so that the new password does not wait behind them. Each new guess still takes the full time.
  MatchedPasswords rejected_;
  Guard guard_;
};

}  // namespace witan::api
