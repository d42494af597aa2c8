// kept_values ENDPOINTS USER:PASSWORD   prints, for each line of input, the value of /kept/key in a cache and the
//                                      address of an instance of the service kept, or their errors
#include <witan/witan.h>

#include <iostream>
#include <string>

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const witan::Client client(argv[1], {.user = argv[2]});
  const witan::Cache cache(client, "/kept/");
  const witan::Registry registry(client);
  const witan::Service service(registry, "kept");
  for (std::string line; std::getline(std::cin, line);) {
    const auto entry = cache.get("/kept/key");
    const auto pick = service.pick();
    std::cout << (entry ? entry->value : entry.error().message) << ", " << (pick ? pick->address : pick.error().message)
              << '\n'
              << std::flush;
  }
}
