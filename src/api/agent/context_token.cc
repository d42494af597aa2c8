#include "api/agent/context_token.h"

#include <string>
#include <utility>

namespace witan::agent {
namespace {

constexpr Duration kContextPollInterval = seconds(1);  // that of the certificates

}  // namespace

ContextToken::ContextToken(Parts parts, TokenSource source, Logger log)
    : parts_(parts), source_(std::move(source)), log_(std::move(log)), last_read_(source_.token), timer_(parts.loop) {
  poll();
}

void ContextToken::poll() {
  timer_.start(kContextPollInterval, [this] { poll(); });
  const Result<std::string> before = std::exchange(last_read_, source_.read());
  if (!last_read_) return unreadable_.raise("the old token stays in use: {}", last_read_.error().message);
  unreadable_.end();
  if (*last_read_ == source_.token) return;
  const Result<discovery::Clearance> rights = parts_.access.last_known(source_.token);
  const bool is_rejected = !rights && rights.error().code == Code::Refused;
  if (!is_rejected) return parts_.access.recheck(source_.token);
  // By the second read, the process has also loaded the authorities of this file.
  if (before && *before == *last_read_) replace_tokens();
}

void ContextToken::replace_tokens() {
  const std::string old = std::exchange(source_.token, *last_read_);
  for (const auto setting : source_.settings) {
    std::string& token = parts_.access.settings().*setting;
    if (token == old) token = source_.token;  // a token of `set-agent-token` stays
  }
  log_.info("using the renewed token of the context");
  parts_.link.reconnect("the new token needs a connection that the new context has verified");
  parts_.presence.report_soon();
}

}  // namespace witan::agent
