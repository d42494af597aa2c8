// The secrets of a check are its headers, its body, and the credentials and the query of its URL. Members hold them in
// plain text in memory, and store them sealed (docs/internals/formats/registry.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "services/registry/records.h"

namespace witan::discovery {

bool has_secrets(const registry::Probe& probe);
// Removes the secrets of `probe` that an output repeats.
std::string without_secrets(std::string_view output, const registry::Probe& probe);

// Converts between checks and the values of their keys.
struct CheckSeal {
  // Returns the value with sealed secrets; equal checks have equal values. Nullopt if the check has no secrets, if
  // `active` or `secret` is not set, or if the value would exceed registry::kMaxValue even without its output.
  std::optional<std::string> sealed(const registry::Check& check) const;
  // The sealed value, or else the plain value.
  std::string value_of(const registry::Check& check) const;
  // Returns the value with plain secrets. Nullopt if the value is no sealed check, or if its seal does not fit.
  std::optional<std::string> opened(std::string_view key, std::string_view value) const;

  friend bool operator==(const CheckSeal&, const CheckSeal&) = default;

  bool active = false;  // all members can read sealed values
  std::string secret;   // auth::Settings::sealing_secret; empty until its first use
};

}  // namespace witan::discovery
