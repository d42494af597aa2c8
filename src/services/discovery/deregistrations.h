// Deregistrations: the instances that were deregistered lately, so that the guard of a client agent can tell them from
// instances that have vanished. Only in memory: a new view knows none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/types.h"
#include "services/registry/absence.h"

namespace witan::discovery {

class Deregistrations {
 public:
  static constexpr size_t kMaxRemembered = 10'000;  // of all services; a few MiB

  // The changes of one revision, and then its end.
  void on_put(std::string_view key);
  void on_deleted(std::string_view key, const store::Version& last);
  void end_revision();

  // The instances have only their names.
  std::vector<registry::Service> of(std::string_view service) const;

 private:
  void forget(std::string_view key);

  struct Gone {
    std::string name;
    std::string node;
    std::string id;
    uint64_t number = 0;  // in by_age_
  };

  registry::DeregistrationFinder finder_;
  registry::Catalog::Map<Gone> by_key_;
  std::map<uint64_t, std::string> by_age_;  // the keys
  uint64_t last_number_ = 0;
};

}  // namespace witan::discovery
