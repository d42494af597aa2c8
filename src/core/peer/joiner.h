// Joiner: sends one call to a member whose id is not known, on a connection of its own.
#pragma once

#include <memory>
#include <string>

#include "core/peer/attempt.h"
#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"

namespace witan::peer {

class Joiner final : public Disposable, private Link::Owner {
 public:
  // `done` is called once, but never inside the constructor, and not after destruction.
  Joiner(Context& context, const env::Address& to, Call call, Duration timeout, Function<void(CallResult)> done);
  ~Joiner() override;
  // Must be called regularly: sends pings, and closes the connection after the idle timeout.
  void check(Instant now);

 private:
  void on_attempted(AttemptResult outcome);
  void on_frame(const Frame& frame) override;
  void on_lost(std::string_view why) override;
  void fail_with(std::string message);
  void finish(CallResult result);

  Context& context_;
  const env::Address address_;
  Call call_;
  Function<void(CallResult)> done_;
  std::unique_ptr<Attempt> attempt_;
  std::unique_ptr<Link> link_;
  bool sent_ = false;
  env::TimerId deadline_ = 0;
};

}  // namespace witan::peer
