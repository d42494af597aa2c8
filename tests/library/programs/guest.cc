// The library as a guest in a process. Usage: guest ENDPOINTS CASE [CACERT CERT KEY USER]
// Each case takes the lock "/guest/CASE" with a long TTL, or checks something and exits with 0.
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>
#include <witan/witan.h>

#include <cstdlib>
#include <future>
#include <iostream>
#include <map>
#include <optional>
#include <set>

using namespace std::chrono_literals;

namespace {

std::string endpoints;
std::string name;
witan::ClientOptions options;

void require(bool condition, const char* what) {
  if (condition) return;
  std::cerr << "failed: " << what << '\n';
  _exit(3);
}

witan::Client new_client() { return witan::Client(endpoints, options); }
witan::Lock take(const witan::Client& client) {
  return witan::Mutex(witan::Session(client, 600s), name).lock(30s).value();
}

void await_stop(const std::stop_token& token) {
  std::promise<void> stopped;
  const std::stop_callback callback(token, [&] { stopped.set_value(); });
  require(stopped.get_future().wait_for(30s) == std::future_status::ready, "the stop is requested");
}

// Constructed before the first client.
struct Global {
  ~Global() {
    if (lock && options.cacert.empty())
      require(lock->transaction().put(name + "-last", "").commit().has_value(), "write");
    if (client) (void)client->get("key");
  }
  std::optional<witan::Client> client;
  std::optional<witan::Lock> lock;
} global;

void global_holder() { global.lock = take(global.client.emplace(new_client())); }

// NOLINTBEGIN(concurrency-mt-unsafe): exit() beside running threads is the subject
void exit_with_locals() {
  [[maybe_unused]] const witan::Lock lock = take(new_client());
  std::exit(0);
}

void quick_exit_with_locals() {
  [[maybe_unused]] const witan::Lock lock = take(new_client());
  std::quick_exit(0);
}

void callback_holds_client() {
  const witan::Client client = new_client();
  const witan::Watch watch = client.watch("/jobs/", [client](const auto&) {});
  const witan::Lock lock = take(client);
}

void exit_in_callback() {
  const witan::Client client = new_client();
  const witan::Lock lock = take(client);
  client.get("key", [](const auto&) { std::exit(0); });
  pause();
}

void exit_in_callback_of_destroyed_client() {
  {
    const witan::Client client = new_client();
    const witan::Lock lock = take(client);
    client.get("key", [](const auto&) {
      usleep(200'000);
      std::exit(0);
    });
  }
  pause();
}

void exit_in_stop_callback() {
  const witan::Client client = new_client();
  const witan::Lock lock = take(client);
  witan::Lock other = witan::Mutex(witan::Session(client), name + "-other").lock(30s).value();
  const std::stop_callback callback(other.stop_token(), [] { std::exit(0); });
  other.release();
  pause();
}
// NOLINTEND(concurrency-mt-unsafe)

void destructors_call_the_library() {
  const witan::Client client = new_client();
  const witan::Session session(client);
  std::promise<bool> written[3];
  const auto owned = [&](int index) {
    return std::shared_ptr<void>(nullptr,
                                 [&, index](void*) { written[index].set_value(client.put("k", "").has_value()); });
  };
  {
    const witan::Watch watch = client.watch("/jobs/", [object = owned(0)](const auto&) {});
    const witan::Cache cache(client, "/jobs/", [object = owned(1)](const auto&) {});
    const witan::Watch observer = witan::Election(session, name).observe([object = owned(2)](const auto&) {});
    require(cache.wait_for(0, 30s).has_value(), "the cache is read");
  }
  for (auto& promise : written) require(promise.get_future().get(), "the destructor writes");
}

void few_descriptors() {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  options.timeout = 100ms;
  bool refused = false;
  for (rlim_t count = 3; count < 14; ++count) {
    const rlimit few{count, limit.rlim_max};
    setrlimit(RLIMIT_NOFILE, &few);
    const witan::Client client = new_client();
    const auto result = client.put("k", "");
    refused = refused || (!result && result.error().code == witan::Code::Exhausted);
    (void)witan::Mutex(witan::Session(client), name + "-other").lock(10ms);
    (void)witan::Group(client, name + "-group", {}).next({}, 10ms);
    (void)witan::Cache(client, "/jobs/", [](const auto&) {}).wait_for(0, 10ms);
    client.get("k", [](const auto&) {});
  }
  require(refused, "a client reports the lack of descriptors");
  setrlimit(RLIMIT_NOFILE, &limit);
  options.timeout = 30s;
  require(new_client().put("k", "").has_value(), "a later client works");
}

std::set<int> inheritable() {
  std::set<int> found;
  for (int descriptor = 0; descriptor < 100; ++descriptor) {
    if (fcntl(descriptor, F_GETFD) == 0) found.insert(descriptor);
  }
  return found;
}

void descriptors_stay_private() {
  close(STDIN_FILENO);
  close(STDOUT_FILENO);
  const std::set<int> before = inheritable();
  const witan::Lock lock = take(new_client());
  require(inheritable() == before, "a child inherits nothing");
  require(write(STDOUT_FILENO, "12345678", 8) < 0, "output reaches no descriptor of the client");
}

void extreme_durations() {
  for (const auto ttl : {std::chrono::nanoseconds::min(), std::chrono::nanoseconds::max()}) {
    options.timeout = std::chrono::nanoseconds::max();
    const witan::Client client = new_client();
    const auto lock = witan::Mutex(witan::Session(client, ttl), name).lock(std::chrono::hours::max());
    require(lock && lock->transaction().put("k", "").commit(), "the lock works");
    require(witan::Group(client, name + "-group", {.ttl = ttl}).next({}, 30s).has_value(), "the group works");
    options.timeout = std::chrono::nanoseconds::min();
    require(!new_client().get("k"), "a negative timeout ends a call");
  }
}

void release_and_destruction_stop() {
  const witan::Client client = new_client();
  witan::Lock lock = take(client);
  lock.release();
  await_stop(lock.stop_token());
  require(witan::is_lost(lock.transaction().commit().error()), "a released lock is lost");
  await_stop([&] { return take(client).stop_token(); }());
}

void deleted_key() {
  const witan::Client client = new_client();
  const witan::Mutex mutex(witan::Session(client, 4s), name);
  const witan::Lock first = mutex.lock(30s).value();
  require(!witan::is_lost(first.transaction().if_exists("missing").commit().error()), "a condition is no loss");
  client.erase(first.key()).value();
  await_stop(first.stop_token());
  require(first.remaining() == 0s, "no time remains");
  const witan::Lock second = mutex.lock(30s).value();
  client.erase(second.key()).value();
  require(witan::is_lost(second.transaction().commit().error()), "the fence tells of the loss");
  require(second.remaining() == 0s, "the fence ends the holding");
}

}  // namespace

int main(int count, char** words) {
  endpoints = words[1];
  name = std::string("/guest/") + words[2];
  if (count > 3) options = {.cacert = words[3], .cert = words[4], .key = words[5], .user = words[6]};
  const std::map<std::string, void (*)()> cases = {
      {"global_holder", global_holder},
      {"exit_with_locals", exit_with_locals},
      {"quick_exit_with_locals", quick_exit_with_locals},
      {"callback_holds_client", callback_holds_client},
      {"exit_in_callback", exit_in_callback},
      {"exit_in_callback_of_destroyed_client", exit_in_callback_of_destroyed_client},
      {"exit_in_stop_callback", exit_in_stop_callback},
      {"destructors_call_the_library", destructors_call_the_library},
      {"few_descriptors", few_descriptors},
      {"descriptors_stay_private", descriptors_stay_private},
      {"extreme_durations", extreme_durations},
      {"release_and_destruction_stop", release_and_destruction_stop},
      {"deleted_key", deleted_key},
  };
  cases.at(words[2])();
}
