// Reads and writes the config entries in the tree, for the routes of config entries and of intentions.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "api/consul/routes.h"
#include "services/mesh/config_entries.h"

namespace witan::api::consul {

// The error of all readers is Corrupt, so that an unreadable intention never counts as absent.
Result<mesh::ConfigEntry> entry_of(const View::Keys::Item& item);
Result<std::optional<mesh::ConfigEntry>> find_config_entry(const View& view, std::string_view kind,
                                                           std::string_view name);
// The intentions that cover a destination, with those for all services.
Result<std::vector<mesh::Intention>> intentions_to(const View& view, std::string_view destination);

// Gives new intentions their ids and times, and keeps those of the others. An entry of intentions without sources is
// deleted. Error: OutOfRange.
Result<> put_config_entry(Draft& draft, mesh::ConfigEntry entry);

// The scope of all entries of a kind.
Scope entries_scope(std::string_view kind);

}  // namespace witan::api::consul
