// follow_for_file(): a Config for `witan config follow`, whose version outlives the process in a file without a header.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "witan/config.h"

namespace witan::library {

struct FileFollower {
  ConfigOptions options;
  int64_t earlier_version = 0;                       // as in configuration::FollowerOptions
  Callable<Result<>(std::string_view bytes)> check;  // as Config::Parser
  Config<std::string>::OnChange on_change;           // gets the bytes
};

ConfigBase follow_for_file(const Session& session, std::string_view name, FileFollower follower);

}  // namespace witan::library
