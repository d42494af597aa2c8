// Leaves: the certificates and keys that this process has given to services. A key never leaves the process except to
// its service. A blocking query gets a new certificate in the last third of the old one's time, or after a new root.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "api/consul/connect/leaf_source.h"
#include "api/consul/routes.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

class Leaves {
 public:
  static constexpr size_t kMaxServices = 4096;  // then those without a waiting request are dropped

  // Both must outlive this object, and this object must outlive its waits.
  Leaves(Context& context, LeafSource& source);

  // The endpoint /v1/agent/connect/ca/leaf/<service>.
  WaitPtr serve(const Request& request, Respond respond);

 private:
  class Waiter;
  struct Entry {
    std::optional<mesh::Leaf> leaf;
    std::string private_key;
    int64_t index = 0;         // the time of the signature, so that it differs between processes
    std::string known_issuer;  // that of the source when the leaf was ordered
    Instant next_attempt;      // after a failure
    std::unique_ptr<env::Operation> signing;
    std::map<uint64_t, Waiter*> waiters;
  };

  bool is_valid(const Entry& entry) const;
  bool is_due(const Entry& entry) const;
  void renew(const std::string& service, Entry& entry, const std::string& token);
  void on_signed(Entry& entry, const Result<>& result);
  void tick();

  Context& context_;
  LeafSource& source_;
  std::map<std::string, Entry> entries_;  // by service
  uint64_t last_waiter_ = 0;
  env::Timer timer_;
};

}  // namespace witan::api::consul
