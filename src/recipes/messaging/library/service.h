// MessengerService: the port of a member, from start() until its last call is answered, and the handlers behind it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "client/library/engine.h"
#include "foundation/base/function.h"
#include "foundation/env/network.h"
#include "recipes/messaging/library/group_network.h"
#include "recipes/messaging/library/shared_loop.h"
#include "recipes/messaging/server.h"
#include "witan/messenger.h"

namespace witan::library {

// The handlers of a messenger. All functions may be called from any thread.
class MethodTable {
 public:
  using Entry = std::shared_ptr<const std::variant<Handler, DeferredHandler>>;  // made by Engine::adopt()

  void set(const std::string& method, Entry entry);
  // Returns the index of the method, or else of "*". An index stays valid.
  std::optional<size_t> find(std::string_view method) const;
  // Null after close().
  Entry at(size_t index) const;
  void close();

 private:
  mutable std::mutex mutex_;
  std::map<std::string, size_t, std::less<>> indexes_;
  std::vector<Entry> entries_;
};

// The threads of a service keep it alive until the end of stop().
class MessengerService {
 public:
  // Listens. Errors: Invalid for wrong options; Io if the port is taken; Exhausted without descriptors or threads.
  static Result<std::shared_ptr<MessengerService>> start(std::shared_ptr<Engine> engine,
                                                         std::shared_ptr<const MethodTable> methods,
                                                         const std::string& group, const MessengerOptions& options,
                                                         std::shared_ptr<os::TlsCredentials> credentials);

  MessengerService(std::shared_ptr<Engine> engine, std::shared_ptr<const MethodTable> methods, const std::string& group,
                   const MessengerOptions& options);

  // The address for others.
  const std::string& address() const { return address_; }
  // For messaging::Member::credentials.
  const std::string& published_credentials() const { return published_credentials_; }
  // Accepts calls from now on. From any thread.
  void open();
  // Closes the port inside this call, and calls `done` on any thread when all calls are answered. A second call has no
  // effect. Called on the loop of the engine.
  void stop(Task done);

 private:
  friend class ResponderState;

  Result<> listen(const MessengerOptions& options, std::shared_ptr<os::TlsCredentials> credentials);
  Task on_call(const messaging::Server::Incoming& call);
  void run(uint64_t id, size_t method, const Request& request);
  // Runs user code. Returns an error, and reports it, if the code throws.
  Result<> run_handler(const Request& request, Function<void()> action);
  Task answer(uint64_t id, messaging::Outcome outcome);

  const std::shared_ptr<Engine> engine_;
  const std::shared_ptr<const MethodTable> methods_;
  std::weak_ptr<MessengerService> self_;
  SharedLoop loop_;
  messaging::Server server_;
  std::unique_ptr<env::Listener> listener_;  // null after stop()
  std::string address_;
  std::string published_credentials_;
  std::atomic<Instant> next_report_{};  // of an exception
};

}  // namespace witan::library
