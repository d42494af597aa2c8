#include "recipes/placement/weights.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

namespace witan::placement {
namespace {

constexpr size_t kMaxDimensionName = 32;

Amounts amounts_of(const NamedAmounts& named, const std::vector<Dimension>& dimensions, int64_t Dimension::* fallback) {
  Amounts amounts{};
  for (size_t i = 0; i < dimensions.size(); ++i) {
    const auto found = named.find(dimensions[i].name);
    amounts[i] = found != named.end() ? found->second : dimensions[i].*fallback;
  }
  return amounts;
}

Result<> check_amounts(const NamedAmounts& amounts, std::string_view what, int64_t least) {
  if (amounts.size() > kMaxDimensions) {
    return fail(Code::Invalid, fmt::format("there are more than {} dimensions", kMaxDimensions));
  }
  for (const auto& [name, amount] : amounts) {
    const bool is_plain = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") == std::string::npos;
    if (name.empty() || name.size() > kMaxDimensionName || !is_plain) {
      return fail(Code::Invalid,
                  fmt::format("the name of a dimension has 1 to {} of a-z, 0-9, '_' and '-'", kMaxDimensionName));
    }
    if (amount < least || amount > kMaxAmount) {
      return fail(Code::Invalid, fmt::format("the {} in {} must be between {} and {}", what, name, least, kMaxAmount));
    }
  }
  return {};
}

}  // namespace

Amounts weights_of(const NamedAmounts& named, const std::vector<Dimension>& dimensions) {
  return amounts_of(named, dimensions, &Dimension::weight);
}

Amounts capacities_of(const NamedAmounts& named, const std::vector<Dimension>& dimensions) {
  return amounts_of(named, dimensions, &Dimension::capacity);
}

void add_amounts(Amounts& sum, const Amounts& part) {
  for (size_t i = 0; i < kMaxDimensions; ++i) sum[i] += part[i];
}

void subtract_amounts(Amounts& sum, const Amounts& part) {
  for (size_t i = 0; i < kMaxDimensions; ++i) sum[i] -= part[i];
}

bool fits_capacities(const Amounts& weights, const Amounts& used, const Amounts& capacities) {
  for (size_t i = 0; i < kMaxDimensions; ++i) {
    if (weights[i] > 0 && used[i] + weights[i] > capacities[i]) return false;
  }
  return true;
}

Result<> check_weights(const NamedAmounts& weights) { return check_amounts(weights, "weight", 0); }
Result<> check_capacities(const NamedAmounts& capacities) { return check_amounts(capacities, "capacity", 1); }

Result<> check_dimensions(const std::vector<Dimension>& dimensions) {
  NamedAmounts weights;
  NamedAmounts capacities;
  for (const Dimension& each : dimensions) {
    weights[each.name] = each.weight;
    capacities[each.name] = each.capacity;
  }
  if (weights.size() != dimensions.size()) return fail(Code::Invalid, "two dimensions have the same name");
  TRY(check_weights(weights));
  return check_capacities(capacities);
}

}  // namespace witan::placement
