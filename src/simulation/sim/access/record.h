// AccessRecord: what the clients of a world with access control share and record.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/rng.h"
#include "simulation/sim/observer.h"
#include "simulation/sim/recipe_history.h"
#include "simulation/verify/access.h"

namespace witan::sim {

// Guests use the keys "/g/0" to "/g/5" as the users "u0" to "u2".
inline constexpr size_t kGuestKeys = 6;
inline constexpr size_t kGuestUsers = 3;

struct AccessRecord final : RecipeHistory {
  // Checks the uses of the guests, and each change of a key in the log.
  std::vector<verify::Violation> check(const verify::Truth& truth) const override;
  // Returns a user and a password, which may be an old one, or one that was never applied.
  std::pair<std::string, std::string> draw_login(Rng& rng) const;

  const Observer* observer = nullptr;
  // By user, oldest first: all passwords that the administrator has sent, also those that were not applied.
  std::map<std::string, std::vector<std::string>> passwords;
  std::vector<verify::AccessUse> uses;
};

}  // namespace witan::sim
