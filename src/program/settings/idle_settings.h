// warn_of_idle_settings(): finds the settings that have no effect beside the other settings.
#pragma once

#include "program/settings/config.h"

namespace witan::config {

// Adds a warning for each of these settings. They are no errors, because releases have accepted them.
void warn_of_idle_settings(Config& config);

}  // namespace witan::config
