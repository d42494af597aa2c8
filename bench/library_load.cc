// The load of `./dev bench library`. Makes one measurement and prints its figures as one line of JSON.
//
//   library_load latency ENDPOINT COUNT            puts, locks and unlocks of one session, one request at a time
//   library_load puts ENDPOINT COUNT OUTSTANDING   puts of one thread, with a fixed number of requests at a time
//   library_load sessions ENDPOINT COUNT           sessions that wait for one lock over one connection
//   library_load fill ENDPOINT COUNT               writes the keys for `cache`: 64 bytes, with values of 256 bytes
//   library_load cache ENDPOINT                    time and memory until a cache has these keys
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/mutex.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/library/engine.h"
#include "foundation/base/check.h"
#include "foundation/base/time.h"
#include "witan/cache.h"
#include "witan/client.h"

namespace witan {
namespace {

constexpr Duration kTimeout = seconds(60);
constexpr std::string_view kLock = "bench/lock";

Duration processor_time() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto duration = [](const timeval& time) {
    return seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
  };
  return duration(usage.ru_utime) + duration(usage.ru_stime);
}

double in_seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

template <class T>
void require(const Result<T>& result) {
  CHECK(result.has_value(), "{}", result.error().message);
}

client::PutRequest put_request() { return {.key = "bench/puts", .value = std::string(256, 'v')}; }

// Repeats a put, a lock and an unlock, each when the previous one has been answered.
class Latency {
 public:
  Latency(client::Api& api, size_t count, std::promise<void>& done)
      : api_(api), session_(api, {.ttl = seconds(60)}), mutex_(session_, std::string(kLock)), count_(count),
        done_(done) {
    // The first lock also waits for the session's lease, so it is not measured.
    mutex_.lock(Instant::never(), [this](const Result<client::Place>& lock) {
      require(lock);
      mutex_.unlock(lock->ticket, [this] { put(); });
    });
  }

  void print() {
    fmt::print("{{\"put_us\": {:.1f}, \"lock_us\": {:.1f}, \"unlock_us\": {:.1f}}}\n", median(puts_), median(locks_),
               median(unlocks_));
  }

 private:
  void put() {
    if (unlocks_.size() == count_) return done_.set_value();
    begin();
    api_.put(put_request(), kTimeout, [this](const Result<client::PutResponse>& response) {
      require(response);
      end(puts_);
      lock();
    });
  }
  void lock() {
    begin();
    mutex_.lock(Instant::never(), [this](const Result<client::Place>& lock) {
      require(lock);
      end(locks_);
      unlock(lock->ticket);
    });
  }
  void unlock(client::Ticket ticket) {
    begin();
    mutex_.unlock(ticket, [this] {
      end(unlocks_);
      put();
    });
  }

  void begin() { begun_ = api_.loop().now(); }
  void end(std::vector<Duration>& spans) { spans.push_back(api_.loop().now() - begun_); }
  static double median(std::vector<Duration>& spans) {
    const auto middle = spans.begin() + spans.size() / 2;
    std::ranges::nth_element(spans, middle);
    return in_seconds(*middle) * 1e6;
  }

  client::Api& api_;
  client::Session session_;
  client::Mutex mutex_;
  const size_t count_;
  std::promise<void>& done_;
  Instant begun_;
  std::vector<Duration> puts_;
  std::vector<Duration> locks_;
  std::vector<Duration> unlocks_;
};

// Keeps a number of puts outstanding until all have been answered.
class Puts {
 public:
  Puts(client::Api& api, size_t count, size_t outstanding, std::promise<void>& done)
      : api_(api), left_to_send_(count), left_to_answer_(count), done_(done) {
    api_.put(put_request(), kTimeout, [this, outstanding](const Result<client::PutResponse>& connected) {
      require(connected);
      begun_ = api_.loop().now();
      used_ = processor_time();
      for (size_t i = 0; i < outstanding; ++i) send();
    });
  }

  void print() const {
    fmt::print("{{\"seconds\": {:.6f}, \"cpu_seconds\": {:.6f}}}\n", in_seconds(ended_ - begun_), in_seconds(used_));
  }

 private:
  void send() {
    if (left_to_send_ == 0) return;
    --left_to_send_;
    api_.put(put_request(), kTimeout, [this](const Result<client::PutResponse>& response) {
      require(response);
      if (--left_to_answer_ > 0) return send();
      ended_ = api_.loop().now();
      used_ = processor_time() - used_;
      done_.set_value();
    });
  }

  client::Api& api_;
  size_t left_to_send_;
  size_t left_to_answer_;
  std::promise<void>& done_;
  Instant begun_;
  Instant ended_;
  Duration used_{};
};

// Many sessions that take one lock at the same time, each once.
class Sessions {
 public:
  Sessions(client::Api& api, size_t count, std::promise<void>& done) : api_(api), left_(count), done_(done) {
    begun_ = api.loop().now();
    for (size_t i = 0; i < count; ++i) {
      auto& session = *sessions_.emplace_back(std::make_unique<client::Session>(api, kOptions));
      client::Mutex(session, std::string(kLock)).lock(Instant::never(), [this, &session](const auto& lock) {
        require(lock);
        on_lock(session, *lock);
      });
    }
  }

  void print() const {
    fmt::print("{{\"seconds\": {:.3f}, \"out_of_order\": {}}}\n", in_seconds(ended_ - begun_), out_of_order_);
  }

 private:
  // Long enough that no session renews its lease during the measurement.
  static constexpr client::SessionOptions kOptions{.ttl = seconds(3600)};

  void on_lock(client::Session& session, const client::Place& lock) {
    if (lock.create_revision <= last_) ++out_of_order_;
    last_ = lock.create_revision;
    session.queue().leave(lock.ticket);
    if (--left_ > 0) return;
    ended_ = api_.loop().now();
    done_.set_value();
  }

  client::Api& api_;
  std::vector<std::unique_ptr<client::Session>> sessions_;
  size_t left_;
  std::promise<void>& done_;
  client::Revision last_ = 0;
  size_t out_of_order_ = 0;
  Instant begun_;
  Instant ended_;
};

constexpr size_t kKeysOfTransaction = 100;
constexpr size_t kKeySize = 64;
constexpr size_t kValueSize = 256;
constexpr std::string_view kCached = "bench/cache/";

int fill(const std::string& endpoint, size_t count) {
  const Client client(endpoint, {.timeout = kTimeout});
  for (size_t i = 0; i < count;) {
    Transaction transaction = client.transaction();
    for (const size_t end = std::min(count, i + kKeysOfTransaction); i < end; ++i) {
      std::string key = fmt::format("{}{:08}", kCached, i);
      key.resize(kKeySize, '.');
      transaction.put(std::move(key), std::string(kValueSize, 'v'));
    }
    require(transaction.commit());
  }
  fmt::print("{{\"keys\": {}}}\n", count);
  return 0;
}

size_t resident_bytes() {
  size_t total = 0;
  size_t resident = 0;
  std::ifstream("/proc/self/statm") >> total >> resident;
  return resident * static_cast<size_t>(::sysconf(_SC_PAGESIZE));
}

int measure_cache(const std::string& endpoint) {
  const Client client(endpoint, {.timeout = kTimeout});
  require(client.put("bench/connected", ""));
  const size_t before = resident_bytes();
  const auto begun = std::chrono::steady_clock::now();
  const Cache cache(client, std::string(kCached));
  require(cache.wait_for(0, kTimeout));
  const Duration span = std::chrono::steady_clock::now() - begun;
  const size_t used = resident_bytes() - before;
  fmt::print("{{\"keys\": {}, \"seconds\": {:.3f}, \"megabytes\": {:.1f}}}\n", cache.list()->entries.size(),
             in_seconds(span), static_cast<double>(used) / 1e6);
  return 0;
}

template <class Load, class... Arguments>
int run(const std::string& endpoint, Arguments... arguments) {
  std::promise<void> done;
  const auto engine = library::Engine::start(endpoint, {.timeout = kTimeout});
  library::OnLoop<Load> load(
      engine, [&done, arguments...](client::Api& api) { return std::make_unique<Load>(api, arguments..., done); });
  done.get_future().wait();
  std::promise<void> printed;
  load.run([&printed](Load& measured) {
    measured.print();
    printed.set_value();
  });
  printed.get_future().wait();
  return 0;
}

int main(const std::vector<std::string>& words) {
  const auto number = [&words](size_t i) { return std::strtoull(words[i].c_str(), nullptr, 10); };
  if (words.size() == 4 && words[1] == "latency") return run<Latency>(words[2], number(3));
  if (words.size() == 5 && words[1] == "puts") return run<Puts>(words[2], number(3), number(4));
  if (words.size() == 4 && words[1] == "sessions") return run<Sessions>(words[2], number(3));
  if (words.size() == 4 && words[1] == "fill") return fill(words[2], number(3));
  if (words.size() == 3 && words[1] == "cache") return measure_cache(words[2]);
  fmt::print(stderr, "usage: library_load latency|puts|sessions|fill|cache ENDPOINT [COUNT] [OUTSTANDING]\n");
  return 2;
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) { return witan::main(std::vector<std::string>(argv, argv + argc)); }
