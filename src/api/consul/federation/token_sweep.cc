#include "api/consul/federation/token_sweep.h"

#include <utility>

#include "api/consul/acl/gate.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/member_client.h"
#include "foundation/base/check.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::api::consul {
namespace {

constexpr size_t kTokensInSweepBatch = 64;  // far below the limit of pending requests, which clients share
// Between the starts of two sweeps. Each check counts towards the rate limit of its token in the primary.
constexpr Duration kTokenSweepInterval = seconds(2);

}  // namespace

bool refuses_token(const Result<Reply>& reply) {
  if (!reply || reply->status != 403 || reply->headers.contains(wire::kUnconfirmedHeader)) return false;
  return reply->head == discovery::kUnknownToken || reply->head.contains("lacks permission");
}

void TokenSweep::check_next(Done done) {
  CHECK(unanswered_ == 0);
  const auth::Tables& tables = context_.gate.access().judge().tables();
  // Without access control, the tokens grant nothing, and the tables have only hashes of the secrets.
  if (!tables.settings.enabled) return done({});
  if (last_accessor_.empty()) {
    if (context_.loop.now() < next_sweep_) return done({});
    next_sweep_ = context_.loop.now() + kTokenSweepInterval;
  }
  std::vector<auth::Token> batch;
  for (const auth::Token& token : tables.tokens) {
    if (token.accessor <= last_accessor_ || token.local || token.accessor == auth::kAnonymousToken) continue;
    batch.push_back(token);
    if (batch.size() == kTokensInSweepBatch) break;
  }
  last_accessor_ = batch.size() == kTokensInSweepBatch ? batch.back().accessor : "";
  if (batch.empty()) return done({});
  done_ = std::move(done);
  unanswered_ = batch.size();
  requests_.clear();
  for (const auth::Token& token : batch) {
    Forwarded request{.datacenter = context_.live.view().options().primary(),
                      .path = "/v1/acl/token/self",
                      .headers = token_header(token.secret)};
    auto answered = [this, accessor = token.accessor](const Result<Reply>& reply) { on_answer(accessor, reply); };
    requests_.push_back(send_to_datacenter(context_, std::move(request), std::move(answered)));
  }
}

void TokenSweep::on_answer(const std::string& accessor, const Result<Reply>& reply) {
  // A new token with the secret of a deleted token must not inherit its rights.
  const bool is_replaced =
      reply && reply->status == 200 && wire::JsonDocument(reply->head).root()["AccessorID"].text(accessor) != accessor;
  if (is_replaced || refuses_token(reply)) refused_.push_back(accessor);
  --unanswered_;
  if (unanswered_ == 0) std::exchange(done_, nullptr)(std::exchange(refused_, {}));
}

}  // namespace witan::api::consul
