#include "core/serving/access/passwords.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace witan::api {
namespace {

constexpr const char* kProvenHash = "matched";  // stands for the hash of a password that is known to be right

std::string address_without_port(std::string_view remote) { return std::string(remote.substr(0, remote.rfind(':'))); }

}  // namespace

std::string MatchedPasswords::proof_of(std::string_view password, std::string_view hash) {
  return auth::keyed_digest(hash, password);
}

void MatchedPasswords::add(const std::string& proof) {
  if (proofs_.size() >= kMaxProofs) proofs_.clear();
  proofs_.insert(proof);
}

bool Passwords::Lane::has_room_for(const std::string& address) const {
  const auto queue = waiting.find(address);
  return count < kMaxWaiting && (queue == waiting.end() || queue->second.size() < kMaxWaitingOfAddress);
}

// A waiting job of another address is not joined, because that job may wait behind a flood.
Passwords::Job* Passwords::Lane::job_to_join(const std::string& address, const std::string& disproof) {
  if (joined >= kMaxJoined) return nullptr;
  if (running.disproof == disproof) return &running;
  const auto queue = waiting.find(address);
  if (queue == waiting.end()) return nullptr;
  const auto equal = std::ranges::find(queue->second, disproof, &Job::disproof);
  return equal == queue->second.end() ? nullptr : &*equal;
}

Passwords::Passwords(env::Loop& loop, const AccessOptions& options)
    : loop_(loop), options_(options), lanes_(std::max<size_t>(options.hashing.size(), 1)) {
  lanes_.front().thread.loop = &loop;
  for (size_t i = 0; i < options.hashing.size(); ++i) lanes_[i].thread = options.hashing[i];
}

void Passwords::hash(std::string_view remote, std::string password, std::string salt,
                     Function<void(Result<std::string>)> done) {
  if (Result<> valid = auth::check_password(password); !valid) {
    return answer_later(std::move(done), valid.error());
  }
  auto work = [password = std::move(password), salt = std::move(salt), cost = options_.hash_cost] {
    return auth::hash_password(password, salt, cost);
  };
  Lane& lane = lanes_[std::hash<std::string_view>()(remote) % lanes_.size()];
  enqueue(lane, address_without_port(remote), {.work = std::move(work), .done = std::move(done)});
}

void Passwords::verify(std::string_view remote, std::string password, Account account,
                       Function<void(Result<bool>)> done) {
  password = std::string(auth::hashed_part(password));
  std::string proof = MatchedPasswords::proof_of(password, account.hash);
  // All unknown users have the same proof. Without the name, a quick rejection would show that a user is unknown.
  std::string disproof = auth::keyed_digest(proof, account.user);
  Done reply = [done = std::move(done)](const Result<std::string>& matched) mutable {
    matched ? done(!matched->empty()) : done(matched.error());
  };
  if (rejected_.contains(disproof) || !auth::check_password(password))
    return answer_later(std::move(reply), std::string());

  const size_t user = std::hash<std::string>()(account.user);
  Lane& lane = lanes_[user % lanes_.size()];
  const std::string address = address_without_port(remote);
  const size_t slot = user % lane.refused_users.size();
  // A full queue refuses a wrong password at once. If the right password always passed, guesses would cost no bcrypt.
  const bool has_room = lane.has_room_for(address);
  if (has_room || !lane.refused_users[slot]) {
    if (verified_.contains(proof)) return answer_later(std::move(reply), std::string(kProvenHash));
    if (Job* const equal = lane.job_to_join(address, disproof)) {
      equal->joined.push_back(std::move(reply));
      ++lane.joined;
      return;
    }
  }
  if (!has_room) lane.refused_users.set(slot);
  auto work = [password = std::move(password), hash = std::move(account.hash), proof, cost = options_.hash_cost,
               matched = lane.thread.matched]() -> std::string {
    if (matched != nullptr && matched->contains(proof)) return hash;
    if (hash.empty()) auth::hash_password(password, std::string(auth::kSaltBytes, 's'), cost);
    if (!auth::is_password(password, hash)) return "";
    if (matched != nullptr) matched->add(proof);
    return hash;
  };
  enqueue(lane, address, {std::move(proof), std::move(work), std::move(reply), std::move(disproof)});
}

void Passwords::answer_later(Done done, Result<std::string> result) {
  loop_.post(guard_.wrap([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); }));
}

void Passwords::enqueue(Lane& lane, const std::string& address, Job job) {
  if (!lane.has_room_for(address)) {
    return answer_later(std::move(job.done),
                        fail(Code::Exhausted, "too many passwords wait for their check; try again later"));
  }
  lane.waiting[address].push_back(std::move(job));
  ++lane.count;
  begin_next(lane);
}

void Passwords::begin_next(Lane& lane) {
  while (!lane.running.done && !lane.waiting.empty()) {
    auto queue = lane.waiting.upper_bound(lane.last_address);
    if (queue == lane.waiting.end()) queue = lane.waiting.begin();
    lane.last_address = queue->first;
    Job job = std::move(queue->second.front());
    queue->second.pop_front();
    if (queue->second.empty()) lane.waiting.erase(queue);
    --lane.count;
    // Clients that start together wait with the same password, which the first of them has proven by now.
    const bool is_right = verified_.contains(job.proof);
    if (is_right || rejected_.contains(job.disproof)) {
      answer(lane, std::move(job), is_right ? kProvenHash : "");
      continue;
    }
    lane.running = std::move(job);
    auto back = guard_.wrap([this, &lane](const std::string& hash) { finish(lane, hash); });
    lane.thread.loop->post([&loop = loop_, work = std::move(lane.running.work), back = std::move(back)]() mutable {
      loop.post([hash = work(), back = std::move(back)]() mutable { back(hash); });
    });
  }
}

void Passwords::answer(Lane& lane, Job job, const std::string& hash) {
  lane.joined -= job.joined.size();
  answer_later(std::move(job.done), hash);
  for (Done& done : job.joined) answer_later(std::move(done), hash);
}

void Passwords::finish(Lane& lane, const std::string& hash) {
  Job job = std::exchange(lane.running, {});
  if (!hash.empty() && !job.proof.empty()) verified_.add(job.proof);
  if (hash.empty() && !job.disproof.empty()) rejected_.add(job.disproof);
  lane.refused_users.reset();
  answer(lane, std::move(job), hash);
  begin_next(lane);
}

}  // namespace witan::api
