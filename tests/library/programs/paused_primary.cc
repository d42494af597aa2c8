// A participant that keeps the role of each primary, and writes with the first one on request.
//
//   paused_primary ENDPOINTS NAME ID
//
// Prints each transition. For each line of the standard input, commits the line to NAME.data and prints the outcome.
#include <witan/participant.h>

#include <iostream>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  if (argc != 4) return 2;
  const std::string name = argv[2];
  const witan::Client client(argv[1]);
  const witan::Session session(client, 2s);
  const witan::Participant me(session, name, {.id = argv[3]});
  std::mutex mutex;
  std::optional<witan::Role> role;
  const std::jthread runner([&](const std::stop_token& stop) {
    me.run(stop, [&](witan::Transition& t) -> witan::Result<> {
        const std::lock_guard lock(mutex);
        std::cout << t.to() << " " << witan::transition_reason_name(t.reason()) << " " << t.fencing_token()
                  << std::endl;
        if (t.to() == "primary" && !role) role = std::move(t.role());
        return {};
      }).value();
  });
  for (std::string line; std::getline(std::cin, line);) {
    const std::lock_guard lock(mutex);
    const bool held = role && role->remaining() > 0s;
    const auto written = role ? role->transaction().put(name + ".data", line).commit() : witan::Error{};
    std::cout << (written                           ? "committed"
                  : witan::is_lost(written.error()) ? "lost"
                                                    : written.error().message)
              << (held ? " while held" : "") << std::endl;
  }
}
