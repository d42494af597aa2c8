#include "client/library/synchronization/waiting.h"

#include <fmt/format.h>

namespace witan::library {
namespace {

CancelWait leave_queue(client::Session& session, client::Ticket ticket) {
  return [&session, ticket] { session.queue().leave(ticket); };
}

}  // namespace

Awaitable<client::Place> first_place_wait(const std::string& name, std::string value, client::Life life) {
  auto begin = [name, life, value = std::move(value)](client::Session& session, Instant limit,
                                                      Done<client::Place> done) mutable {
    return leave_queue(session, session.queue().enter(name, std::move(value), limit, std::move(done), life));
  };
  return {name, std::move(begin)};
}

Awaitable<client::Place> ruled_place_wait(const std::string& name, Result<client::QueueRule> rule) {
  if (name.empty()) rule = empty_name();
  auto begin = [rule = std::move(rule)](client::Session& session, Instant limit, Done<client::Place> done) mutable {
    if (rule) return leave_queue(session, session.queue().enter(*std::move(rule), limit, std::move(done)));
    done(rule.error());
    return CancelWait();
  };
  return {name, std::move(begin)};
}

Error empty_name() { return {Code::Invalid, "the name is empty: choose a name such as /locks/index"}; }

Error wait_stopped(const std::string& name) {
  return {Code::Timeout, fmt::format("the wait for {} was ended by its stop token", name)};
}

}  // namespace witan::library
