// The settings for SASL and Kerberos in ZooKeeper's configuration.
#pragma once

#include "program/settings/zoo_settings.h"

namespace witan::config {

// Reads the JAAS file, and stores the settings for logins in settings.config. Errors: Invalid; Io.
Result<> apply_zoo_sasl(const ZooSettings& settings, ZooTls::ReadFile& read_file);

}  // namespace witan::config
