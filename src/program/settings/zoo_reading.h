// The two readings of the settings that shorten Kerberos names or name a superuser. The exact reading is ZooKeeper's: a
// switch must be "true" in lower case, and a property must begin with "zookeeper.". Releases up to edab25c also obey
// other spellings. Their data directories keep this loose reading, because the stored ACLs have the shortened names.
#pragma once

#include <string>

#include "foundation/env/disk.h"
#include "program/settings/sources.h"
#include "program/settings/zoo_settings.h"

namespace witan::config {

// Returns false if the setting must be skipped. Adds a warning for each setting that the two readings treat
// differently.
bool counts_in_reading(Config& config, const WrittenSetting& written);

// True if `data_dir` belongs to a member, and lacks the mark.
bool needs_loose_reading(const std::string& data_dir, const ConfigSources& sources);
// Marks a new data directory.
Result<> mark_exact_reading(env::Disk& disk, const std::string& data_dir);

}  // namespace witan::config
