// ShortNames: turns the principal of a client into its id in the scheme sasl, by ZooKeeper's rules.
#pragma once

#include <memory>
#include <string>
#include <vector>
#include "foundation/base/result.h"

namespace witan::api::zookeeper {

struct NameSettings {
  // auth_to_local: words of the form DEFAULT or RULE:[COMPONENTS:FORMAT](PATTERN)s/PATTERN/TEXT/g. The first rule that
  // applies decides. Patterns have the syntax of RE2.
  std::string rules = "DEFAULT";
  std::string default_realm;  // the only realm to which DEFAULT applies
  bool removes_host = false;
  bool removes_realm = false;
};

class ShortNames {
 public:
  // Error: Invalid, with the rule.
  static Result<ShortNames> parse(NameSettings settings);

  // A principal to which no rule applies keeps its host and its realm. May be called on any thread.
  std::string id_of(const std::string& principal) const;

 private:
  struct Rule;

  NameSettings settings_;
  std::vector<std::shared_ptr<const Rule>> rules_;  // null: DEFAULT
};

}  // namespace witan::api::zookeeper
