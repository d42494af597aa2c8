// Takes one lock again and again, and records each turn in a file that all holders share.
//
//   locker ENDPOINTS NAME FILE SECONDS
#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <thread>

#include <witan/witan.h>

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  using Clock = std::chrono::steady_clock;
  if (argc != 5) return 2;
  const int file = ::open(argv[3], O_WRONLY | O_APPEND);
  const auto record = [file](std::string_view what, witan::Revision token) {
    const std::string line = std::string(what) + ' ' + std::to_string(token) + " c++\n";
    if (::write(file, line.data(), line.size()) != ssize_t(line.size())) std::abort();
  };

  const witan::Client client(argv[1]);
  const witan::Session session(client, 10s);
  const witan::Mutex mutex(session, argv[2]);
  const auto end = Clock::now() + std::chrono::seconds(std::atoi(argv[4]));
  while (Clock::now() < end) {
    const auto lock = mutex.lock(60s);
    if (!lock) {
      std::cerr << lock.error().message << '\n';
      return 1;
    }
    record("begin", lock->fencing_token());
    std::this_thread::sleep_for(2ms);
    record("end", lock->fencing_token());
  }
}
