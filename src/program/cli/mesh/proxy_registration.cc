#include "program/cli/mesh/proxy_registration.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/http/consul_error.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/name_service.h"
#include "foundation/wire/json.h"

namespace witan::cli {
namespace {

constexpr Duration kProxyCheckInterval = seconds(2);  // of the TCP check, and of the search for the instance
constexpr Duration kDeregisterTimeout = seconds(3);   // for each of two requests, within Docker's 10 s for a stop

// Converts an error of Consul's API to the error of the library for the same cause, which a Resumption classifies.
Error as_library_error(const Error& error) {
  const unsigned status = http::consul_status(error);
  if (http::consul_error_kind(error) == http::ConsulErrorKind::QuotaExceeded) return {Code::Exhausted, error.message};
  if (status == 403) return {Code::Refused, "etcdserver: permission denied"};
  return status >= 500 || status == 429 ? Error{Code::Unavailable, error.message} : error;
}

env::Address address_of_instance(const ConsulAnswer& found) {
  const wire::JsonDocument instance(found.body);
  return {instance.root()["Address"].text(), instance.root()["Port"].number<uint16_t>()};
}

}  // namespace

ProxyRegistration::ProxyRegistration(ConsulClient client, proxy::Plan plan, std::string_view id_suffix, Logger log)
    : client_(std::move(client)), plan_(std::move(plan)), name_(plan_.service + "-proxy"),
      id_(id_suffix.empty() ? name_ : fmt::format("{}-{}", name_, id_suffix)), log_(std::move(log)) {
  client_.stop = stop_.get_token();
}

void ProxyRegistration::start(Function<void(Error)> on_failure) {
  on_failure_ = std::move(on_failure);
  thread_.emplace("registration").loop().post([this] { maintain(); });
}

Result<> ProxyRegistration::finish() {
  if (!thread_) return {};
  stop_.request_stop();
  thread_->stop();
  client_.stop = {};
  client_.timeout = kDeregisterTimeout;
  const Result<ConsulAnswer> found = client_.call("GET", ConsulUrl("agent/service/" + id_));
  if (!found) return found.error().code == Code::NotFound ? Result<>() : found.error();
  if (address_of_instance(*found) != env::Address{registered_host(), plan_.listen->port}) return {};
  TRY(client_.call("PUT", ConsulUrl("agent/service/deregister/" + id_)));
  return {};
}

// An empty host stands for the address of the node.
std::string ProxyRegistration::registered_host() const { return plan_.listen->is_wildcard() ? "" : plan_.listen->host; }

std::string ProxyRegistration::host_for_check() const {
  if (!plan_.listen->is_wildcard()) return plan_.listen->host;
  const wire::JsonDocument self(client_.call("GET", ConsulUrl("agent/self")).value_or(ConsulAnswer()).body);
  return self.root()["Member"]["Addr"].text("127.0.0.1");
}

// The check also removes the instance of a proxy that was killed.
Result<> ProxyRegistration::put() {
  const env::Address target{host_for_check(), plan_.listen->port};
  wire::JsonWriter out;
  out.open('{').field("Kind", "connect-proxy").field("Name", name_).field("ID", id_).field("Port", target.port);
  out.field("Address", registered_host()).key("Proxy").open('{');
  out.field("DestinationServiceName", plan_.service).field("LocalServiceAddress", plan_.local.host);
  out.field("LocalServicePort", plan_.local.port).close('}').key("Check").open('{').field("TCP", target.text());
  out.field("Name", "Proxy Listening").field("Interval", fmt::format("{}s", kProxyCheckInterval / seconds(1)));
  out.field("DeregisterCriticalServiceAfter", "10m").close('}');
  TRY(client_.call("PUT", ConsulUrl("agent/service/register"), out.close('}').take()));
  life_ = client::Life::Running;
  checked_host_ = target.host;
  log_.info("registered the instance {}", printable(id_));
  return {};
}

// The followers of the proxy already log a server that does not answer.
bool ProxyRegistration::needs_repair() const {
  const Result<ConsulAnswer> found = client_.call("GET", ConsulUrl("agent/service/" + id_));
  if (!found) return found.error().code == Code::NotFound;
  const env::Address own{registered_host(), plan_.listen->port};
  const env::Address listed = address_of_instance(*found);
  if (listed != own) {
    // A successor was killed, or a restore has brought back the instance of a predecessor.
    const auto listens = [this](const env::Address& proxy) {
      return os::takes_connections({proxy.host.empty() ? checked_host_ : proxy.host, proxy.port}, seconds(1));
    };
    return !listens(listed) && listens(own);
  }
  // The instance follows the address of its node, but the target of the check does not.
  const bool has_host = std::ranges::count(os::network_interfaces(), checked_host_, &os::InterfaceAddress::address) > 0;
  return !has_host && host_for_check() != checked_host_;
}

// A registered proxy never ends because of its registration, so that its connections stay.
void ProxyRegistration::maintain() {
  const bool is_starting = life_ == client::Life::Starting;
  const Result<> registered = is_starting || needs_repair() ? put() : Result<>();
  if (stop_.stop_requested()) return;
  if (!registered && is_starting && !resumption_.waits(as_library_error(registered.error()), life_))
    return on_failure_({registered.error().code, "Error registering the proxy: " + registered.error().message});
  const std::string problem = registered ? "" : printable(registered.error().message);
  if (!registered && problem != problem_) log_.warn("cannot register the proxy: {}; trying again", problem);
  problem_ = problem;
  os::Loop& loop = thread_->loop();
  loop.call_at(loop.now() + kProxyCheckInterval, [this] { maintain(); });
}

}  // namespace witan::cli
