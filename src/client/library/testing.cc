#include "witan/testing.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/library/test_credentials.h"
#include "client/library/witan_program.h"
#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/env/address.h"
#include "foundation/env/network.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "witan/client.h"

namespace witan::library {
namespace {

// Binds `socket` to a free port, and returns the address. While the socket is open, the kernel does not choose the
// port for another socket. A listener can still bind it, because both sockets have SO_REUSEADDR.
env::Address reserve_port(const os::Descriptor& socket) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  const int on = 1;
  CHECK(::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0);
  CHECK(::bind(socket.get(), generic, size) == 0 && ::getsockname(socket.get(), generic, &size) == 0);
  return {.host = "127.0.0.1", .port = ntohs(address.sin_port)};
}

os::Descriptor tcp_socket() { return os::Descriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)); }

// A client connection and the matching connection to the server.
class Relay {
 public:
  Relay(std::unique_ptr<env::Connection> client, Function<void()> ended)
      : client_(*this, std::move(client)), ended_(std::move(ended)) {}
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  bool connected() const { return server_.connection != nullptr; }
  void connect(std::unique_ptr<env::Connection> server) {
    server_.connection = std::move(server);
    client_.connection->start(client_);
    server_.connection->start(server_);
  }
  // A held relay reads nothing, and therefore does not detect a closed connection.
  void hold(bool held) {
    held_ = held;
    if (!connected()) return;
    client_.connection->pause_reading(held);
    server_.connection->pause_reading(held);
  }

 private:
  static constexpr size_t kMostUnsent = size_t{1} << 20;

  struct End final : env::ConnectionHandler {
    explicit End(Relay& the_relay, std::unique_ptr<env::Connection> the_connection = nullptr)
        : relay(the_relay), connection(std::move(the_connection)) {}

    End& other() { return this == &relay.client_ ? relay.server_ : relay.client_; }
    void on_bytes(std::string_view bytes) override {
      Chain copy;
      copy.append(bytes);
      other().connection->write(std::move(copy));
      if (other().connection->unsent() > kMostUnsent) connection->pause_reading(true);
    }
    void on_drained() override {
      if (!relay.held_) other().connection->pause_reading(false);
    }
    void on_closed(std::string_view) override {
      closed = true;
      if (other().closed) return relay.ended_();
      other().connection->close_after_flush();
    }

    Relay& relay;
    std::unique_ptr<env::Connection> connection;
    bool closed = false;
  };

  End client_;
  End server_{*this};
  Function<void()> ended_;
  bool held_ = false;
};

// Forwards client connections to the server, and can simulate a partition. Runs on a loop.
class Proxy {
 public:
  Proxy(os::Loop& loop, os::Network& network, env::Address server)
      : loop_(loop), network_(network), server_(std::move(server)) {}

  const env::Address& address() const { return address_; }
  // Connections are refused while the server is down, except during a partition.
  void set_running(bool running) {
    running_ = running;
    update();
  }
  void cut_off(bool cut_off) {
    cut_off_ = cut_off;
    update();
    for (auto& [id, relay] : relays_) relay->hold(cut_off);
    if (cut_off) return;
    for (const auto& [id, relay] : relays_) {
      if (!relay->connected()) connect(id);
    }
  }

 private:
  void listen() {
    std::vector<env::AcceptTarget> targets(1);
    targets[0].loop = &loop_;
    targets[0].on_accept = guard_.wrap([this](std::unique_ptr<env::Connection> client) { accept(std::move(client)); });
    listener_ = network_.listen(address_, std::move(targets)).value();
  }
  void update() {
    const bool listens = running_ || cut_off_;
    if (!listens) listener_.reset();
    if (listens && listener_ == nullptr) listen();
  }
  void accept(std::unique_ptr<env::Connection> client) {
    const uint64_t id = ++last_id_;
    relays_.emplace(id, std::make_unique<Relay>(std::move(client), [this, id] { remove(id); }));
    if (!cut_off_) connect(id);
  }
  void connect(uint64_t id) {
    network_.connect(loop_, server_, seconds(5), guard_.wrap([this, id](Result<std::unique_ptr<env::Connection>> made) {
      const auto relay = relays_.find(id);
      if (relay == relays_.end() || relay->second->connected()) return;
      if (!made) return remove(id);
      relay->second->connect(std::move(made).value());
      if (cut_off_) relay->second->hold(true);
    }));
  }
  // Destroys the relay in a later turn, because its own callback calls this function.
  void remove(uint64_t id) {
    loop_.post(guard_.wrap([this, id] { relays_.erase(id); }));
  }

  os::Loop& loop_;
  os::Network& network_;
  const env::Address server_;
  const os::Descriptor port_ = tcp_socket();
  const env::Address address_ = reserve_port(port_);
  std::unique_ptr<env::Listener> listener_;  // null while connections are refused
  std::map<uint64_t, std::unique_ptr<Relay>> relays_;
  uint64_t last_id_ = 0;
  bool running_ = false;
  bool cut_off_ = false;
  Guard guard_;
};

}  // namespace

// The process of a testing::Server, behind a Proxy.
class ServerProcess {
 public:
  ServerProcess() {
    std::string pattern = std::filesystem::temp_directory_path() / "witan-server-XXXXXX";
    CHECK(::mkdtemp(pattern.data()) != nullptr, "no temporary directory can be created in {}", pattern);
    directory_ = pattern;
    call([this] { proxy_ = std::make_unique<Proxy>(loop_.loop(), network_, server_); });
    endpoint_ = proxy_->address().text();
  }
  ~ServerProcess() {
    kill();
    call([this] { proxy_.reset(); });
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }
  ServerProcess(const ServerProcess&) = delete;
  ServerProcess& operator=(const ServerProcess&) = delete;

  const std::string& endpoint() const { return endpoint_; }

  // Must be called before the first start(). Throws std::runtime_error, as credentials() does without this call.
  void secure() {
    endpoint_ = "https://" + endpoint_;
    credentials_.emplace(directory_, TestCredentials::Addresses{endpoint_, peer_.text(), "https://" + consul_.text()});
  }
  const TestCredentials& credentials() const {
    if (!credentials_) throw std::runtime_error("the test server has no users: construct it with {.secured = true}");
    return *credentials_;
  }

  // Starts the process, and waits until it answers requests. Throws std::runtime_error.
  void start() {
    const std::lock_guard lock(mutex_);
    if (process_ != 0) end();
    // A thread of this object starts the server, because the kernel kills the server when its parent thread exits.
    call([this] { spawn(); });
    ClientOptions options = credentials_ ? credentials_->admin_options() : ClientOptions();
    options.timeout = std::chrono::seconds(1);
    const Client client((credentials_ ? "https://" : "") + server_.text(), options);
    for (int patience = 60; patience > 0; --patience) {
      const Result<Entry> answer = client.get("/");
      if (answer || answer.error().code == Code::NotFound) {
        return call([this] { proxy_->set_running(true); });
      }
      if (::waitpid(process_, nullptr, WNOHANG) == 0) continue;
      process_ = 0;
      throw std::runtime_error(fmt::format("{} serve has ended: {}", witan_program(), end_of_log()));
    }
    end();
    throw std::runtime_error(fmt::format("{} serve does not answer: {}", witan_program(), end_of_log()));
  }
  void kill() {
    const std::lock_guard lock(mutex_);
    if (process_ != 0) end();
  }
  // The threads of the process still run for a moment after SIGSTOP was sent, and could answer a request. The wait is
  // limited, because a debugger or a waitpid() of the program may take the notice of the stop.
  void pause() {
    const std::lock_guard lock(mutex_);
    if (process_ == 0) return;
    ::kill(process_, SIGSTOP);
    for (int patience = 10'000; patience > 0; --patience) {
      siginfo_t notice{};
      const int failed = ::waitid(P_PID, static_cast<id_t>(process_), &notice, WSTOPPED | WEXITED | WNOHANG | WNOWAIT);
      if (failed != 0 || notice.si_pid != 0) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  void resume() {
    const std::lock_guard lock(mutex_);
    if (process_ != 0) ::kill(process_, SIGCONT);
  }
  void cut_off(bool cut_off) {
    call([this, cut_off] { proxy_->cut_off(cut_off); });
  }

 private:
  // Runs `task` on the loop, and waits for its end.
  void call(Function<void()> task) {
    std::promise<void> done;
    loop_.loop().post([&] {
      task();
      done.set_value();
    });
    done.get_future().wait();
  }

  void spawn() {
    std::vector<std::string> words = {"serve",
                                      "--name=n1",
                                      "--data-dir=" + directory_ + "/data",
                                      "--etcd-listen=" + server_.text(),
                                      "--etcd-advertise=" + proxy_->address().text(),
                                      "--peer-listen=" + peer_.text(),
                                      "--peer-advertise=" + peer_.text(),
                                      "--dns-listen=off",
                                      "--zookeeper-listen=off"};
    if (credentials_) {
      // A founder waits for three election timeouts.
      words.insert(words.end(), {"--cluster=" + credentials_->cluster_file(), "--consul-listen=" + consul_.text(),
                                 "--metrics-listen=off", "--heartbeat-ms=10", "--election-ms=100"});
    } else {
      // Health checks run only with Consul's API.
      words.insert(words.end(), {"--initial-cluster=n1=" + peer_.text(), "--consul-listen=127.0.0.1:0"});
    }
    process_ = start_witan(std::move(words), directory_ + "/log.txt");
  }

  // Requires mutex_.
  void end() {
    report_own_end();
    ::kill(process_, SIGKILL);
    ::waitpid(std::exchange(process_, 0), nullptr, 0);
    call([this] { proxy_->set_running(false); });
  }

  // The log is removed with the directory, so a test would show a crash of the server only as a timeout.
  void report_own_end() const {
    siginfo_t notice{};
    const int failed = ::waitid(P_PID, static_cast<id_t>(process_), &notice, WEXITED | WNOHANG | WNOWAIT);
    if (failed != 0 || notice.si_pid == 0) return;
    fmt::print(stderr, "witan: the test server ended by itself, with {} {}. The end of its log:\n{}\n",
               notice.si_code == CLD_EXITED ? "status" : "signal", notice.si_status, end_of_log());
  }

  std::string end_of_log() const { return end_of_file(directory_ + "/log.txt"); }

  std::string directory_;
  const os::Descriptor server_port_ = tcp_socket();
  const os::Descriptor peer_port_ = tcp_socket();
  const env::Address server_ = reserve_port(server_port_);
  const env::Address peer_ = reserve_port(peer_port_);
  const os::Descriptor consul_port_ = tcp_socket();
  const env::Address consul_ = reserve_port(consul_port_);
  std::optional<TestCredentials> credentials_;
  std::string endpoint_;  // of the proxy
  std::mutex mutex_;      // for process_
  pid_t process_ = 0;
  os::Network network_{{.closes_in_children = true}};
  std::unique_ptr<Proxy> proxy_;  // used on the loop
  os::LoopThread loop_{"witan-server"};
};

}  // namespace witan::library

namespace witan::testing {

Server::Server() : process_(std::make_unique<library::ServerProcess>()) { process_->start(); }
Server::Server(const ServerOptions& options) : process_(std::make_unique<library::ServerProcess>()) {
  if (options.secured) process_->secure();
  process_->start();
}
Server::~Server() = default;

std::string Server::admin_context() const { return process_->credentials().admin_context(); }
std::string Server::grant(const std::string& name, const std::vector<std::string>& flags) const {
  return process_->credentials().grant(name, flags);
}

std::string Server::endpoint() const { return process_->endpoint(); }
void Server::kill() { process_->kill(); }
void Server::restart() { process_->start(); }
void Server::pause() { process_->pause(); }
void Server::resume() { process_->resume(); }
void Server::cut_off() { process_->cut_off(true); }
void Server::reconnect() { process_->cut_off(false); }

}  // namespace witan::testing
