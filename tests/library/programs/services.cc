// services ENDPOINTS NAME PORT [probe]   registers an instance until the input ends
// services ENDPOINTS NAME                prints the endpoint of a healthy instance, if there is any
#include <witan/registry.h>

#include <chrono>
#include <iostream>
#include <string>

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const witan::Client client(argv[1]);
  if (argc == 3) {
    const witan::Service service(witan::Registry(client), argv[2]);
    if (!service.next({}, std::chrono::seconds(30))) return 1;
    if (const auto pick = service.pick()) std::cout << pick->endpoint() << '\n';
    return 0;
  }
  const witan::Session session(client, std::chrono::minutes(5));
  const witan::Instance instance{.address = "127.0.0.1", .port = static_cast<uint16_t>(std::stoi(argv[3]))};
  const witan::Probe probe = argc > 4 ? witan::Probe::tcp(std::chrono::seconds(1)) : witan::Probe();
  const witan::Registration self(session, argv[2], instance, probe);
  std::cin.get();
}
