// ViewAnswerer: answers DNS from the view of a member. The leader is not asked, so a member without a leader answers
// from its last state. Before the first view is complete, the answer is SERVFAIL.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "discovery/live_view.h"
#include "dns/resolver.h"
#include "dns/server.h"

namespace witan::dns {

class ViewAnswerer final : public Answerer, private discovery::ViewObserver {
 public:
  // `loop` and `live` must outlive the answerer. The loop must not run between the ends of the answerer and of `live`.
  // `reader` returns the present rights of DNS; null: all rights.
  ViewAnswerer(env::Loop& loop, discovery::LiveView& live, Rng rng, Function<discovery::Clearance()> reader = nullptr)
      : loop_(loop), live_(live), reader_(std::move(reader)), resolver_(live.view().options(), rng) {
    live.add(*this);
  }

  std::string answer(std::string_view message, DnsTransport transport, Function<Deferred()> /*defer*/) override {
    const discovery::View& view = live_.view();
    if (reader_) resolver_.set_reader(reader_());
    return resolver_.answer(message, transport, view.ready() ? &view.catalog() : nullptr, loop_.wall());
  }

 private:
  void on_topics(const std::set<std::string>& changed) override {
    for (const std::string& topic : changed) resolver_.invalidate(topic);
  }
  void on_replaced() override { resolver_.clear(); }

  env::Loop& loop_;
  discovery::LiveView& live_;
  Function<discovery::Clearance()> reader_;
  DnsResolver resolver_;
};

}  // namespace witan::dns
