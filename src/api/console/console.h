// Console: the web console of a member. It serves the files of web/, and answers their calls with the rights of their
// visitor. All reads use this member's state, so that the pages work without a quorum.
#pragma once

#include <memory>

#include "api/console/options.h"
#include "core/node/client.h"
#include "core/serving/front_end.h"
#include "core/serving/pages.h"

namespace witan::console {

// All methods run on `loop`. The console has no port of its own, and works only for open pages and for scrapes.
class Console final : public api::FrontEnd {
 public:
  // `loop` and `client` must outlive the console.
  Console(env::Loop& loop, node::Client& client, Options options, AskMember ask_member);
  ~Console() override;

  // The registry must run on the same loop.
  void set_registry(Registry registry);
  // `done` may run within this call.
  void serve(const api::PageRequest& request, Function<void(api::PageResponse)> done);
  // Describes this member for the console of another member.
  void report(Function<void(Blob)> done);

  void accept(std::unique_ptr<env::Connection> /*connection*/) override {}
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::console
