// CertCommand: `witan cert`, which keeps an authority and its certificates in one directory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::server {

struct CertCommand {
  enum class Action : uint8_t { Authority, Member, Client, Revoke };

  Action action = Action::Authority;
  std::string directory = "certs";
  std::vector<std::string> names;  // of a member: NAME or NAME=HOST,HOST
  int days = 0;                    // 0: the default of the action
  bool json = false;
  WallTime now{};  // set by the caller of run_cert()
};

// Writes the files, and returns the report. After an error no new file remains.
Result<std::string> run_cert(const CertCommand& command);

}  // namespace witan::server
