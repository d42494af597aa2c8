// ClusterKey: the secret by which members authenticate each other. The operator copies the key file to every member.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/base/result.h"

namespace witan::os {

struct ClusterKey {
  std::string id;                        // identifies the key; sent unencrypted, reveals nothing about the secret
  std::array<unsigned char, 32> secret;  // TLS's pre-shared key
};

// Parses a key file: one key a line, of at least 64 hexadecimal digits (256 bits). Empty lines and lines that begin
// with # are skipped. Errors: Invalid, naming the line and what is expected there. A doubtful file adds to
// `warnings` and is not refused, because members of all releases must derive the same keys from one file.
Result<std::vector<ClusterKey>> parse_cluster_keys(std::string_view bytes,
                                                   std::vector<std::string>* warnings = nullptr);

// Reads the key file `path`. Errors: Io; Refused if the file's mode lets others read the file, or anybody but the owner
// write to it; Invalid as above.
Result<std::vector<ClusterKey>> read_cluster_keys(const std::string& path, const Logger& log = {});

// Returns a new random key as a line of a key file.
std::string make_cluster_key();

// Whether `path` is a regular key file without a final line feed, so that an appended key would join its last line.
bool is_unterminated_key_file(const std::string& path);

// Creates the key file `path`, readable by its owner only, with a new key. Errors: Exists; Io.
Result<> write_cluster_key(const std::string& path);

}  // namespace witan::os
