// WatchQuery: follows the blocking query of a Watch, and makes the input of its handler.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>

#include "foundation/base/function.h"
#include "foundation/http/consul_client.h"
#include "services/watches/watch.h"

namespace witan::watches {

struct WatchUpdate {
  uint64_t index = 0;
  std::string json;  // on one line, without a line feed
};

class WatchQuery {
 public:
  // `watch` must outlive the query.
  explicit WatchQuery(const Watch& watch) : watch_(watch) {}

  // Sends one request, which blocks unless it is the first. Returns nullopt if the data is unchanged. An update of an
  // event watch has only the new events. The query may be continued after an error.
  Result<std::optional<WatchUpdate>> next(const http::ConsulClient& client);
  // The part of next() after the request.
  Result<std::optional<WatchUpdate>> take(const http::ConsulAnswer& answer);

 private:
  const Watch& watch_;
  uint64_t index_ = 0;
  std::optional<std::string> last_;  // the JSON of the last update
  std::string last_event_;           // its id
};

// Repeats WatchQuery::next() until `on_update` returns false or http::ConsulClient::stop is requested. `on_outage` gets
// about one error a minute of each longer series, and `on_answer` runs after each success.
void follow_watch(const Watch& watch, const http::ConsulClient& client, Function<bool(WatchUpdate)> on_update,
                  Function<void(const Error&)> on_outage, Task on_answer = nullptr);

// Asio throws if the process has no descriptor for a loop, and that must not end a member.
template <class Work>
auto without_exception(Work work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::exception& error) {
    return fail(Code::Exhausted, error.what());
  }
}

}  // namespace witan::watches
