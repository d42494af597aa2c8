#include "core/serving/reserve.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "foundation/base/check.h"

namespace witan::api {
namespace {

bool lacks_space(const node::Outcome& outcome) {
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return false;
  const store::Reason reason = done->reply.failure.reason;
  return reason == store::Reason::NoSpace || reason == store::Reason::PrefixIsFull;
}

node::Outcome no_space() { return node::Done{.reply = {.failure = {.reason = store::Reason::NoSpace}}}; }

void propose_despite_quota(node::Client& client, const ReserveUser& user, const Blob& encoded,
                           Function<void(node::Outcome)> done) {
  auto command = store::decode(encoded.view());
  CHECK(command.has_value(), "apply has decoded this command: {}", command.error().message);
  if (auto* const txn = std::get_if<store::Txn>(&command->body)) {
    txn->despite_quota = true;
  } else {
    std::get<store::LeaseGrant>(command->body).despite_quota = true;
  }
  auto on_outcome = [done = std::move(done)](node::Outcome outcome) mutable {
    const auto* const refused = std::get_if<node::NotApplied>(&outcome);
    const bool level_is_too_low = refused != nullptr && refused->refusal == node::Refusal::Other;
    done(level_is_too_low ? no_space() : std::move(outcome));
  };
  client.propose(user.caller(), command->body, std::move(on_outcome));
}

}  // namespace

// A small quota needs a large share, so that some requests fit. A large quota is half of the machine's memory.
int64_t reserve_of(int64_t quota_bytes) {
  constexpr int64_t kAmple = int64_t{64} << 20;  // about 40 requests of the largest default size
  return std::min(quota_bytes / 4, std::max(quota_bytes / 10, kAmple));
}

void propose_with_reserve(node::Client& client, const ReserveUser& user, const store::Body& body,
                          Function<void(node::Outcome)> done) {
  // The views of `body` end with this call.
  Blob encoded = store::encode(store::Command{.header = {}, .body = body});
  auto on_outcome = [&client, user, encoded = std::move(encoded),
                     done = std::move(done)](node::Outcome outcome) mutable {
    if (!lacks_space(outcome)) return done(std::move(outcome));
    client.status([&client, user, encoded, done = std::move(done)](const node::Status& status) mutable {
      const int64_t quota = status.quota_bytes;  // a prefix can be full in a cluster without a quota
      if (quota > 0 && status.counted_bytes - quota >= reserve_of(quota)) return done(no_space());
      propose_despite_quota(client, user, encoded, std::move(done));
    });
  };
  client.propose(user.caller(), body, std::move(on_outcome));
}

}  // namespace witan::api
