// ChosenServer: the server that the copies of one ConsulClient use, on any thread.
#pragma once

#include <mutex>
#include <optional>
#include <utility>

#include "foundation/env/address.h"

namespace witan::http {

class ChosenServer {
 public:
  std::optional<env::Address> get() const {
    const std::lock_guard lock(mutex_);
    return server_;
  }
  void set(std::optional<env::Address> server) {
    const std::lock_guard lock(mutex_);
    server_ = std::move(server);
  }

 private:
  mutable std::mutex mutex_;
  std::optional<env::Address> server_;
};

}  // namespace witan::http
