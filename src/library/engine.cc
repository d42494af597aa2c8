#include "library/engine.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <mutex>
#include <system_error>

#include "base/rng.h"
#include "os/machine.h"

namespace witan::library {
namespace {

constexpr Duration kFlushTimeout = seconds(1);  // for the last requests of a client that ends

// Blocks all signals while threads are started. The threads inherit the mask, so that only the program's own threads
// receive signals.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_;
};

// Shuts down each engine on a separate thread, and joins these threads when the process exits.
class Closers {
 public:
  Closers() = default;
  ~Closers() { forget_threads_of_parent(); }
  Closers(const Closers&) = delete;
  Closers& operator=(const Closers&) = delete;

  void close(Engine* engine) {
    const SignalsBlocked blocked;
    const std::lock_guard lock(mutex_);
    forget_threads_of_parent();
    std::erase_if(closing_, [](const auto& one) { return one.wait_for(seconds(0)) == std::future_status::ready; });
    try {
      closing_.push_back(std::async(std::launch::async, [engine] { delete engine; }));
    } catch (const std::system_error&) {
      // The process can start no more threads. The engine continues until the process ends.
    }
  }

 private:
  // A join would block for ever in a forked child, because the threads do not exist there.
  void forget_threads_of_parent() {
    const pid_t now = ::getpid();
    if (std::exchange(process_, now) == now) return;
    [[maybe_unused]] auto* leaked = new std::vector<std::future<void>>(std::exchange(closing_, {}));
  }

  std::mutex mutex_;
  pid_t process_ = ::getpid();
  std::vector<std::future<void>> closing_;
};

Closers& closers() {
  static Closers instance;
  return instance;
}

}  // namespace

std::shared_ptr<Engine> Engine::start(const std::string& endpoints, const ClientOptions& options) {
  // The static object is constructed before any static client, so that the object outlives all clients.
  closers();
  const SignalsBlocked blocked;
  return std::shared_ptr<Engine>(new Engine(parse_client_config(endpoints, options), options.timeout),
                                 [](Engine* engine) {
                                   if (!engine->forked()) closers().close(engine);  // a forked child leaks the engine
                                 });
}

Engine::Engine(Result<ClientConfig> config, Duration timeout)
    : process_(::getpid()), timeout_(timeout), callbacks_("witan-callbacks"), loop_("witan-client"),
      boot_loop_(loop_.loop()) {
  if (config && config->certificates) {
    auto network = os::TlsNetwork::with_certificates(network_, *config->certificates);
    if (network) {
      tls_network_ = std::move(network).value();
    } else {
      config = std::move(network).error();
    }
  }
  if (!config) {
    wrong_arguments_ = std::move(config).error();
    return;
  }
  boot_network_.emplace(tls_network_ != nullptr ? static_cast<env::Network&>(*tls_network_) : network_, loop_.loop());
  loop_.loop().post([this, config = std::move(config).value()]() mutable {
    Rng rng(os::random_seed());
    channel_ = std::make_unique<client::Channel>(boot_loop_, *boot_network_, rng.fork("channel"));
    api_ = std::make_unique<client::Api>(boot_loop_, *channel_, std::move(config.endpoints), rng.fork("api"));
    if (config.user) api_->set_user(*std::move(config.user));
  });
}

Engine::~Engine() {
  if (!wrong_arguments_) flush();
  loop_.stop();
  api_.reset();
  channel_.reset();
  // Calls without a result are destroyed here, which posts their errors to the user. A callback that still runs may
  // post to the loop, so the loop object must exist until the thread for callbacks has ended.
  loop_.loop().close();
  callbacks_.stop();
}

std::optional<Error> Engine::refusal() const {
  if (forked()) {
    return Error{Code::Unavailable, "the process was forked after the client was made; a child needs its own client"};
  }
  return wrong_arguments_;
}

bool Engine::forked() const { return ::getpid() != process_; }

void Engine::post(Function<void(client::Api&)> task) {
  if (wrong_arguments_) return;
  loop_.loop().post([this, task = std::move(task)]() mutable { task(*api_); });
}

void Engine::flush() {
  // The response to a final read confirms all earlier requests, because a member reads a connection in order.
  wait<bool>([](client::Api& api, Done<bool> done) {
    if (!api.channel().connected()) return done(false);
    const client::RangeRequest last{.key = "witan", .count_only = true};  // any key will do
    api.range(last, kFlushTimeout, [done = std::move(done)](const auto&) mutable { done(true); });
  });
}

}  // namespace witan::library
