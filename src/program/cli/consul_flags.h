// The flags and variables with which the commands of `consul` reach a server.
#pragma once

#include <string>
#include <string_view>

#include "foundation/http/consul_client.h"
#include "program/cli/client_command.h"
#include "program/settings/go_flags.h"

namespace witan::cli {

using config::GoFlags;
using http::ConsulAnswer, http::ConsulClient, http::ConsulUrl, http::KvPair, http::KvPairs;

inline constexpr std::string_view kConsulClientFlags =
    "context=NAME http-addr=ADDRESS datacenter=NAME stale token=TOKEN token-file=FILE "
    "ca-file=FILE ca-path=DIRECTORY client-cert=FILE client-key=FILE tls-server-name=NAME";

// Reads these flags, and the variables CONSUL_* that stand for them. Error: Invalid.
Result<ConsulClient> read_consul_client(const GoFlags& flags);
// Returns the advice of connection_advice.h for an error of the `client` that was read from `flags`.
std::string advice_for_consul(const GoFlags& flags, const ConsulClient& client, const Error& error);
// Reaches Consul's API at the addresses of `connection.context`, with the credentials of `connection`.
Result<ConsulClient> consul_client_of(const Connection& connection);

}  // namespace witan::cli
