// The weights of partitions and the capacities of participants, in the dimensions of a placement (rule P14).
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/result.h"

namespace witan::placement {

inline constexpr size_t kMaxDimensions = 8;
inline constexpr int64_t kMaxAmount = 10'000'000'000'000;  // the sum over 100,000 partitions fits into int64_t

// As witan::Dimension.
struct Dimension {
  std::string name;
  int64_t weight = 1;
  int64_t capacity = 1;

  friend bool operator==(const Dimension&, const Dimension&) = default;
};

using NamedAmounts = std::map<std::string, int64_t>;  // as stored; a name that is no dimension is ignored
using Amounts = std::array<int64_t, kMaxDimensions>;  // in the order of the dimensions, and 0 beyond them

// Both functions take a missing amount from the dimension.
Amounts weights_of(const NamedAmounts& named, const std::vector<Dimension>& dimensions);
Amounts capacities_of(const NamedAmounts& named, const std::vector<Dimension>& dimensions);

void add_amounts(Amounts& sum, const Amounts& part);
void subtract_amounts(Amounts& sum, const Amounts& part);
// Whether a replica fits. A dimension that is overfull matters only if the replica has a weight in that dimension.
bool fits_capacities(const Amounts& weights, const Amounts& used, const Amounts& capacities);

// Errors: Invalid, with the limit that is exceeded.
Result<> check_weights(const NamedAmounts& weights);
Result<> check_capacities(const NamedAmounts& capacities);
Result<> check_dimensions(const std::vector<Dimension>& dimensions);

}  // namespace witan::placement
