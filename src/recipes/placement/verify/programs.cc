#include "recipes/placement/verify/programs.h"

#include <fmt/format.h>

namespace witan::verify {
namespace {

constexpr const char* kPlacementError = "error";

std::string describe_role(const PlacementRole& role) {
  return fmt::format("{} to {}: {} holds {} with the token {}", verify::describe(role.from),
                     verify::describe(role.until), role.program, role.slot, role.token);
}

std::string describe_hop(const PlacementHop& hop) {
  constexpr const char* kOutcomes[] = {"done", "failed", "late"};
  const std::string end =
      hop.ended == Instant::never()
          ? "runs"
          : fmt::format("{} at {}", kOutcomes[static_cast<size_t>(hop.outcome)], verify::describe(hop.ended));
  return fmt::format("{}: {} -> {}, {}", verify::describe(hop.began), hop.from, hop.to, end);
}

void check_roles(const PlacementPrograms& programs, Findings& findings) {
  std::map<std::pair<uint32_t, std::string>, std::vector<const PlacementRole*>> valid;
  std::map<std::string, const PlacementRole*> last_of_slot;
  for (const PlacementRole& role : programs.roles) {
    std::vector<const PlacementRole*>& holders = valid[{role.partition, role.state}];
    std::erase_if(holders, [&](const PlacementRole* other) { return other->until < role.from; });
    holders.push_back(&role);
    if (holders.size() > programs.bounds.at(role.state)) {
      std::vector<std::string> window;
      window.reserve(holders.size());
      for (const PlacementRole* holder : holders) window.push_back(describe_role(*holder));
      findings.add("bound",
                   fmt::format("partition {} has {} valid roles of the state {} at {}", role.partition, holders.size(),
                               role.state, verify::describe(role.from)),
                   std::move(window));
    }
    const PlacementRole* last = std::exchange(last_of_slot[role.slot], &role);
    if (last != nullptr && last->token >= role.token) {
      findings.add("tokens", fmt::format("the token of {} does not rise", role.slot),
                   {describe_role(*last), describe_role(role)});
    }
  }
}

// `last` is null before the first transition.
bool continues(const PlacementPrograms& programs, const PlacementHop* last, const std::string& from) {
  if (last == nullptr) return from == programs.initial;
  if (last->outcome != PlacementHop::Outcome::Failed && from == last->to) return true;
  if (last->outcome == PlacementHop::Outcome::Done) return false;
  // A participant that has lost its registration forgets a replica whose reset has failed.
  return from == kPlacementError || (last->from == kPlacementError && from == programs.initial);
}

// Returns what is wrong; null if the transition keeps the rules.
const char* flaw_of(const PlacementPrograms& programs, const PlacementHop* last, const PlacementHop& hop) {
  const bool resets = hop.from == kPlacementError && hop.to == programs.initial;
  if (!resets && !programs.transitions.contains({hop.from, hop.to})) return "is not in the model";
  if (last != nullptr && last->ended > hop.began) return "begins while the last one runs";
  if (!continues(programs, last, hop.from)) return "does not begin where the last one ended";
  if (programs.bounds.contains(hop.to) && hop.role_state != hop.to) return "has no role for its state";
  return nullptr;
}

void check_hops(const PlacementPrograms& programs, Findings& findings) {
  std::map<std::pair<std::string, uint32_t>, const PlacementHop*> lasts;
  for (const PlacementHop& hop : programs.hops) {
    const PlacementHop* last = std::exchange(lasts[{hop.program, hop.partition}], &hop);
    const char* flaw = flaw_of(programs, last, hop);
    if (flaw == nullptr) continue;
    findings.add("transitions", fmt::format("a transition of partition {} on {} {}", hop.partition, hop.program, flaw),
                 {last == nullptr ? "no earlier transition" : describe_hop(*last), describe_hop(hop)});
  }
}

}  // namespace

std::vector<Violation> check_placement_programs(const PlacementPrograms& programs) {
  Findings findings;
  check_roles(programs, findings);
  check_hops(programs, findings);
  return findings.take();
}

}  // namespace witan::verify
