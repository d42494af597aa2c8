#include "recipes/messaging/membership.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::messaging {
namespace {

using client::Compare;
using client::CompareResult;
using client::DeleteRangeRequest;
using client::PutRequest;
using client::RangeRequest;

constexpr Duration kJoinTimeout = seconds(5);  // of one request

// Commits the transactions from the last to the first, each of which may run more than once.
void commit_all(client::Api& api, std::vector<client::TxnRequest> requests, client::Backoff backoff, Task done) {
  if (requests.empty()) {
    if (done) api.loop().post(std::move(done));
    return;
  }
  const client::TxnRequest next = requests.back();
  api.txn(next, kJoinTimeout,
          [&api, requests = std::move(requests), backoff,
           done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
            const bool over = response || !api.resumption().waits(response.error(), client::Life::Running);
            if (over) {
              requests.pop_back();
              return commit_all(api, std::move(requests), backoff, std::move(done));
            }
            const Instant when = api.loop().now() + api.pause(backoff);
            api.loop().call_at(when, [&api, requests = std::move(requests), backoff, done = std::move(done)]() mutable {
              commit_all(api, std::move(requests), backoff, std::move(done));
            });
          });
}

const client::KeyValue* first_key(const client::TxnResponse& response, size_t operation) {
  const client::RangeResponse* range = response.range(operation);
  return range == nullptr || range->kvs.empty() ? nullptr : &range->kvs.front();
}

}  // namespace

Membership::Membership(client::Session& session, const Follower& follower, Member self, Rng rng, Handlers handlers)
    : session_(session), follower_(follower), self_(std::move(self)), rng_(rng), handlers_(std::move(handlers)),
      listener_(session.listen({.on_lost = [](LeaseId) {},
                                .on_granted = [this](LeaseId) { proceed(); },
                                .on_renewed = {},
                                .on_refused = [this](const Error& error) { handlers_.on_refused(error); }})),
      timer_(session.api().loop()) {
  timer_.start(Duration::zero(), [this] { proceed(); });
}

void Membership::leave(Task done) {
  left_ = true;
  session_.unlisten(listener_);
  drop_attempt([release = session_.api().releases().begin(), done = std::move(done)]() mutable {
    if (done) done();
  });
}

std::string Membership::id_value(const Attempt& attempt) const {
  return self_.credentials.empty() ? attempt.nonce : attempt.nonce + "\n" + self_.credentials;
}

bool Membership::is_id_taken() const {
  return !(attempt_ && attempt_->in_doubt) && follower_.table().obstacle(self_.id, session_.lease()) != nullptr;
}

std::string Membership::obstacle() const {
  if (follower_.revision() == 0) return "no server has answered";
  if (session_.lease() == 0) return "the session gets no lease, because the servers are unreachable or full";
  const client::KeyValue* key = follower_.table().obstacle(self_.id, session_.lease());
  if (key == nullptr) return "the servers have not confirmed the join";
  if (key->lease == session_.lease()) return "the session is a member of the group already; use another session";
  return fmt::format(
      "another program has the id {}; choose another id, or wait until that program has left or its "
      "lease has expired",
      self_.id);
}

void Membership::proceed() {
  if (left_ || follower_.revision() == 0) return;
  const LeaseId lease = session_.lease();
  if (lease == 0) return;
  // The session has revoked the old lease, which deletes the keys.
  if (attempt_ && attempt_->lease != lease) {
    attempt_.reset();
    busy_ = false;
    timer_.cancel();
  }
  if (busy_) return;
  if (!attempt_) attempt_ = Attempt{.lease = lease, .nonce = fmt::format("{:016x}", rng_.next())};
  if (attempt_->incarnation != 0) return verify();
  if (attempt_->in_doubt) return claim();
  if (const client::KeyValue* key = follower_.table().obstacle(self_.id, lease)) {
    has_waited_ = key->lease != 0;
    if (has_waited_) return;
    return handlers_.on_refused(
        {Code::Refused,
         fmt::format("the key {} has no lease, so it would block the id for ever: delete it", key->key)});
  }
  attempt_->ticket == 0 ? put_ticket() : claim();
}

// Wraps the callback of a request, so that the callback does nothing after the attempt has ended.
template <class Next>
auto Membership::then(Next next) {
  busy_ = true;
  return guard_.wrap([this, nonce = attempt_->nonce, next](const auto& response) {
    if (!attempt_ || attempt_->nonce != nonce) return;
    busy_ = false;
    response ? next(*response) : on_failure(response.error());
  });
}

void Membership::put_ticket() {
  session_.api().put({.key = keys().ticket(attempt_->nonce), .lease = attempt_->lease}, kJoinTimeout,
                     then([this](const client::PutResponse& response) {
                       attempt_->ticket = response.header.revision;
                       proceed();
                     }));
}

void Membership::claim() {
  handlers_.on_claim();
  attempt_->in_doubt = true;
  const std::string ticket = keys().ticket(attempt_->nonce);
  const std::string id = keys().id(self_.id);
  const std::string member = keys().member(attempt_->lease);
  client::TxnRequest request;
  request.compare = {Compare::mod_revision(ticket, CompareResult::Equal, attempt_->ticket),
                     Compare::create_revision(id, CompareResult::Equal, 0),
                     Compare::create_revision(member, CompareResult::Equal, 0)};
  request.success = {{PutRequest{.key = id, .value = id_value(*attempt_), .lease = attempt_->lease}},
                     {PutRequest{.key = member, .value = self_.address + "\n" + self_.data, .lease = attempt_->lease}},
                     {DeleteRangeRequest{.key = ticket}}};
  request.failure = {{RangeRequest{.key = id}}, {RangeRequest{.key = ticket}}};
  session_.api().txn(request, kJoinTimeout,
                     then([this](const client::TxnResponse& response) { on_claimed(response); }));
}

void Membership::on_claimed(const client::TxnResponse& response) {
  if (response.succeeded) {
    attempt_->incarnation = response.header.revision;
    return proceed();
  }
  // An earlier copy of the write has succeeded.
  if (const client::KeyValue* id = first_key(response, 0); id != nullptr && id->value == id_value(*attempt_)) {
    attempt_->incarnation = id->create_revision;
    return proceed();
  }
  // A late copy can still succeed when the id becomes free, unless the ticket is deleted.
  drop_attempt(nullptr);
  pause();
}

void Membership::verify() {
  if (follower_.revision() < attempt_->incarnation) return;
  Member expected = self_;
  expected.incarnation = attempt_->incarnation;
  const Member* shown = follower_.table().member(self_.id);
  if (shown == nullptr || *shown != expected) {
    drop_attempt(nullptr);
    return pause();
  }
  if (attempt_->reported) return;
  attempt_->reported = true;
  backoff_.reset();
  handlers_.on_joined(expected);
}

void Membership::on_failure(const Error& error) {
  if (error.code == Code::NotFound) session_.check(attempt_->lease);
  pause();
  const bool passes = error.code == Code::NotFound || client::setback_of(error) == client::Setback::Outage;
  if (!passes) handlers_.on_refused(error);
}

void Membership::pause() {
  busy_ = true;
  timer_.start(session_.api().pause(backoff_), [this] {
    busy_ = false;
    proceed();
  });
}

void Membership::drop_attempt(Task done) {
  std::vector<client::TxnRequest> requests;
  if (const std::optional<Attempt> attempt = std::exchange(attempt_, std::nullopt)) {
    const std::string id = keys().id(self_.id);
    const client::RequestOp erase_member{DeleteRangeRequest{.key = keys().member(attempt->lease)}};
    const client::RequestOp erase_ticket{DeleteRangeRequest{.key = keys().ticket(attempt->nonce)}};
    // Another program may have deleted or changed the id key alone.
    for (const std::string& key : {id, keys().member(attempt->lease)}) {
      if (attempt->incarnation == 0) break;
      requests.push_back({.compare = {Compare::create_revision(key, CompareResult::Equal, attempt->incarnation)},
                          .success = {{DeleteRangeRequest{.key = key}}},
                          .failure = {}});
    }
    requests.push_back({.compare = {Compare::value(id, CompareResult::Equal, id_value(*attempt))},
                        .success = {{DeleteRangeRequest{.key = id}}, erase_member, erase_ticket},
                        .failure = {erase_ticket}});
  }
  commit_all(session_.api(), std::move(requests), {}, std::move(done));
}

}  // namespace witan::messaging
