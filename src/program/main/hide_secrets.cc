#include "program/main/hide_secrets.h"

#include <algorithm>
#include <cstring>
#include <string_view>

namespace witan::server {
namespace {

// The flags of Witan and of Consul whose whole value is a secret.
constexpr std::string_view kSecretFlags[] = {
    "token", "dns-token", "consul-default-token", "replication-token", "agent-token", "secret", "encrypt"};
// The flags whose value is NAME:SECRET.
constexpr std::string_view kLoginFlags[] = {"user", "to-user", "zookeeper-super-digest"};

void hide_value(std::string_view flag, char* value) {
  if (std::ranges::count(kLoginFlags, flag) > 0) {
    char* const colon = std::strchr(value, ':');
    if (colon != nullptr) std::memset(colon + 1, '*', std::strlen(colon + 1));
  } else if (std::ranges::count(kSecretFlags, flag) > 0) {
    std::memset(value, '*', std::strlen(value));
  }
}

}  // namespace

void hide_secrets(std::span<char*> arguments) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view word = arguments[i];
    if (word == "--") return;
    if (!word.starts_with('-')) continue;
    const size_t begin = word.starts_with("--") ? 2 : 1;  // Consul's flags have one dash
    const size_t equals = word.find('=');
    if (equals != std::string_view::npos) {
      hide_value(word.substr(begin, equals - begin), arguments[i] + equals + 1);
    } else if (i + 1 < arguments.size()) {
      hide_value(word.substr(begin), arguments[i + 1]);
    }
  }
}

}  // namespace witan::server
