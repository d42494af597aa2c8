// Attempt: connects to a member once and exchanges Hello and Welcome.
#pragma once

#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"
#include "foundation/base/function.h"

namespace witan::peer {

// A connection after its handshake. The caller must set the link's owner.
struct Established {
  std::unique_ptr<Link> link;
  Hello hello;
};
using AttemptResult = std::expected<Established, std::string>;  // or the reason of the failure

class Attempt final : public Disposable, private Link::Owner {
 public:
  // `done` is called once, but never inside the constructor, and not after detach().
  Attempt(Context& context, const env::Address& address, Greeting greeting, Function<void(AttemptResult)> done);
  ~Attempt() override;
  void detach() override { done_ = nullptr; }

  // True if the other side refused the connection after the Hello, so that another attempt will probably fail, too.
  bool refused() const { return refused_; }
  // True if no process listens at the address.
  bool port_closed() const { return port_closed_; }

 private:
  void on_connected(Result<std::unique_ptr<env::Connection>> connection);
  void on_frame(const Frame& frame) override;
  void on_lost(std::string_view why) override;
  void on_welcome(std::string_view payload);
  // Accepts or refuses the callee, or else starts a check after which this function runs again (core M19).
  void judge_callee();
  void on_original(std::string_view payload);
  void finish(AttemptResult outcome);

  Context& context_;
  const env::Address address_;
  Greeting greeting_;
  std::optional<Hello> answer_;  // of the Welcome
  Function<void(AttemptResult)> done_;
  std::unique_ptr<Link> link_;
  env::TimerId deadline_ = 0;
  bool refused_ = false;
  bool port_closed_ = false;
  Guard guard_;
};

}  // namespace witan::peer
