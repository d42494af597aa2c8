#include "program/server/api_loop.h"

#include <utility>

namespace witan::server {

ApiLoop::ApiLoop(os::ThreadPool& pool, const std::string& name)
    : own_(std::make_unique<os::Loop>(name)), pooled_(std::make_unique<os::PooledLoop>(pool, *own_)),
      loop_(own_.get()) {}

ApiLoop::~ApiLoop() = default;

// The front end is created by a post. Nothing has to wait for it, because later posts to the loop run after that, and
// so does the first connection.
env::AcceptTarget ApiLoop::add(std::unique_ptr<node::Client> client, api::FrontEndFactory make) {
  auto created = std::make_unique<AcceptGate>(std::move(client));
  AcceptGate* const gate = created.get();
  loop_->post([this, created = std::move(created), make = std::move(make)]() mutable {
    created->create(*loop_, std::move(make));
    front_ends_.push_back(std::move(created));
  });
  return {.loop = loop_,
          .on_accept = [gate](std::unique_ptr<env::Connection> connection) { gate->accept(std::move(connection)); }};
}

void ApiLoop::measure(env::MetricPage& page) {
  for (const auto& front_end : front_ends_) front_end->measure(page);
}

void ApiLoop::when_current(Task task) {
  loop_->post([this, task = std::move(task)]() mutable {
    if (front_ends_.empty()) return task();
    struct Waiting {
      size_t front_ends;
      Task task;
    };
    const auto waiting = std::make_shared<Waiting>(front_ends_.size(), std::move(task));
    for (const auto& front_end : front_ends_) {
      front_end->after_deliveries([waiting] {
        if (--waiting->front_ends == 0) waiting->task();
      });
    }
  });
}

void ApiLoop::open() {
  when_current([this] {
    for (const auto& front_end : front_ends_) front_end->open();
  });
}

void ApiLoop::stop(Task done) {
  loop_->post([this, done = std::move(done)]() mutable {
    if (front_ends_.empty()) return done();
    on_stopped_ = std::move(done);
    stopping_ = front_ends_.size();
    for (const auto& front_end : front_ends_) {
      front_end->stop([this] {
        if (--stopping_ == 0) on_stopped_();
      });
    }
  });
}

void ApiLoop::stop_thread() {
  if (pooled_ != nullptr) pooled_->stop();
}

}  // namespace witan::server
