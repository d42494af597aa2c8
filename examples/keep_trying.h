// Lets a long-lived program wait while a right, its password or quota is missing, and print the reason.
#pragma once

#include <witan/troubles.h>

#include <iostream>

// Prints for as long as the result lives.
[[nodiscard]] inline witan::Watch keep_trying_and_log(const witan::Client& client) {
  witan::keep_trying(client);
  return witan::watch_troubles(client, [](const witan::Error& error) { std::cerr << error.message + '\n'; });
}
