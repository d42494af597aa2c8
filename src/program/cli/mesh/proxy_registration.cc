#include "program/cli/mesh/proxy_registration.h"

#include <utility>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/wire/json.h"

namespace witan::cli {
namespace {

constexpr Duration kProxyCheckInterval = seconds(2);  // of the TCP check, and of the search for the instance
constexpr Duration kDeregisterTimeout = seconds(3);   // for each of two requests, within Docker's 10 s for a stop

}  // namespace

ProxyRegistration::ProxyRegistration(ConsulClient client, proxy::Plan plan, std::string_view id_suffix, Logger log)
    : client_(std::move(client)), plan_(std::move(plan)), name_(plan_.service + "-proxy"),
      id_(id_suffix.empty() ? name_ : fmt::format("{}-{}", name_, id_suffix)), log_(std::move(log)) {
  client_.stop = stop_.get_token();
}

void ProxyRegistration::start(Function<void(Error)> on_failure) {
  thread_.emplace("registration").loop().post([this, on_failure = std::move(on_failure)]() mutable {
    const Result<> registered = in_context("Error registering the proxy", put());
    registered ? repair_later() : on_failure(registered.error());
  });
}

Result<> ProxyRegistration::finish() {
  if (!thread_) return {};
  stop_.request_stop();
  thread_->stop();
  client_.stop = {};
  client_.timeout = kDeregisterTimeout;
  const Result<ConsulAnswer> found = client_.call("GET", ConsulUrl("agent/service/" + id_));
  if (!found) return found.error().code == Code::NotFound ? Result<>() : found.error();
  const wire::JsonDocument instance(found->body);
  const env::Address address{instance.root()["Address"].text(), instance.root()["Port"].number<uint16_t>()};
  if (address != env::Address{registered_host(), plan_.listen->port}) return {};
  TRY(client_.call("PUT", ConsulUrl("agent/service/deregister/" + id_)));
  return {};
}

// An empty host stands for the address of the node.
std::string ProxyRegistration::registered_host() const { return plan_.listen->is_wildcard() ? "" : plan_.listen->host; }

// The check also removes the instance of a proxy that was killed.
Result<> ProxyRegistration::put() const {
  env::Address target = *plan_.listen;
  if (target.is_wildcard()) {
    const wire::JsonDocument self(client_.call("GET", ConsulUrl("agent/self")).value_or(ConsulAnswer()).body);
    target.host = self.root()["Member"]["Addr"].text("127.0.0.1");
  }
  wire::JsonWriter out;
  out.open('{').field("Kind", "connect-proxy").field("Name", name_).field("ID", id_).field("Port", target.port);
  out.field("Address", registered_host()).key("Proxy").open('{');
  out.field("DestinationServiceName", plan_.service).field("LocalServiceAddress", plan_.local.host);
  out.field("LocalServicePort", plan_.local.port).close('}').key("Check").open('{').field("TCP", target.text());
  out.field("Name", "Proxy Listening").field("Interval", fmt::format("{}s", kProxyCheckInterval / seconds(1)));
  out.field("DeregisterCriticalServiceAfter", "10m").close('}');
  TRY(client_.call("PUT", ConsulUrl("agent/service/register"), out.close('}').take()));
  log_.info("registered the instance {}", printable(id_));
  return {};
}

// The followers of the proxy already log a server that does not answer.
void ProxyRegistration::repair_later() {
  os::Loop& loop = thread_->loop();
  loop.call_at(loop.now() + kProxyCheckInterval, [this] {
    const Result<ConsulAnswer> found = client_.call("GET", ConsulUrl("agent/service/" + id_));
    const Result<> repaired = !found && found.error().code == Code::NotFound ? put() : Result<>();
    if (!repaired) log_.warn("cannot register the proxy: {}; trying again", printable(repaired.error().message));
    repair_later();
  });
}

}  // namespace witan::cli
