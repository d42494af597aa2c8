#include "core/serving/access/passwords.h"

#include <utility>

namespace witan::api {

std::string MatchedPasswords::proof_of(std::string_view password, std::string_view hash) {
  return auth::keyed_digest(hash, password);
}

void MatchedPasswords::add(const std::string& proof) {
  if (proofs_.size() >= kMaxProofs) proofs_.clear();
  proofs_.insert(proof);
}

void Passwords::hash(std::string_view remote, std::string password, std::string salt,
                     Function<void(Result<std::string>)> done) {
  if (Result<> valid = auth::check_password(password); !valid) {
    return loop_.post(guard_.wrap([error = valid.error(), done = std::move(done)]() mutable { done(error); }));
  }
  auto work = [password = std::move(password), salt = std::move(salt), cost = options_.hash_cost] {
    return auth::hash_password(password, salt, cost);
  };
  enqueue(remote, {.work = std::move(work), .done = std::move(done)});
}

void Passwords::verify(std::string_view remote, std::string password, Account account,
                       Function<void(Result<bool>)> done) {
  password = std::string(auth::hashed_part(password));
  std::string proof = MatchedPasswords::proof_of(password, account.hash);
  // All unknown users have the same proof. Without the name, a quick rejection would show that a user is unknown.
  std::string disproof = auth::keyed_digest(proof, account.user);
  const bool is_known = verified_.contains(proof);
  if (is_known || rejected_.contains(disproof) || !auth::check_password(password)) {
    return loop_.post(guard_.wrap([is_known, done = std::move(done)]() mutable { done(is_known); }));
  }
  auto work = [password = std::move(password), hash = std::move(account.hash), proof, cost = options_.hash_cost,
               matched = options_.matched_passwords]() -> std::string {
    if (matched != nullptr && matched->contains(proof)) return hash;
    if (hash.empty()) auth::hash_password(password, std::string(auth::kSaltBytes, 's'), cost);
    if (!auth::is_password(password, hash)) return "";
    if (matched != nullptr) matched->add(proof);
    return hash;
  };
  auto answer = [done = std::move(done)](const Result<std::string>& matched) mutable {
    matched ? done(!matched->empty()) : done(matched.error());
  };
  enqueue(remote, {std::move(proof), std::move(work), std::move(answer), std::move(disproof)});
}

void Passwords::enqueue(std::string_view remote, Job job) {
  const std::string address(remote.substr(0, remote.rfind(':')));
  const auto queue = waiting_.find(address);
  if (count_ >= kMaxWaiting || (queue != waiting_.end() && queue->second.size() >= kMaxWaitingOfAddress)) {
    return loop_.post(guard_.wrap([done = std::move(job.done)]() mutable {
      done(fail(Code::Exhausted, "too many passwords wait for their check; try again later"));
    }));
  }
  waiting_[address].push_back(std::move(job));
  ++count_;
  begin_next();
}

void Passwords::begin_next() {
  if (running_.done || waiting_.empty()) return;
  auto queue = waiting_.upper_bound(last_address_);
  if (queue == waiting_.end()) queue = waiting_.begin();
  last_address_ = queue->first;
  running_ = std::move(queue->second.front());
  queue->second.pop_front();
  if (queue->second.empty()) waiting_.erase(queue);
  --count_;
  auto back = guard_.wrap([this](std::string hash) { finish(std::move(hash)); });
  // Clients that start together wait with the same password, which the first of them has proven by now.
  if (verified_.contains(running_.proof)) return loop_.post([back = std::move(back)]() mutable { back("matched"); });
  if (rejected_.contains(running_.disproof)) return loop_.post([back = std::move(back)]() mutable { back(""); });
  env::Loop& hashing = options_.hashing == nullptr ? loop_ : *options_.hashing;
  hashing.post([&loop = loop_, work = std::move(running_.work), back = std::move(back)]() mutable {
    loop.post([hash = work(), back = std::move(back)]() mutable { back(std::move(hash)); });
  });
}

void Passwords::finish(std::string hash) {
  Job job = std::exchange(running_, {});
  if (!hash.empty() && !job.proof.empty()) verified_.add(job.proof);
  if (hash.empty() && !job.disproof.empty()) rejected_.add(job.disproof);
  begin_next();
  job.done(std::move(hash));
}

}  // namespace witan::api
