#include "foundation/os/pooled_loop.h"

#include <mutex>
#include <thread>
#include <utility>

#include <boost/asio/detail/epoll_reactor.hpp>

#include "foundation/base/check.h"
#include "foundation/os/loop_impl.h"

namespace witan::os {
namespace reactor_access {

// The pool waits for all loops at once, so it needs the epoll descriptor of each. Asio has no function that returns
// the descriptor. The language allows an explicit instantiation to name the private member ([temp.spec.general]).
using Reactor = boost::asio::detail::epoll_reactor;
int descriptor_of(const Reactor& reactor);
template <int Reactor::* Member>
struct Opener {
  friend int descriptor_of(const Reactor& reactor) { return reactor.*Member; }
};
template struct Opener<&Reactor::epoll_fd_>;

}  // namespace reactor_access

PooledLoop::PooledLoop(ThreadPool& pool, Loop& loop) : loop_(loop) {
  Loop::Impl& impl = loop_.impl();
  CHECK(impl.runner.load() == std::thread::id(), "loop {} already runs", impl.name);
  impl.context.restart();
  impl.pooled = true;
  auto& reactor = boost::asio::use_service<reactor_access::Reactor>(impl.context);
  strand_ = &pool.add(impl.name, reactor_access::descriptor_of(reactor), [this] { run(); });
  {
    const std::lock_guard lock(impl.mutex);
    impl.strand = strand_;
    impl.drain_queued = false;  // another thread may queue its drain() only after the first run, which wakes no thread
  }
  strand_->request();
}

// Asio's queue alternates between the inbox and a round of all ready sockets, and calls epoll_wait before each. The
// first turns bypass the queue to save these calls, because a lone request needs no more turns on one loop.
void PooledLoop::run() {
  constexpr int kDirectTurns = 3;
  Loop::Impl& impl = loop_.impl();
  if (impl.context.stopped()) return;
  impl.runner.store(std::this_thread::get_id(), std::memory_order_relaxed);
  for (int turns = 0; turns < kDirectTurns && !impl.context.stopped() && impl.drain();) ++turns;
  do impl.queue_drain();
  while (impl.context.poll_one() > 0);
  impl.runner.store(std::thread::id(), std::memory_order_relaxed);
  if (impl.context.stopped()) stopped_.set_value();
}

void PooledLoop::wait() {
  if (strand_ == nullptr) return;
  stopped_.get_future().wait();
  std::exchange(strand_, nullptr)->close();
  Loop::Impl& impl = loop_.impl();
  impl.pooled = false;
  {
    const std::lock_guard lock(impl.mutex);
    impl.strand = nullptr;
  }
  impl.queue_drain();
}

void PooledLoop::stop() {
  if (strand_ != nullptr) loop_.stop();
  wait();
}

}  // namespace witan::os
