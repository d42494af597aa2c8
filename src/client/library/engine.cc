#include "client/library/engine.h"

#include <fcntl.h>
#include <unistd.h>

#include <exception>

#include <fmt/format.h>

#include "client/library/engines.h"
#include "client/library/signals_blocked.h"
#include "client/library/user_code.h"
#include "foundation/os/address_order.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/machine.h"
#include "witan/wait.h"

namespace witan::library {
namespace {

constexpr Duration kFlushTimeout = seconds(1);  // for the last requests of a client that ends

// Occupies the standard descriptors that are closed, so that the program's output cannot reach a socket of the client.
// The modes are reversed, so that reads and writes still fail.
void reserve_standard_descriptors() {
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(descriptor, F_GETFD) >= 0) continue;
    ::open("/dev/null", (descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC);
  }
}

}  // namespace

std::shared_ptr<Engine> Engine::start(const std::string& endpoints, const ClientOptions& options) {
  os::ForkDelay::enable();
  reserve_standard_descriptors();
  const SignalsBlocked blocked;
  return share(std::make_unique<Engine>(parse_client_config(endpoints, options), Wait(options.timeout).limit()));
}

Engine::Engine(Result<ClientConfig> config, Duration timeout) : process_(::getpid()), timeout_(timeout) {
  if (Result<> started = start_threads(); !started) config = std::move(started).error();
  if (!config) {
    start_error_ = std::move(config).error();
    return;
  }
  endpoints_ = config->endpoints;
  logs_in_ = config->user.has_value();
  Result<os::TlsClient> tls = os::TlsClient::load_for_grpc(config->certificates);
  if (!tls) {
    start_error_ = std::move(tls).error();
    return;
  }
  network_.emplace(plain_, *std::move(tls));
  boot_loop_.emplace(loop_->loop());
  boot_network_.emplace(*network_, loop_->loop());
  loop_->loop().post([this, config = std::move(config).value()]() mutable {
    Rng rng(os::random_seed());
    channel_ = std::make_unique<client::Channel>(*boot_loop_, *boot_network_, rng.fork("channel"));
    channel_->share_failures(os::failed_addresses());
    api_ = std::make_unique<client::Api>(*boot_loop_, *channel_, std::move(config.endpoints), rng.fork("api"));
    // Standard error may block, so the thread of the callbacks writes.
    api_->troubles().set_default_listener(
        [this](const Error& error) { call_back([text = error.message] { print_line(text); }); });
    if (config.user) api_->set_user(*std::move(config.user));
  });
}

Result<> Engine::start_threads() {
  const os::ForkDelay delay;  // for the static variables of Asio
  try {
    callbacks_ = std::make_shared<os::LoopThread>("witan-callbacks");
    stops_.start();
    loop_.emplace("witan-client");
    os::delay_forks_during_turns(loop_->loop());
    return {};
  } catch (const std::exception& error) {
    return fail(Code::Exhausted, fmt::format("the client has no file descriptors or threads ({}): raise the limits of "
                                             "the process, and create a new Client",
                                             error.what()));
  }
}

Engine::~Engine() {
  if (loop_) loop_->stop();
  api_.reset();
  channel_.reset();
  // Calls without a result are destroyed here, which posts their errors to the user. A callback that still runs may
  // post to the loop, so the loop object must exist until the thread for callbacks has ended.
  if (loop_) loop_->loop().close();
  if (callbacks_ == nullptr) return;
  callbacks_->stop();
  callbacks_->loop().close();
}

std::optional<Error> Engine::refusal() const {
  if (forked()) {
    return Error{Code::Unavailable,
                 "the process was forked after this object was made; the child needs its own client or session"};
  }
  if (exiting_) return Error{Code::Unavailable, "the process exits, and the client has closed its connection"};
  return start_error_;
}

bool Engine::forked() const { return ::getpid() != process_; }

void Engine::post(Function<void(client::Api&)> task) {
  if (start_error_) return;
  loop_->loop().post([this, task = std::move(task)]() mutable { task(*api_); });
}

std::vector<std::thread::id> Engine::threads_with_user_code() const {
  if (callbacks_ == nullptr) return {};
  return {callbacks_->id(), stops_.thread()};
}

void Engine::flush() {
  std::ignore = wait<void>([](client::Api& api, Done<void> done) {
    api.flush(kFlushTimeout, [done = std::move(done)]() mutable { done({}); });
  });
}

bool Engine::begin_exit(Task done) {
  if (start_error_) return false;
  exiting_ = true;
  post([done = std::move(done)](client::Api& api) mutable {
    api.close_sessions();
    api.flush(kFlushTimeout, [&api, done = std::move(done)]() mutable {
      // The channel cannot be shut down inside its own callback.
      api.loop().post([&api, done = std::move(done)]() mutable {
        api.channel().shut_down();
        done();
      });
    });
  });
  return true;
}

}  // namespace witan::library
