// Follower: repeats one read of Consul's API as a stale blocking query, or as a poll if the endpoint cannot block.
// After a failure it goes to the next server, and its owner keeps the last data. After a final refusal it accepts
// only an answer that the leader has confirmed, because a server that is behind may still know the revoked right.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"
#include "foundation/http/exchange.h"
#include "services/proxy/context.h"

namespace witan::proxy {

class Follower {
 public:
  // None may destroy the follower.
  struct Handlers {
    // Gets each answer with status 200, and with `accepts_missing` also 404. The error counts as a failure.
    Function<Result<>(const wire::Http1Answer&)> on_answer;
    // The failure was logged. The code Refused means a missing right or registration, and Invalid another lasting
    // reason.
    Function<void(const Error&)> on_failure;
    // Follows `on_failure` after a final refusal, at which the owner drops the data. Null: the data stays in use.
    Task on_refusal;
    bool accepts_missing = false;
    bool polls = false;
  };

  // `target` ends with '?' or '&'. `subject` names the data in the log. `context` must outlive the follower.
  Follower(Context& context, std::string target, std::string subject, Handlers handlers);

 private:
  // Sends the next query.
  void ask();
  void on_answer(const Result<wire::Http1Answer>& answer);
  // Passes the answer to the owner, and remembers its position.
  Result<> take(const wire::Http1Answer& answer);
  // Makes the owner drop its data.
  void refuse(const wire::Http1Answer& answer);
  // Schedules the next query; after an error, at the next server.
  void finish(const Result<>& result);
  void change_server();

  Context& context_;
  const std::string target_;
  const std::string subject_;
  Handlers handlers_;
  size_t server_ = 0;                    // index in Context::servers
  std::optional<env::Address> machine_;  // that server with the machine that has answered, for a name of several
  std::string position_;                 // the parameter that makes the request block; empty: none
  std::string sent_token_;               // of the last query
  bool is_refused_;                      // from a final refusal to the next answer
  size_t failures_ = 0;                  // in a row
  std::string problem_;                  // the last one that was logged
  LastingWarning failure_{context_.log, "read_fails"};
  std::optional<http::Exchange> exchange_;
  env::Timer timer_;
};

}  // namespace witan::proxy
