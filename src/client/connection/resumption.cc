#include "client/connection/resumption.h"

#include "client/connection/error_kind.h"
#include "client/connection/login.h"
#include "foundation/env/tls_rejection.h"

namespace witan::client {

Setback setback_of(const Error& error) {
  const Code code = error.code;
  if (code == Code::Unavailable || code == Code::Unknown || code == Code::Timeout) return Setback::Outage;
  const ErrorKind kind = error_kind(error);
  if (code == Code::Exhausted) {
    if (kind == ErrorKind::TooManyRequests) return Setback::Outage;
    return kind == ErrorKind::MessageTooLarge ? Setback::Fault : Setback::Limit;
  }
  const bool is_rejected = Login::is_loss_of_access(error) || env::is_tls_rejection(error.message);
  return is_rejected || kind == ErrorKind::TooManyWatchers ? Setback::Access : Setback::Fault;
}

bool Resumption::waits(const Error& error, Life life) const {
  switch (setback_of(error)) {
    case Setback::Outage: return true;
    case Setback::Limit:
    case Setback::Access: return keeps_trying_ || life == Life::Running;
    case Setback::Fault: return false;
  }
  return false;
}

}  // namespace witan::client
