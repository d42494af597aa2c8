// Rights: everything that one caller may do, in the form into which etcd's grants and Consul's rules compile. Each
// resource has sorted intervals of names with the verbs that they allow, so a decision takes one binary search.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/tables.h"

namespace witan::auth {

enum class Verb : uint8_t { Read, List, Write };

// The names in [begin, end), or only `begin`. An empty `end` means no upper bound.
struct Names {
  std::string_view begin;
  std::string_view end;
  bool single = false;

  static Names one(std::string_view name) { return {.begin = name, .single = true}; }
};

// The smallest name above all names with this prefix; empty if there is none.
std::string end_of_prefix(std::string_view prefix);

class Rights {
 public:
  // No rights.
  Rights() = default;
  static Rights root();
  // The rights of root, without the names for which the most specific rule is a denial.
  static Rights root_except(std::span<const Rule> rules);
  // A name that no rule matches is open if `default_allow` is true, except for Resource::Key and Resource::Acl.
  static Rights compile(std::span<const Grant> grants, std::span<const Rule> rules, bool default_allow);

  // True if the verb is allowed on all of `names`. An empty range is judged like the name `begin`.
  bool allows(Resource resource, Verb verb, const Names& names) const;
  bool allows(Resource resource, Verb verb, std::string_view name = {}) const {
    return allows(resource, verb, Names::one(name));
  }
  // True if the verb is allowed on at least one of `names`.
  bool allows_some(Resource resource, Verb verb, const Names& names) const;
  // Returns the first interval at or after `from` in which the verb is allowed. The views refer to `from` and to this
  // object.
  std::optional<Names> next_allowed(Resource resource, Verb verb, std::string_view from) const;
  // The rights of an administrator, which znodes' ACLs do not limit.
  bool is_root() const { return root_; }
  // Root without any denial.
  bool is_unlimited() const { return unlimited_; }

  // Equal rights have equal encodings.
  std::string encode() const;
  static std::optional<Rights> decode(std::string_view bytes);
  // A digest of encode(), as 40 hexadecimal digits. Callers with equal digests may share answers.
  const std::string& digest() const { return digest_; }
  // The number of intervals of all resources, as a measure of memory.
  size_t intervals() const;

 private:
  // The rights on one resource are a step function over the sorted names: the verbs of a step hold from its `begin` up
  // to the next step. Adjacent steps differ, and names before the first step have no verb. For example, grants to read
  // [a, d) and to write [c, f) give these steps:
  //   a: read, list    c: read, list, write    d: write    f: none
  struct Step {
    std::string begin;
    uint8_t verbs = 0;  // one bit for each Verb
  };
  using Steps = std::vector<Step>;

  static Steps steps_of(std::span<const Grant> grants);
  // `unmatched` are the verbs for the names that no rule matches.
  static Steps steps_of(std::span<const Rule> rules, Resource resource, uint8_t unmatched);
  // Adds a step unless the verbs stay the same. `begin` must be above the last step.
  static void append(Steps& steps, std::string_view begin, uint8_t verbs);
  // True if one of `names` has the verb, or lacks it if `allowed` is false.
  bool finds(Resource resource, Verb verb, const Names& names, bool allowed) const;
  // Computes the fields that are derived from `steps_`.
  void seal();

  std::array<Steps, kResources> steps_;
  bool root_ = false;
  bool unlimited_ = false;
  std::string digest_;
};
using RightsPtr = std::shared_ptr<const Rights>;

// One right that a request needs.
struct Need {
  Resource resource = Resource::Key;
  Verb verb = Verb::Read;
  std::string name;
  bool prefix = false;  // the right is needed on all names that begin with `name`
  std::string root;     // for an Entry: the right on the key `root` + `name` is sufficient, too
  std::string subject;  // who needs the right (core/auth/judge.h); empty: the caller

  bool is_met_by(const Rights& rights) const;
};

}  // namespace witan::auth
