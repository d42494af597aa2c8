#include "recipes/mirror/commands/mirror_process.h"

#include <cstdlib>

#include "client/library/client_config.h"
#include "foundation/os/address_order.h"
#include "foundation/os/log.h"
#include "foundation/os/machine.h"
#include "program/cli/connection_advice.h"

namespace witan::cli {
namespace {

Result<Connection> destination_of(const Arguments& arguments) {
  if (arguments.has("--to-context"))
    return connection_of(TRY(os::Contexts::of_process().read(arguments.text("--to-context"))));
  const char* const user = std::getenv("WITAN_TO_USER");  // NOLINT(concurrency-mt-unsafe): no thread sets variables
  return Connection{arguments.text("--to"),
                    {.cacert = arguments.text("--to-cacert"),
                     .cert = arguments.text("--to-cert"),
                     .key = arguments.text("--to-key"),
                     .user = arguments.text("--to-user", user == nullptr ? "" : user)}};
}

}  // namespace

Result<> MirrorProcess::End::open(os::Loop& loop, os::Network& plain, const Connection& connection) {
  library::ClientConfig config = TRY(library::parse_client_config(connection.endpoints, connection.options));
  os::TlsClient tls = TRY(os::TlsClient::load_for_grpc(config.certificates));
  network.emplace(plain, std::move(tls));
  Rng rng(os::random_seed());
  channel.emplace(loop, *network, rng.fork("channel"));
  channel->share_failures(os::failed_addresses());
  api.emplace(loop, *channel, std::move(config.endpoints), rng.fork("api"));
  if (config.user) api->set_user(std::move(*config.user));
  complete_credentials(*api, connection);
  return {};
}

Result<> MirrorProcess::open() {
  const std::string prefix = arguments_.text("PREFIX");
  prefixes_ = {.source = prefix, .destination = arguments_.text("--to-prefix", prefix)};
  TRY(prefixes_.check());
  const os::LogFormat format = command_.json ? os::LogFormat::Json : os::LogFormat::Text;
  sink_ = os::make_log_sink({.format = format, .waiting_lines = 256});
  if (!arguments_.has("--promote")) {
    TRY(source_.open(loop_, network_, command_.connection));
    source_.channel->extend_timeouts_while_receiving();  // the mirror has no lease in the source
  }
  return destination_.open(loop_, network_, TRY(destination_of(arguments_)));
}

int MirrorProcess::print_failure(std::string_view task, const Error& error) const {
  constexpr ConnectionWords kDestination{"--to-context", "--to", "--to-cacert, --to-cert and --to-key",
                                         "--to-user NAME:PASSWORD"};
  fail_without_advice(task, error);
  if (!blames_destination_) {
    print_advice(advice_for_refusal(command_.connection, error));
  } else if (const Result<Connection> destination = destination_of(arguments_)) {
    print_advice(advice_for_refusal(*destination, error, kDestination));
  }
  return kError;
}

}  // namespace witan::cli
