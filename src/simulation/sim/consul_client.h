// ConsulClient: a client of Consul's HTTP API that records its requests and their answers for verify::check_consul().
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/env/timer.h"
#include "simulation/sim/channel.h"
#include "simulation/verify/consul.h"

namespace witan::sim {

struct ConsulAnswer {
  int64_t status = 0;  // 0: no answer came
  int64_t index = 0;
  std::string body;
  std::string head;  // the status line and the headers
};

struct ConsulRead {
  enum class Kind : uint8_t { Key, Prefix, Health } kind = Kind::Key;
  std::string name;  // of the key, prefix or service
  bool stale = false;
  int64_t index = 0;
  Duration wait = seconds(5);
};

// Sends one request at a time, and never repeats a request.
class ConsulClient final : private env::ConnectionHandler {
 public:
  // `done` runs on the loop of `process` after each request. The process and the history must outlive the client.
  ConsulClient(Context context, ClientProcess& process, verify::ConsulHistory& history, Task done);

  // Sets the member for the next requests. Requires !busy().
  void use(const Member& member) { use(member.consul_address()); }
  void use(const env::Address& address);
  // Closes the connection. A request in progress ends without an answer.
  void disconnect();
  bool busy() const { return record_ != nullptr; }
  // The answer to the last request.
  const ConsulAnswer& answer() const { return answer_; }

  // Sends any request with a token, and records nothing. `line`: method and target. `ended` runs before `done`.
  // The client gives up three seconds after `wait`.
  void request(const std::string& token, std::string_view line, std::string_view body, Task ended, Duration wait = {});

  void read(const ConsulRead& wanted);
  // Writes a unique value. Acquire and Release require has_session().
  void write(const std::string& key, verify::ConsulWrite::Kind kind = verify::ConsulWrite::Kind::Put);
  void erase(const std::string& key);
  // Registers an instance with one check, on a node of its own.
  void register_instance(const std::string& service, uint64_t instance, bool passing);
  void deregister_instance(const std::string& service, uint64_t instance);

  // A former session of the client is left to expire.
  void create_session(Duration ttl, Duration lock_delay, bool deletes = false);
  bool has_session() const { return !session_.empty(); }
  void renew_session();
  void destroy_session();

 private:
  Instant now() const { return scheduler_.now(); }
  std::string session_key() const { return "/witan/sessions/" + session_; }
  // `line`: method and target. `record` runs when the request has ended.
  void send(std::string_view line, std::string_view body, Task record, Duration wait = {});
  void transmit();
  void finish(ConsulAnswer received);
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view) override { disconnect(); }

  Scheduler& scheduler_;
  Loop& loop_;
  verify::ConsulHistory& history_;
  Task done_;
  std::unique_ptr<env::Network> network_;
  env::Address address_;
  std::unique_ptr<env::Connection> connection_;
  uint64_t generation_ = 0;  // of the connection
  env::Timer timeout_;
  std::string token_;  // of the request in progress; empty: none
  std::string request_;
  std::string input_;
  Task record_;
  ConsulAnswer answer_;
  std::string session_;
};

}  // namespace witan::sim
