#include "program/server/port_guard.h"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"
#include "foundation/os/interfaces.h"

namespace witan::server {
namespace {

constexpr std::string_view kWithoutAccessControl =
    "access control is off, so only programs on this machine are served: run `witan auth enable` on the machine of a "
    "member, or start with --insecure-clients if the network is trusted";

// A connection to an address of this machine has that address as its source. The kernel drops packets with such a
// source that arrive from the network.
bool comes_from_this_machine(const env::PeerInfo& peer) {
  Result<env::Address> remote = env::parse_address(peer.remote);
  if (!remote) return false;
  if (remote->is_loopback()) return true;
  constexpr std::string_view kMapped = "::ffff:";  // a listener for both protocols shows IPv4 in this form
  if (remote->host.starts_with(kMapped)) remote->host.erase(0, kMapped.size());
  return std::ranges::count(os::network_interfaces(), remote->host, &os::InterfaceAddress::address) > 0;
}

class GuardedFrontEnd final : public api::FrontEnd {
 public:
  GuardedFrontEnd(PortGuard guard, node::Client& client, std::unique_ptr<api::FrontEnd> inner)
      : guard_(std::move(guard)), client_(client), inner_(std::move(inner)) {}

  void accept(std::unique_ptr<env::Connection> connection) override {
    const bool is_admitted = guard_.admits(connection->peer(), client_.judge().enabled());
    if (is_admitted) inner_->accept(std::move(connection));
  }
  void stop(Task done) override { inner_->stop(std::move(done)); }
  void measure(env::MetricPage& page) override { inner_->measure(page); }

 private:
  PortGuard guard_;
  node::Client& client_;
  const std::unique_ptr<api::FrontEnd> inner_;
};

class AccessObserver final : public api::FrontEnd, private node::ChangeListener {
 public:
  AccessObserver(env::Loop& loop, node::Client& client, const std::atomic<bool>& is_serving, const Logger& log,
                 Task on_disabled)
      : loop_(loop), client_(client), is_serving_(is_serving), on_disabled_(std::move(on_disabled)),
        rejects_(log, "remote_clients_rejected", LogLevel::Error), retry_(loop) {
    client_.listen(*this);
    client_.wake_for({});
  }

  void accept(std::unique_ptr<env::Connection> /*connection*/) override {}
  void stop(Task done) override {
    on_stop();
    loop_.post(std::move(done));
  }
  void measure(env::MetricPage& /*page*/) override {}

 private:
  void on_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override {}
  void on_view(const node::View& /*view*/) override { review(); }
  void on_access() override { review(); }
  void on_stop() override {
    is_stopped_ = true;
    retry_.cancel();
  }

  // A member that replays its log passes through former states, so the leader confirms that access control is off.
  void review() {
    static constexpr Duration kPoll = milliseconds(100);
    if (is_stopped_) return;
    if (client_.judge().enabled()) rejects_.end();
    if (!is_serving_) return retry_.start(kPoll, [this] { review(); });
    was_enabled_ |= client_.judge().enabled();
    if (client_.judge().enabled() || client_.view().leader == kNoMember) return;
    client_.sync(guard_.wrap([this](const node::Answer<store::Revision>& synced) {
      if (is_stopped_ || client_.judge().enabled()) return;
      if (!synced) return retry_.start(kPoll, [this] { review(); });
      rejects_.raise("{}", kWithoutAccessControl);
      const bool has_changed = std::exchange(was_enabled_, false);
      if (has_changed) on_disabled_();
    }));
  }

  env::Loop& loop_;
  node::Client& client_;
  const std::atomic<bool>& is_serving_;
  Task on_disabled_;
  LastingWarning rejects_;
  env::Timer retry_;
  bool was_enabled_ = false;  // while the member has served
  bool is_stopped_ = false;
  Guard guard_;
};

std::string title_of_guarded_port(config::ClientPort port) {
  if (port == config::ClientPort::Etcd) return "the etcd port";
  return port == config::ClientPort::Consul ? "the consul port" : "the zookeeper port";
}

}  // namespace

PortGuard::PortGuard(const config::Config& config, config::ClientPort port, env::Loop& loop, const Logger& log)
    : is_guarded_(config.guarded_ports.contains(port)), loop_(loop), refusals_(log, title_of_guarded_port(port)) {}

bool PortGuard::admits(const env::PeerInfo& peer, bool has_access_control) {
  if (!is_guarded_ || has_access_control || comes_from_this_machine(peer)) return true;
  refusals_.add(loop_.now(), RefusalLog::host_of(peer.remote), kWithoutAccessControl);
  return false;
}

api::FrontEndFactory with_port_guard(const config::Config& config, config::ClientPort port, const Logger& log,
                                     api::FrontEndFactory make) {
  return [&config, port, log, make = std::move(make)](env::Loop& loop, node::Client& client) mutable {
    return std::make_unique<GuardedFrontEnd>(PortGuard(config, port, loop, log), client, make(loop, client));
  };
}

std::unique_ptr<api::FrontEnd> make_access_observer(env::Loop& loop, node::Client& client,
                                                    const std::atomic<bool>& is_serving, const Logger& log,
                                                    Task on_disabled) {
  return std::make_unique<AccessObserver>(loop, client, is_serving, log, std::move(on_disabled));
}

}  // namespace witan::server
