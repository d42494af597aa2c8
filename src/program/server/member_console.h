// MemberConsole: connects the web console of a member with its ports, its registry and the other members.
#pragma once

#include <string>

#include "api/console/console.h"
#include "api/consul/server.h"
#include "core/node/node.h"
#include "core/serving/access/options.h"
#include "core/serving/pages.h"
#include "foundation/env/memory_budget.h"
#include "foundation/env/metrics.h"
#include "program/server/api_loop.h"
#include "program/settings/config.h"

namespace witan::server {

// Must outlive the API loops. A member with `console = false` serves no pages, but reports to the other members.
class MemberConsole final : private api::Pages {
 public:
  struct Shared {
    env::Metrics& metrics;
    api::AccessOptions access;
    env::MemoryBudget memory;
  };

  // `consensus` is the loop of the node, on which start(), offer_address() and url() run.
  MemberConsole(const config::Config& config, env::Loop& consensus) : config_(config), consensus_(consensus) {}

  // Creates the console on the loop of the registry. Must be called before any port is served.
  void start(node::Node& node, ApiLoop& loop, const Shared& shared);
  // Null if the console is off.
  api::Pages* pages() { return config_.console ? this : nullptr; }
  // Called on the console's loop.
  void set_registry(api::consul::Server& registry);

  // The port with the address `configured` listens at `local`. The first port of TCP becomes the url().
  void offer_address(config::ClientPort port, const env::Address& configured, env::Address local);
  // Empty if no port has the console.
  const std::string& url() const { return url_; }

 private:
  void serve(env::Loop& home, api::PageRequest request, Function<void(const api::PageResponse&)> done) override;
  console::AskMember asker(node::Node& node);

  const config::Config& config_;
  env::Loop& consensus_;
  env::Loop* loop_ = nullptr;
  console::Console* console_ = nullptr;  // set and used on `loop_` only
  std::string url_;
};

}  // namespace witan::server
