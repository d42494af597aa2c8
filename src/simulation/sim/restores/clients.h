// The clients of a world with restores. Except for those of the library, they know nothing about restores: like the
// clients of etcd, ZooKeeper and Consul, they connect again and continue with the leases and revisions that they have.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "simulation/sim/channel.h"

namespace witan::sim::restores {

enum class Dialect : uint8_t { Etcd, ZooKeeper, Consul, Library };
inline constexpr std::array kDialects = {Dialect::Etcd, Dialect::ZooKeeper, Dialect::Consul, Dialect::Library};

inline constexpr Duration kTtl = seconds(5);  // of all leases and sessions
inline constexpr Duration kCallTimeout = seconds(1);
// The key of the followers. All three APIs show it.
inline constexpr const char* kModeKey = "/consul/mode";

// A client's machine and process.
struct Host {
  Host(Context world, MachineId machine, const Rng& random)
      : context(world), rng(random), channel(world, machine, rng.fork("channel")) {}

  std::vector<env::Address> members(uint16_t port) const {
    std::vector<env::Address> out;
    for (MachineId member = 1; member <= context.plan.members; ++member)
      out.push_back({Network::host_of(member), port});
    return out;
  }
  env::Address any_member(uint16_t port) { return members(port)[rng.below(context.plan.members)]; }
  Instant now() const { return context.scheduler.now(); }

  Context context;
  Rng rng;
  Channel channel;
};

// Takes the lock of its dialect, keeps the lock for a while, and releases it, again and again.
class Locker {
 public:
  virtual ~Locker() = default;
  // The fencing token if the client may count on the lock now, otherwise 0.
  virtual int64_t token() const = 0;
  // True if a member serves the client's session on an open connection. Only ZooKeeper's protocol says so.
  virtual bool is_attached() const { return false; }
};

// Keeps the value of kModeKey up to date by a watch or a blocking query.
class Follower {
 public:
  virtual ~Follower() = default;
  const std::string& value() const { return value_; }

 protected:
  void set_value(std::string_view value) { value_ = value; }

 private:
  std::string value_;
};

// `host` must outlive the result.
std::unique_ptr<Locker> make_locker(Dialect dialect, Host& host);
std::unique_ptr<Follower> make_follower(Dialect dialect, Host& host);

}  // namespace witan::sim::restores
