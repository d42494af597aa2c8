#include "core/auth/rights.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/digest.h"

namespace witan::auth {
namespace {

constexpr uint8_t bit_of(Verb verb) { return static_cast<uint8_t>(1U << static_cast<unsigned>(verb)); }
constexpr uint8_t kReadAndList = bit_of(Verb::Read) | bit_of(Verb::List);
constexpr uint8_t kAllVerbs = kReadAndList | bit_of(Verb::Write);

constexpr uint8_t verbs_of(Rule::Level level) {
  switch (level) {
    case Rule::Level::Read: return bit_of(Verb::Read);
    case Rule::Level::List: return kReadAndList;
    case Rule::Level::Write: return kAllVerbs;
    case Rule::Level::Deny: break;
  }
  return 0;
}

// Finds the rule that decides for a name, among Consul's rules of one resource: an exact rule, or else the rule with
// the longest prefix. Among rules for the same name the highest level wins, and Deny is the highest.
class RuleIndex {
 public:
  void add(const Rule& rule) {
    Rule::Level& level = (rule.prefix ? prefixes_ : exact_).try_emplace(rule.name, rule.level).first->second;
    level = std::max(level, rule.level);
    if (rule.prefix) lengths_.insert(rule.name.size());
  }

  std::optional<Rule::Level> level_of(std::string_view name) const {
    if (const auto exact = exact_.find(name); exact != exact_.end()) return exact->second;
    for (auto length = lengths_.lower_bound(name.size()); length != lengths_.end(); ++length) {
      if (const auto found = prefixes_.find(name.substr(0, *length)); found != prefixes_.end()) return found->second;
    }
    return std::nullopt;
  }

 private:
  std::map<std::string_view, Rule::Level> exact_;
  std::map<std::string_view, Rule::Level> prefixes_;
  std::set<size_t, std::greater<>> lengths_;  // of the prefixes, longest first
};

bool allows_name_or_prefix(const Rights& rights, Resource resource, const Need& need, std::string_view name) {
  if (!need.prefix) return rights.allows(resource, need.verb, name);
  return rights.allows(resource, need.verb, Names{name, end_of_prefix(name)});
}

}  // namespace

std::string end_of_prefix(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && end.back() == '\xff') end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(end.back() + 1);
  return end;
}

// ---- Compiling

void Rights::append(Steps& steps, std::string_view begin, uint8_t verbs) {
  if (verbs != (steps.empty() ? 0 : steps.back().verbs)) steps.push_back({std::string(begin), verbs});
}

// Computes the union of etcd's grants, whose ranges may overlap, by a sweep over the bounds of the ranges. Each grant
// counts +1 at its beginning and -1 at its end. The running sum over the sorted bounds is then the number of grants
// that cover a key, and a verb is allowed where that sum is positive.
Rights::Steps Rights::steps_of(std::span<const Grant> grants) {
  struct Coverage {
    int64_t reads = 0;
    int64_t writes = 0;
  };
  std::map<std::string, Coverage> deltas;  // by bound
  const auto count = [&](const std::string& at, const Grant& grant, int64_t sign) {
    Coverage& delta = deltas[at];
    delta.reads += grant.type == Grant::Type::Write ? 0 : sign;
    delta.writes += grant.type == Grant::Type::Read ? 0 : sign;
  };
  for (const Grant& grant : grants) {
    const bool unbounded = grant.end == std::string_view("\0", 1);
    const bool is_single_key = grant.end.empty();
    const bool is_empty_range = !is_single_key && !unbounded && grant.end <= grant.begin;
    if (is_empty_range) continue;
    // No key is empty, so etcd's clients write "\0" for the first key.
    count(unbounded && grant.begin == grant.end ? "" : grant.begin, grant, 1);
    if (!unbounded) count(is_single_key ? grant.begin + '\0' : grant.end, grant, -1);
  }
  Steps steps;
  Coverage sum;
  for (const auto& [at, delta] : deltas) {
    sum = {sum.reads + delta.reads, sum.writes + delta.writes};
    CHECK(sum.reads >= 0 && sum.writes >= 0);  // each counted range begins before it ends
    const int verbs = (sum.reads > 0 ? kReadAndList : 0) | (sum.writes > 0 ? bit_of(Verb::Write) : 0);
    append(steps, at, static_cast<uint8_t>(verbs));
  }
  return steps;
}

// Consul's rules do not add up: the most specific rule decides. That rule can change only where the names of some rule
// begin or end, so one look-up at each such bound gives the verbs up to the next bound.
Rights::Steps Rights::steps_of(std::span<const Rule> rules, Resource resource, uint8_t unmatched) {
  RuleIndex index;
  std::set<std::string> bounds = {""};
  for (const Rule& rule : rules) {
    if (rule.resource != resource) continue;
    index.add(rule);
    bounds.insert(rule.name);
    bounds.insert(rule.prefix ? end_of_prefix(rule.name) : rule.name + '\0');
  }
  Steps steps;
  for (const std::string& at : bounds) {
    const std::optional<Rule::Level> level = index.level_of(at);
    append(steps, at, level ? verbs_of(*level) : unmatched);
  }
  return steps;
}

Rights Rights::root() {
  Rights rights;
  for (Steps& steps : rights.steps_) append(steps, "", kAllVerbs);
  rights.seal();
  return rights;
}

Rights Rights::root_except(std::span<const Rule> rules) {
  Rights rights = root();
  for (size_t i = 0; i < kResources; ++i) {
    const auto resource = static_cast<Resource>(i);
    if (resource == Resource::Key) continue;
    rights.steps_[i].clear();
    // Only a denial limits root. A rule that allows less than all verbs does not.
    for (const Step& step : steps_of(rules, resource, kAllVerbs))
      append(rights.steps_[i], step.begin, step.verbs == 0 ? 0 : kAllVerbs);
  }
  rights.seal();
  return rights;
}

Rights Rights::compile(std::span<const Grant> grants, std::span<const Rule> rules, bool default_allow) {
  Rights rights;
  for (size_t i = 0; i < kResources; ++i) {
    const auto resource = static_cast<Resource>(i);
    const uint8_t unmatched = default_allow && resource != Resource::Acl ? kAllVerbs : 0;
    rights.steps_[i] = resource == Resource::Key ? steps_of(grants) : steps_of(rules, resource, unmatched);
  }
  // A caller who may write ACLs could grant itself every other right.
  if (rights.allows(Resource::Acl, Verb::Write)) return root();
  rights.seal();
  return rights;
}

void Rights::seal() {
  root_ = allows(Resource::Acl, Verb::Write);
  // Root has all verbs or none on each name, so a single step from the lowest name on means that nothing is denied.
  unlimited_ = root_ && std::ranges::all_of(steps_, [](const Steps& steps) {
                 return steps.size() == 1 && steps.front().begin.empty();
               });
  digest_ = fmt::format("{:02x}", fmt::join(sha1(encode()), ""));
}

// ---- Deciding

bool Rights::finds(Resource resource, Verb verb, const Names& names, bool allowed) const {
  const Steps& steps = steps_[static_cast<size_t>(resource)];
  const auto matches = [&](uint8_t verbs) { return ((verbs & bit_of(verb)) != 0) == allowed; };
  // The step before `next` covers the first name. The loop visits the further steps that begin inside the range.
  auto next = std::ranges::upper_bound(steps, names.begin, std::less<>(), &Step::begin);
  if (matches(next == steps.begin() ? 0 : std::prev(next)->verbs)) return true;
  for (; !names.single && next != steps.end() && (names.end.empty() || next->begin < names.end); ++next) {
    if (matches(next->verbs)) return true;
  }
  return false;
}

bool Rights::allows(Resource resource, Verb verb, const Names& names) const {
  return !finds(resource, verb, names, false);
}

bool Rights::allows_some(Resource resource, Verb verb, const Names& names) const {
  return finds(resource, verb, names, true);
}

std::optional<Names> Rights::next_allowed(Resource resource, Verb verb, std::string_view from) const {
  const Steps& steps = steps_[static_cast<size_t>(resource)];
  const auto has_verb = [&](const Step& step) { return (step.verbs & bit_of(verb)) != 0; };
  auto first = std::ranges::upper_bound(steps, from, std::less<>(), &Step::begin);
  if (first != steps.begin()) --first;
  first = std::find_if(first, steps.end(), has_verb);
  if (first == steps.end()) return std::nullopt;
  const auto end = std::find_if_not(first, steps.end(), has_verb);
  return Names{.begin = std::max<std::string_view>(from, first->begin),
               .end = end == steps.end() ? std::string_view() : end->begin};
}

bool Need::is_met_by(const Rights& rights) const {
  if (allows_name_or_prefix(rights, resource, *this, name)) return true;
  if (rights.is_root()) return false;  // its right on all keys must not override its denial of an entry
  return resource == Resource::Entry && allows_name_or_prefix(rights, Resource::Key, *this, root + name);
}

// ---- Encoding

size_t Rights::intervals() const {
  size_t count = 0;
  for (const Steps& steps : steps_) count += steps.size();
  return count;
}

// For each resource, in the order of the enum, with all numbers as varints:
//   number of steps | for each step: verbs | length of `begin` | `begin`
std::string Rights::encode() const {
  std::string out;
  for (const Steps& steps : steps_) {
    put_varint(out, steps.size());
    for (const Step& step : steps) {
      put_varint(out, step.verbs);
      put_varint(out, step.begin.size());
      out += step.begin;
    }
  }
  return out;
}

std::optional<Rights> Rights::decode(std::string_view bytes) {
  Rights rights;
  ByteReader in(bytes);
  for (Steps& steps : rights.steps_) {
    for (uint64_t left = in.varint(); left > 0; --left) {
      const uint64_t verbs = in.varint();
      const std::string_view begin = in.bytes(in.varint());
      if (!in.ok() || verbs > kAllVerbs || (!steps.empty() && begin <= steps.back().begin)) return std::nullopt;
      append(steps, begin, static_cast<uint8_t>(verbs));
    }
  }
  if (!in.ok() || in.remaining() != 0) return std::nullopt;
  rights.seal();
  return rights;
}

}  // namespace witan::auth
