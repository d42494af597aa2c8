// The rule of client/connection/resumption.h, for code that runs outside the loop.
#pragma once

#include "client/connection/api.h"
#include "client/connection/resumption.h"
#include "client/library/engine.h"

namespace witan::library {

// Waits for the loop, so the loop must not call this function. An engine with a refusal() does not keep trying.
inline client::Resumption resumption_of(Engine& engine) {
  const auto ask = [](client::Api& api, Done<client::Resumption> done) { done(api.resumption()); };
  return engine.wait<client::Resumption>(ask).value_or(client::Resumption());
}

}  // namespace witan::library
