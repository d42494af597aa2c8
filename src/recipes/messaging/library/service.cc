#include "recipes/messaging/library/service.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <exception>
#include <stop_token>
#include <utility>

#include <fmt/format.h>

#include "foundation/env/address.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/name_service.h"

namespace witan {
namespace library {
namespace {

using messaging::Fate;

constexpr size_t kMaxPeerData = size_t{64} << 10;  // every messenger of the group keeps a copy

Result<> check_service_options(const MessengerOptions& options) {
  TRY(messaging::check_name("id of a member", options.id));
  TRY(messaging::check_size("data of a member", options.data.size(), kMaxPeerData));
  if (options.concurrency == 0) return fail(Code::Invalid, "the concurrency of a member must be at least 1");
  return {};
}

Result<env::Address> advertised_address(const std::string& advertise, env::Address local,
                                        const std::vector<env::Address>& cluster) {
  if (advertise.find('\n') != std::string::npos) return fail(Code::Invalid, "an address has no line feed");
  if (!advertise.empty()) {
    const bool has_port = advertise.find(':') != std::string::npos && !advertise.ends_with(']');
    return env::parse_address(has_port ? advertise : fmt::format("{}:{}", advertise, local.port));
  }
  if (!local.is_wildcard()) return local;
  const std::vector<std::string> hosts = os::interface_addresses();
  if (hosts.size() == 1) return env::Address{.host = hosts[0], .port = local.port};
  std::string routed = os::own_address_towards_any(cluster);
  const bool is_served = local.host == "::" || !routed.contains(':');  // 0.0.0.0 takes no IPv6
  if (!routed.empty() && is_served) return env::Address{.host = std::move(routed), .port = local.port};
  return fail(Code::Invalid, fmt::format("the member listens on all of {} addresses, and cannot tell which one others "
                                         "reach: name the address to advertise",
                                         hosts.size()));
}

// The default of MessengerOptions::listen: the address from which this machine reaches the cluster. The other programs
// reach the cluster too, so they are most likely in that network.
Result<env::Address> default_listen_address(const std::vector<env::Address>& cluster) {
  std::string routed = os::own_address_towards_any(cluster);
  if (!routed.empty()) return env::Address{.host = std::move(routed), .port = 0};
  const auto is_known = [](const env::Address& server) { return !os::addresses_of_host(server.host).empty(); };
  if (std::ranges::any_of(cluster, is_known)) return env::Address{.host = "127.0.0.1", .port = 0};
  return fail(Code::Unavailable,
              "the member cannot tell its own address, because the name of no server resolves: try "
              "again, or name the address to listen on");
}

}  // namespace

// ---- MethodTable --------------------------------------------------------------------------------

void MethodTable::set(const std::string& method, Entry entry) {
  const std::lock_guard lock(mutex_);
  const size_t index = indexes_.emplace(method, entries_.size()).first->second;
  entries_.resize(indexes_.size());
  entries_[index].swap(entry);
}

std::optional<size_t> MethodTable::find(std::string_view method) const {
  const std::lock_guard lock(mutex_);
  auto found = indexes_.find(method);
  if (found == indexes_.end()) found = indexes_.find("*");
  return found == indexes_.end() ? std::nullopt : std::optional(found->second);
}

MethodTable::Entry MethodTable::at(size_t index) const {
  const std::lock_guard lock(mutex_);
  return entries_[index];
}

void MethodTable::close() {
  std::vector<Entry> dropped;
  const std::lock_guard lock(mutex_);
  dropped = std::exchange(entries_, std::vector<Entry>(entries_.size()));
}

// ---- ResponderState -----------------------------------------------------------------------------

class ResponderState {
 public:
  ResponderState(std::shared_ptr<MessengerService> service, uint64_t call)
      : service_(std::move(service)), call_(call) {}
  ~ResponderState() {
    if (!answered_) respond(Error{Code::Unknown, "the handler dropped the call without an answer"});
  }
  ResponderState(const ResponderState&) = delete;
  ResponderState& operator=(const ResponderState&) = delete;

  static Responder handle(std::shared_ptr<ResponderState> state) { return Responder(std::move(state)); }

  void respond(Result<std::string> reply) {
    if (service_->engine_->forked() || answered_.exchange(true)) return;
    service_->loop_.post(service_->answer(call_, {Fate::Ran, std::move(reply)}));
  }

 private:
  const std::shared_ptr<MessengerService> service_;
  const uint64_t call_;
  std::atomic<bool> answered_ = false;
};

// ---- MessengerService ---------------------------------------------------------------------------

Result<std::shared_ptr<MessengerService>> MessengerService::start(std::shared_ptr<Engine> engine,
                                                                  std::shared_ptr<const MethodTable> methods,
                                                                  const std::string& group,
                                                                  const MessengerOptions& options,
                                                                  std::shared_ptr<os::TlsCredentials> credentials) {
  TRY(check_service_options(options));
  try {
    auto service = std::make_shared<MessengerService>(std::move(engine), std::move(methods), group, options);
    service->self_ = service;
    TRY(service->listen(options, std::move(credentials)));
    service->loop_.start(service);
    return service;
  } catch (const std::exception& error) {
    return fail(Code::Exhausted, fmt::format("the member has no file descriptors or threads ({}): raise the limits of "
                                             "the process",
                                             error.what()));
  }
}

MessengerService::MessengerService(std::shared_ptr<Engine> engine, std::shared_ptr<const MethodTable> methods,
                                   const std::string& group, const MessengerOptions& options)
    : engine_(std::move(engine)), methods_(std::move(methods)),
      loop_({.name = "witan-serve", .concurrency = options.concurrency}),
      server_(loop_.loop(), {.group = group, .id = options.id, .queue_bytes = options.queue_bytes},
              {.queue_of = [this](std::string_view method) { return methods_->find(method); },
               .on_call = [this](const messaging::Server::Incoming& call) { return on_call(call); }}) {}

Result<> MessengerService::listen(const MessengerOptions& options, std::shared_ptr<os::TlsCredentials> credentials) {
  std::vector<env::AcceptTarget> targets;
  targets.push_back(
      {&loop_.loop(), [this](std::unique_ptr<env::Connection> connection) { server_.accept(std::move(connection)); }});
  const env::Address address =
      TRY(options.listen.empty() ? default_listen_address(engine_->endpoints()) : env::parse_address(options.listen));
  if (credentials == nullptr && engine_->is_secured() && !options.insecure) {
    published_credentials_ = TRY(make_member_credentials());
    credentials = TRY(load_member_credentials(published_credentials_));
  }
  const std::unique_ptr<env::Network> tls = group_network(loop_, std::move(credentials));
  listener_ = TRY((tls == nullptr ? loop_ : *tls).listen(address, std::move(targets)));
  address_ = TRY(advertised_address(options.advertise, listener_->local(), engine_->endpoints())).text();
  return {};
}

void MessengerService::open() {
  loop_.post([this] { server_.open(); });
}

void MessengerService::stop(Task done) {
  if (listener_ == nullptr) return;
  listener_.reset();
  loop_.post([this, done = std::move(done)]() mutable {
    server_.drain([this, done = std::move(done)]() mutable {
      loop_.end();
      done();
    });
  });
}

Task MessengerService::on_call(const messaging::Server::Incoming& call) {
  std::stop_source stop;
  Request request{.method = std::string(call.request.method),
                  .body = std::string(call.request.body),
                  .from = std::string(call.request.sender),
                  .deadline = std::chrono::steady_clock::time_point(Duration(call.deadline.ns)),
                  .stop_token = stop.get_token()};
  loop_.submit(call.queue,
               [this, id = call.id, method = call.queue, request = std::move(request)] { run(id, method, request); });
  // The stop is requested on the thread of LeaseStops, because stop callbacks run user code.
  return [this, stop = std::move(stop)] { engine_->stops().add(0, stop); };
}

// Runs on a worker.
void MessengerService::run(uint64_t id, size_t method, const Request& request) {
  const MethodTable::Entry entry = methods_->at(method);
  messaging::Outcome outcome{.fate = Fate::NotRun, .result = {}};
  if (entry == nullptr) {
    outcome.result = Error{Code::Unavailable, "it leaves the group"};
  } else if (request.stop_token.stop_requested() ||
             Duration(loop_.loop().now().ns) >= request.deadline.time_since_epoch()) {
    outcome.result = Error{Code::Timeout, "the deadline passed in its queue"};
  } else if (const auto* handler = std::get_if<Handler>(entry.get())) {
    outcome.fate = Fate::Ran;
    if (Result<> ran = run_handler(request, [&] { outcome.result = (*handler)(request); }); !ran)
      outcome.result = ran.error();
  } else {
    const auto responder = std::make_shared<ResponderState>(self_.lock(), id);
    const Result<> ran =
        run_handler(request, [&] { std::get<DeferredHandler> (*entry)(request, ResponderState::handle(responder)); });
    if (!ran) responder->respond(ran.error());
    return;
  }
  loop_.loop().post(answer(id, std::move(outcome)));
}

// At most one exception a second is reported, because callers decide how often a handler runs.
Result<> MessengerService::run_handler(const Request& request, Function<void()> action) {
  const auto thrown = exception_of(std::move(action));
  if (!thrown) return {};
  const Instant now = loop_.loop().now();
  Instant due = next_report_;
  if (now >= due && next_report_.compare_exchange_strong(due, now + seconds(1))) {
    engine_->report({Code::Unknown, fmt::format("the handler of {} threw an exception: {}", request.method, *thrown),
                     Error::Kind::Handler});
  }
  return fail(Code::Unknown, "the handler threw an exception: " + *thrown);
}

Task MessengerService::answer(uint64_t id, messaging::Outcome outcome) {
  return [this, id, outcome = std::move(outcome)] { server_.answer(id, outcome); };
}

}  // namespace library

void Responder::operator()(Result<std::string> reply) const { state_->respond(std::move(reply)); }

}  // namespace witan
