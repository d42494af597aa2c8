// Identity: the file that says to which member and cluster a data directory belongs (core M1). It is written atomically
// before the directory is used.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/node/founding/lineage.h"
#include "core/node/founding/server_report.h"
#include "core/raft/types.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::node {

struct Identity {
  uint64_t cluster_id = 0;
  MemberId member;
  std::string name;  // when the directory was created
  std::string directory_uuid;
  std::string token;
  // Founders only: the configuration that becomes the first log entry of every member. Empty for a member that joined.
  std::string initial_configuration;
  // Joiners only: the member list that the member received (encode_members). It is used until the log has a newer one.
  std::string known_members;
  bool removed = false;    // the member was removed from the cluster, so the directory cannot be used any more
  uint64_t copy_mark = 0;  // not 0: the directory was found to be a copy, and may not run (core M19)
  founding::Lineage lineage{};
  // The report of the cluster to which the member has yielded (core M20). The report has a lineage.
  std::optional<founding::ServerReport> successor{};
  std::string broken{};  // not empty: the error with which the member has found its log unusable (core M8)

  friend bool operator==(const Identity&, const Identity&) = default;
};

// nullopt: there is no identity file, because the directory is new. Errors: Corrupt, Io.
Result<std::optional<Identity>> read_identity(env::Disk& disk, const std::string& directory);
// Replaces the file atomically; it is durable when the call returns. Requires that the directory exists.
Result<> write_identity(env::Disk& disk, const std::string& directory, const Identity& identity);

// The error with which a removed member stops and refuses to start. It says how to add the member again.
Error removed_error(const Identity& identity, const std::string& directory);

// Checks at the start that the data directory may be used. Errors: it belongs to another member, to a removed member,
// or, if a token is given, to a cluster with another token, or its log was found unusable.
Result<> check_owner(const Identity& identity, const std::string& directory, const std::string& name,
                     const std::optional<std::string>& token);

}  // namespace witan::node
