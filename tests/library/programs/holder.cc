// Holds a lock, and reports what becomes of it. Each line of input is a question with one line as its answer:
//
//   remaining        the milliseconds for which the lock is certainly held
//   put KEY VALUE    "done", or the error of a put in a transaction of the lock
//
//   holder ENDPOINTS NAME TTL_SECONDS
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>

#include <witan/witan.h>

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  if (argc != 4) return 2;
  const witan::Client client(argv[1]);
  const witan::Session session(client, std::chrono::seconds(std::atoi(argv[3])));
  const auto lock = witan::Mutex(session, argv[2]).lock(30s);
  if (!lock) {
    std::cerr << lock.error().message << '\n';
    return 1;
  }
  std::cout << "holds " << lock->fencing_token() << std::endl;
  std::string question;
  while (std::cin >> question) {
    if (question == "remaining") {
      std::cout << std::chrono::duration_cast<std::chrono::milliseconds>(lock->remaining()).count() << std::endl;
    } else if (std::string key, value; question == "put" && std::cin >> key >> value) {
      const auto put = lock->transaction().put(key, value).commit();
      std::cout << (put ? "done" : std::string(code_name(put.error().code)) + ": " + put.error().message) << std::endl;
    }
  }
}
