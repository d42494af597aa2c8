// The flag --keep-trying of the commands that run for long. run() passes the flag to witan::keep_trying().
#pragma once

#include "client/connection/resumption.h"
#include "client/library/access.h"
#include "client/library/resumption_of.h"
#include "foundation/base/result.h"
#include "program/cli/actions.h"
#include "program/cli/subcommand.h"
#include "witan/client.h"

namespace witan::cli {

inline constexpr Parameter kKeepTrying{"--keep-trying", Parameter::Kind::Switch,
                                       "also at the start, wait while servers, rights or quota are missing"};

inline bool keeps_trying(const Client& client) {
  return library::resumption_of(*library::Access::engine(client)).keeps_trying();
}

// Whether a command continues although its first request has failed. Without the flag, an outage ends the command, too,
// because the usual cause is a wrong address.
inline bool starts_despite(const Client& client, const Error& error) {
  const client::Resumption rule = library::resumption_of(*library::Access::engine(client));
  return rule.keeps_trying() && rule.waits(error, client::Life::Starting);
}

// As find_server(), but a command with the flag starts without a server.
inline Result<> check_start(const Client& client) { return keeps_trying(client) ? Result<>() : find_server(client); }

}  // namespace witan::cli
