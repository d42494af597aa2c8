// EntryRules: the rights that Consul's `key` rules give a visitor. All keys in this interface include the KV root.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/auth/rights.h"
#include "core/store/types.h"

namespace witan::console {

// The default allows nothing.
struct EntryRules {
  // The right on one entry, for store::Header::needs; nullopt if the visitor lacks the right.
  std::optional<auth::Need> on_key(auth::Verb verb, std::string_view key) const;
  // The same for all entries with a prefix.
  std::optional<auth::Need> on_prefix(auth::Verb verb, std::string_view prefix) const;
  // The first run of keys from `from` on that the visitor may list. The run has an end.
  std::optional<store::KeyRange> next_listed(std::string_view from) const;

  auth::RightsPtr rights;
  std::string root;
  auth::Verb listing = auth::Verb::Read;  // List with enable_key_list_policy
};

}  // namespace witan::console
