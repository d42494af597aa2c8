// Remote: a handle that calls an object on another loop. Calls and callbacks keep their order (core P4).
#pragma once

#include <memory>
#include <tuple>
#include <type_traits>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/loop.h"

namespace witan::node {

// A callback that runs on `loop` and is destroyed there, wherever it is called or dropped. Its destruction can have an
// effect, too: a peer::Responder that is destroyed without an answer causes an error.
template <class... Values>
class LoopCallback {
 public:
  LoopCallback(env::Loop& loop, Function<void(Values...)> done)
      : loop_(&loop), done_(std::make_unique<Function<void(Values...)>>(std::move(done))) {}
  LoopCallback(LoopCallback&&) noexcept = default;
  LoopCallback& operator=(LoopCallback&&) noexcept = default;
  ~LoopCallback() {
    if (done_) loop_->post([done = std::move(done_)] {});
  }
  void operator()(Values... values) {
    loop_->post([done = std::move(done_), ... values = std::move(values)]() mutable { (*done)(std::move(values)...); });
  }

 private:
  env::Loop* loop_;
  std::unique_ptr<Function<void(Values...)>> done_;
};

template <class... Values>
Function<void(Values...)> on_loop(env::Loop& loop, Function<void(Values...)> done) {
  return LoopCallback<Values...>(loop, std::move(done));
}

template <class T>
class Remote {
 public:
  // Callers run on `here` and `target` on `there`, which may be the same loop. `target` outlives all posted calls.
  Remote(env::Loop& here, env::Loop& there, T& target) : here_(&here), there_(&there), target_(&target) {}

  // Calls `method` on the target's loop, after all earlier calls of the same caller. Callbacks among the arguments run
  // and are destroyed on the caller's loop.
  template <class Method, class... Arguments>
  void post(Method method, Arguments&&... arguments) const {
    there_->post(call_of(method, std::forward<Arguments>(arguments)...));
  }
  // The same without waking the target's loop: see env::Loop::post_quietly().
  template <class Method, class... Arguments>
  void post_quietly(Method method, Arguments&&... arguments) const {
    there_->post_quietly(call_of(method, std::forward<Arguments>(arguments)...));
  }
  // Ends the delay of all quiet calls.
  void wake() const {
    there_->post([] {});
  }

 private:
  template <class Base, class... Parameters, class... Arguments>
  Task call_of(void (Base::*method)(Parameters...), Arguments&&... arguments) const {
    std::tuple<std::decay_t<Parameters>...> values(
        carry(std::decay_t<Parameters>(std::forward<Arguments>(arguments)))...);
    return [target = target_, method, values = std::move(values)]() mutable {
      std::apply([&](auto&... value) { (target->*method)(std::move(value)...); }, values);
    };
  }

  template <class Value>
  Value carry(Value value) const {
    return value;
  }
  template <class... Values>
  Function<void(Values...)> carry(Function<void(Values...)> done) const {
    return on_loop(*here_, std::move(done));
  }

  env::Loop* here_;
  env::Loop* there_;
  T* target_;
};

// A worker for callers on the loop `here`, whose results `worker` posts to the loop `there`. A Remote<env::Worker>
// would run `work` on the loop `here`, too.
class RemoteWorker final : public env::Worker {
 public:
  RemoteWorker(env::Loop& here, env::Loop& there, env::Worker& worker) : here_(here), there_(there), worker_(worker) {}
  void run(Task work, Task done) override {
    there_.post([this, work = std::move(work), done = on_loop(here_, std::move(done))]() mutable {
      worker_.run(std::move(work), std::move(done));
    });
  }

 private:
  env::Loop& here_;
  env::Loop& there_;
  env::Worker& worker_;
};

}  // namespace witan::node
