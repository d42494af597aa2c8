// A loop and a network on CLOCK_BOOTTIME, which advances while the machine is suspended. Local deadlines need this
// clock, because the cluster expires leases during a suspension.
#pragma once

#include <memory>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/os/boot_time.h"

namespace witan::library {

using os::boot_now;

// Wraps `loop` with CLOCK_BOOTTIME. A suspension still delays the timers that are already set. Objects must therefore
// also compare their deadlines with now().
class BootLoop final : public env::Loop {
 public:
  explicit BootLoop(env::Loop& loop) : loop_(loop) {}

  Instant now() const override { return boot_now(); }
  WallTime wall() const override { return loop_.wall(); }
  void post(Task task) override { loop_.post(std::move(task)); }
  env::TimerId call_at(Instant when, Task task) override {
    return loop_.call_at(when == Instant::never() ? when : loop_.now() + (when - now()), std::move(task));
  }
  void cancel(env::TimerId id) override { loop_.cancel(id); }

 private:
  env::Loop& loop_;
};

// Connects on the loop that a BootLoop wraps, because os::Network needs the os::Loop itself.
class BootNetwork final : public env::Network {
 public:
  BootNetwork(env::Network& network, env::Loop& loop) : network_(network), loop_(loop) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    return network_.listen(address, std::move(targets));
  }
  void connect(env::Loop&, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    network_.connect(loop_, address, timeout, std::move(done));
  }

 private:
  env::Network& network_;
  env::Loop& loop_;
};

}  // namespace witan::library
