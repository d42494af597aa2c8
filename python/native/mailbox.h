// Mailbox: carries results, events and the calls of handlers from the threads of the library to Python.
//
// No thread of the library takes the GIL or owns an object of Python, and no function of this module waits. Python
// waits in its own poll() for a Bell. So signals, asyncio, the garbage collector and the exit need no help from C++.
#pragma once

#include <nanobind/nanobind.h>
#include <unistd.h>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

namespace witan::python {

namespace nb = nanobind;

// A descriptor that becomes readable when a mailbox has news. All functions may be called from any thread.
class Bell {
 public:
  // Takes ownership of an eventfd that does not block.
  explicit Bell(int descriptor) : descriptor_(descriptor) {}
  ~Bell();
  Bell(const Bell&) = delete;
  Bell& operator=(const Bell&) = delete;

  int descriptor() const { return descriptor_; }
  void ring(uintptr_t mailbox);
  // Returns the ids of the mailboxes that have rung since the last call.
  std::vector<uintptr_t> silence();

 private:
  const int descriptor_;
  const pid_t process_ = ::getpid();
  std::mutex mutex_;
  std::vector<uintptr_t> rung_;
};

struct Letter {
  std::function<nb::object()> open;  // needs the GIL
  size_t bytes = 0;
};

// All functions may be called from any thread. In a forked child they do nothing, because the mutex may be locked.
class Mailbox {
 public:
  // Above this size the mailbox ends, because a sender must not wait. The reader then subscribes again.
  static constexpr size_t kMaxBytes = 16 << 20;

  struct News {
    std::optional<Letter> letter;
    bool has_ended = false;
  };

  uintptr_t id() const { return reinterpret_cast<uintptr_t>(this); }
  bool is_inherited() const { return ::getpid() != process_; }
  std::stop_token stop_token() const { return stop_.get_token(); }

  // A letter after the end is destroyed, which releases a lock that it contains.
  void post(Letter letter);
  // The letters that have arrived can still be read.
  void end();
  bool has_ended();
  // Calls `on_end` in end(), or at once if the mailbox has ended. Replaces an earlier function.
  void when_ended(std::function<void()> on_end);
  // Asks the sender to stop.
  void request_stop();
  // Ends the mailbox, destroys its letters, and asks the sender to stop.
  void close();
  // Returns the first letter, and removes it unless `peeks`. Without news, `bell` rings once when there are some.
  News read(const std::shared_ptr<Bell>& bell, bool peeks);

 private:
  // Unlocks the mailbox first.
  void ring_bells(std::unique_lock<std::mutex> lock);

  const pid_t process_ = ::getpid();
  std::stop_source stop_;
  std::mutex mutex_;
  std::deque<Letter> letters_;
  size_t bytes_ = 0;  // the sum over letters_
  bool has_ended_ = false;
  std::function<void()> on_end_;
  std::vector<std::shared_ptr<Bell>> bells_;
};

// The library's end of a mailbox, which ends with the last copy.
using Sender = std::shared_ptr<Mailbox>;

// Python's end of a mailbox, which closes with this object.
struct Channel {
  Channel() = default;
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel() { close(); }

  // May be called once.
  Sender sender() const;
  void close();

  const std::shared_ptr<Mailbox> mailbox = std::make_shared<Mailbox>();
  std::shared_ptr<void> subscription;  // posts to the mailbox as long as it exists; may be null
};

}  // namespace witan::python
