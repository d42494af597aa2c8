#include "python/native/mailbox.h"

#include <sys/eventfd.h>
#include <algorithm>
#include <utility>

namespace witan::python {

// A child may have closed all descriptors, and may use the number for another file.
Bell::~Bell() {
  if (::getpid() == process_) ::close(descriptor_);
}

void Bell::ring(uintptr_t mailbox) {
  std::unique_lock lock(mutex_);
  rung_.push_back(mailbox);
  const bool is_first = rung_.size() == 1;
  lock.unlock();
  if (is_first) ::eventfd_write(descriptor_, 1);
}

std::vector<uintptr_t> Bell::silence() {
  eventfd_t ignored = 0;
  ::eventfd_read(descriptor_, &ignored);
  const std::lock_guard lock(mutex_);
  return std::exchange(rung_, {});
}

void Mailbox::post(Letter letter) {
  if (is_inherited()) return;
  std::unique_lock lock(mutex_);
  if (has_ended_) return;
  bytes_ += letter.bytes;
  letters_.push_back(std::move(letter));
  has_ended_ = bytes_ > kMaxBytes;
  ring_bells(std::move(lock));
}

void Mailbox::end() {
  if (is_inherited()) return;
  std::unique_lock lock(mutex_);
  has_ended_ = true;
  const std::function<void()> on_end = std::exchange(on_end_, nullptr);
  ring_bells(std::move(lock));
  if (on_end) on_end();
}

bool Mailbox::has_ended() {
  if (is_inherited()) return true;
  const std::lock_guard lock(mutex_);
  return has_ended_;
}

void Mailbox::when_ended(std::function<void()> on_end) {
  if (is_inherited()) return;
  std::unique_lock lock(mutex_);
  if (has_ended_) {
    lock.unlock();
    return on_end();
  }
  on_end_.swap(on_end);
}

void Mailbox::request_stop() {
  if (!is_inherited()) stop_.request_stop();
}

void Mailbox::close() {
  if (is_inherited()) return;
  std::unique_lock lock(mutex_);
  const std::deque<Letter> dropped = std::exchange(letters_, {});  // their destructors run without the lock
  bytes_ = 0;
  has_ended_ = true;
  ring_bells(std::move(lock));
  stop_.request_stop();
}

Mailbox::News Mailbox::read(const std::shared_ptr<Bell>& bell, bool peeks) {
  if (is_inherited()) return {.letter = {}, .has_ended = true};
  const std::lock_guard lock(mutex_);
  if (letters_.empty()) {
    if (!has_ended_ && std::ranges::count(bells_, bell) == 0) bells_.push_back(bell);
    return {.letter = {}, .has_ended = has_ended_};
  }
  if (peeks) return {.letter = letters_.front()};
  bytes_ -= letters_.front().bytes;
  News news{.letter = std::move(letters_.front())};
  letters_.pop_front();
  return news;
}

void Mailbox::ring_bells(std::unique_lock<std::mutex> lock) {
  const std::vector<std::shared_ptr<Bell>> bells = std::exchange(bells_, {});
  lock.unlock();
  for (const auto& bell : bells) bell->ring(id());
}

Sender Channel::sender() const {
  return {mailbox.get(), [owner = mailbox](Mailbox* /*same*/) { owner->end(); }};
}

void Channel::close() {
  mailbox->close();
  subscription.reset();
}

}  // namespace witan::python
