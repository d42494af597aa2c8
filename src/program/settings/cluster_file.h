// ClusterFile: the contents of the file of `witan init` (docs/internals/formats/cluster-file.md).
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/os/authority.h"

namespace witan::config {

struct ClusterFile {
  // During a change, the file has two authorities, of which the older one comes first.
  const os::CertifiedKey& signer() const { return newest_signs ? authorities.back() : authorities.front(); }
  std::vector<std::string> trusted_certificates() const;

  std::string name;                 // of the operator's context
  std::string id;                   // stays through all changes of the keys
  std::vector<env::Address> seeds;  // peer ports; not empty
  size_t founders = 0;              // 0: the file is for a cluster that has existed before it
  std::set<std::string> named_founders;
  std::vector<std::string> keys;  // lines of a key file; empty: an adopted cluster keeps its own protection
  std::vector<os::CertifiedKey> authorities;
  bool newest_signs = false;
  WallTime created{};  // by `witan init`; 0: the file does not say
};

// The errors of these functions are Invalid, and contain no secret.
Result<ClusterFile> parse_cluster_file(std::string_view bytes);
// Refuses all that parse_cluster_file() would refuse.
Result<std::string> format_cluster_file(const ClusterFile& file);
// Blocks. Also refuses a file that other users can read. Errors name the file.
Result<ClusterFile> read_cluster_file(const std::string& path);

// Parses hosts with optional ports, separated by commas.
Result<std::vector<env::Address>> parse_seeds(std::string_view text);
// Parses at most 254 names, separated by commas or white space. `#` begins a comment.
Result<std::set<std::string>> parse_member_names(std::string_view text);

}  // namespace witan::config
