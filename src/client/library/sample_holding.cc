#include "client/library/sample_holding.h"

#include <utility>

#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/engines.h"
#include "client/library/signals_blocked.h"
#include "client/library/transaction_state.h"
#include "witan/samples.h"

namespace witan {
namespace library {

std::shared_ptr<HoldingState> offline_sample(std::string key) {
  constexpr client::LeaseId kLease = 1;
  constexpr Duration kLifetime = std::chrono::hours(24 * 365);
  const SignalsBlocked blocked;
  const Error offline{Code::Unavailable, "the sample has no server: construct it with a Session of a testing::Server"};
  const std::shared_ptr<Engine> engine = share(std::make_unique<Engine>(offline, Duration::zero()));
  engine->stops().set_deadline(kLease, boot_now() + kLifetime);
  const client::Revision token = boot_now().ns;  // rises without a shared counter
  return std::make_shared<HoldingState>(std::make_shared<SessionState>(engine, kLifetime),
                                        client::Place{.key = std::move(key), .lease = kLease, .create_revision = token},
                                        token, nullptr);
}

Result<std::shared_ptr<HoldingState>> stored_sample(const Session& session, std::string key,
                                                    const std::map<std::string, std::string>& with) {
  const std::shared_ptr<SessionState>& state = Access::state(session);
  Transaction creation =
      Access::transaction(std::make_unique<TransactionState>(TransactionState{.engine = state->shared_engine()}));
  creation.put(key, {}, session);
  for (const auto& [other, value] : with) creation.put(other, value);
  const client::Revision created = TRY(creation.commit());
  auto release = [key, timeout = state->engine().timeout()](client::Session& held) {
    held.api().txn({.success = {{client::DeleteRangeRequest{.key = key}}}}, timeout, [](const auto&) {});
  };
  return HoldingState::make(state, {.key = std::move(key), .lease = state->lease(), .create_revision = created},
                            created, std::move(release));
}

}  // namespace library

void testing::request_stop(const Holding& sample) { library::Access::state(sample)->stop.request_stop(); }

}  // namespace witan
