// Moments of the history in arguments, and the calls that find them.
#pragma once

#include <string>
#include <string_view>
#include "program/cli/cluster/calls.h"
#include "services/undo/messages.h"

namespace witan::cli {

inline constexpr std::string_view kMomentHelp = "REVISION|TIME|AGE";

// Accepts a revision, a time of RFC 3339, a local time such as "2030-01-02 15:04", and an age such as "10m".
// Error: Invalid, which names `flag` or the unknown time zone.
Result<undo::Moment> parse_moment(std::string_view flag, const std::string& text);

// Explains the error of a server that lacks the service of a call.
Error explain_missing_service(Error error);

// Calls a method of witan.History. All of them may be repeated.
template <class Response, class Request>
Result<Response> call_history(const Client& client, std::string_view method, const Request& request) {
  const std::string path = std::string("/witan.History/").append(method);
  const Result<std::string> answer =
      call_member(client, path, undo::encode(request).view(), client::Api::Effect::Reads);
  if (!answer) return explain_missing_service(answer.error());
  return undo::decode<Response>(*answer);
}

inline Result<undo::Location> locate_in_cluster(const Client& client, const undo::Moment& moment) {
  return call_history<undo::Location>(client, "Locate", moment);
}

}  // namespace witan::cli
