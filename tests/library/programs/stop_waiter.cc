// Destroys a std::stop_callback while a thread of the library runs it. The destructor waits in this program's code, and
// the library's code must wake it.

#include <witan/witan.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <stop_token>
#include <thread>

int main(int, char** arguments) {
  using std::chrono::milliseconds;
  const witan::Client client(arguments[1]);
  const witan::Session session(client);
  auto holding = witan::Mutex(session, "/lock").lock(std::chrono::seconds(30));
  if (!holding) return 1;
  std::atomic<bool> has_begun = false;
  std::atomic<bool> has_ended = false;
  std::jthread releaser;  // release() may run the callback itself
  {
    const std::stop_callback slow(holding->stop_token(), [&] {
      has_begun = true;
      std::this_thread::sleep_for(milliseconds(300));
      has_ended = true;
    });
    releaser = std::jthread([&] { holding->release(); });
    while (!has_begun) std::this_thread::sleep_for(milliseconds(1));
  }
  std::cout << (has_ended ? "waited" : "did not wait");
}
