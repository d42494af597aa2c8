#include "witan/troubles.h"

#include <atomic>
#include <memory>
#include <utility>

#include "client/connection/resumption.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/watch_state.h"

namespace witan {

Watch watch_troubles(const Client& client, Callable<void(const Error&)> on_trouble) {
  const std::shared_ptr<library::Engine>& engine = library::Access::engine(client);
  Callback<void> callback = [on_trouble = std::move(on_trouble)](const Result<>& failed) {
    on_trouble(failed.error());
  };
  if (engine->refuse(callback)) return {};
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  auto deliver = [&threads = *engine, cancelled, shared = engine->adopt(std::move(callback))](const Error& error) {
    threads.call_back([cancelled, shared, error] {
      if (!*cancelled) library::run_callback(*shared, error);
    });
  };
  auto subscribe = [deliver = std::move(deliver)](client::Api& api) mutable {
    const client::Troubles::ListenerId id = api.troubles().listen(std::move(deliver));
    return std::make_unique<library::ForeignSubscription>([&api, id] { api.troubles().unlisten(id); });
  };
  return library::Access::watch(std::make_shared<library::WatchState>(engine, cancelled, std::move(subscribe)));
}

void keep_trying(const Client& client) {
  library::Engine& engine = *library::Access::engine(client);
  if (!engine.forked()) engine.post([](client::Api& api) { api.resumption().keep_trying(); });
}

bool may_pass(const Client& client, const Error& error) {
  return !library::Access::engine(client)->refusal() && client::setback_of(error) != client::Setback::Fault;
}

}  // namespace witan
