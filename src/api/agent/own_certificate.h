// OwnCertificate: keeps the key and the certificate of an agent's HTTPS port in a file, for auto_encrypt.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "api/agent/record_file.h"
#include "api/consul/connect/leaf_source.h"
#include "foundation/base/lasting_warning.h"

namespace witan::agent {

// Fetches a certificate at the start, in the last third of its time, and after a change of the authority.
class OwnCertificate {
 public:
  struct Options {
    std::string path;  // in the directory
    std::string node;
    std::vector<std::string> hosts;
    Function<std::string()> token;
  };

  // `source` must outlive this object.
  OwnCertificate(const Directory& directory, api::consul::LeafSource& source, Options options, Logger log);

 private:
  // Orders a certificate if one is needed, and otherwise looks again later.
  void poll();
  void save(const mesh::Leaf& leaf, const std::string& key);
  // Ends an order, and polls again later.
  void finish(const Result<mesh::Leaf>& saved);

  const Directory directory_;
  api::consul::LeafSource& source_;
  Options options_;
  const Logger log_;
  std::optional<mesh::Leaf> leaf_;  // in the file
  LastingWarning failure_{log_, "certificate_not_renewed"};
  std::unique_ptr<env::Operation> order_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::agent
