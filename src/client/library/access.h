// Access: the private state of the public handles, for the recipes that are built on the handles.
#pragma once

#include <memory>
#include <utility>

#include "witan/client.h"
#include "witan/holding.h"
#include "witan/messenger.h"
#include "witan/session.h"

namespace witan::library {

struct Access {
  static const std::shared_ptr<Engine>& engine(const Client& client) { return client.engine_; }
  static const std::shared_ptr<SessionState>& state(const Session& session) { return session.state_; }
  static const std::shared_ptr<HoldingState>& state(const Holding& holding) { return holding.state_; }
  static MessengerState& state(const Messenger& messenger) { return *messenger.state_; }
  static TransactionState& state(const Transaction& transaction) { return *transaction.state_; }

  // A Holding, or a class that inherits the constructor of Holding.
  template <class Held>
  static Held holding(std::shared_ptr<HoldingState> state) {
    return Held(std::move(state));
  }
  static Transaction transaction(std::unique_ptr<TransactionState> state);
  static Watch watch(std::shared_ptr<WatchState> state) { return Watch(std::move(state)); }
};

}  // namespace witan::library
