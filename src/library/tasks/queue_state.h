// TaskQueueState: the state that the handles of one TaskQueue share.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "library/engine.h"
#include "library/session_state.h"
#include "tasks/keys.h"
#include "tasks/producer.h"

namespace witan::library {

class TaskQueueState {
 public:
  TaskQueueState(const std::shared_ptr<Engine>& the_engine, std::shared_ptr<SessionState> the_session,
                 const std::string& name)
      : engine(the_engine), session(std::move(the_session)), keys(name),
        producer(engine, [keys = keys, timeout = engine->timeout()](client::Api& api) {
          return std::make_unique<tasks::Producer>(api, keys, timeout);
        }) {}

  const std::shared_ptr<Engine> engine;
  const std::shared_ptr<SessionState> session;  // null: the queue was made from a Client
  const tasks::Keys keys;
  OnLoop<tasks::Producer> producer;
};

}  // namespace witan::library
