#include "recipes/placement/number_texts.h"

#include <charconv>
#include <optional>
#include <ranges>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/extension_fields.h"

namespace witan::placement {
namespace {

std::optional<int64_t> whole_number(std::string_view text) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number < 0) return {};
  return number;
}

// The second part is empty without the separator.
std::pair<std::string_view, std::string_view> split_once(std::string_view text, char separator) {
  const size_t at = text.find(separator);
  return {text.substr(0, at), at == std::string_view::npos ? "" : text.substr(at + 1)};
}

}  // namespace

Result<Version> parse_version(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text = text.substr(0, text.find_last_not_of(kSpace) + 1);
  if (!text.empty()) text.remove_prefix(text.find_first_not_of(kSpace));
  const auto [token, sequence] = split_once(text, ':');
  if (!whole_number(token) || !whole_number(sequence)) {
    return fail(Code::Invalid, "expected TOKEN:SEQUENCE, such as 41:7, or 0:0 without data");
  }
  return Version{*whole_number(token), *whole_number(sequence)};
}

Result<NamedAmounts> parse_amounts(std::string_view text) {
  NamedAmounts amounts;
  for (const auto part : text | std::views::split(',')) {
    const auto [name, digits] = split_once({part.begin(), part.end()}, '=');
    const std::optional<int64_t> amount = whole_number(digits);
    if (!amount || amounts.contains(std::string(name))) {
      return fail(Code::Invalid, "expected different names with whole numbers, such as cpu=3,disk=200");
    }
    amounts.emplace(name, *amount);
  }
  return amounts;
}

Result<Dimension> parse_dimension(std::string_view text) {
  const auto [name, amounts] = split_once(text, '=');
  const auto [weight, capacity] = split_once(amounts, '/');
  if (!whole_number(weight) || !whole_number(capacity)) {
    return fail(Code::Invalid, "expected NAME=WEIGHT/CAPACITY with whole numbers, such as cpu=1/64");
  }
  return Dimension{std::string(name), *whole_number(weight), *whole_number(capacity)};
}

Result<std::map<int, NamedAmounts>> parse_weights_json(std::string_view text) {
  constexpr std::string_view kExpected = R"(expected an object such as {"7": {"cpu": 3}})";
  const wire::JsonDocument document(text);
  TRY(document.check());
  if (!document.root().is_object()) return fail(Code::Invalid, std::string(kExpected));
  std::map<int, NamedAmounts> all;
  for (const auto& [key, weights] : document.root().fields()) {
    const std::optional<int64_t> partition = whole_number(key);
    if (!partition || *partition > INT32_MAX || !weights.is_object()) {
      return fail(Code::Invalid, fmt::format("at \"{}\": {}", shortened(key), kExpected));
    }
    // A measurement that is missing must not count as the weight 0.
    for (const auto& [name, weight] : weights.fields()) {
      if (!weight) return fail(Code::Invalid, fmt::format("a weight of partition {} is null", *partition));
    }
    all[static_cast<int>(*partition)] = read_amounts(weights);
    if (const Result<> read = document.check(); !read) {
      return fail(Code::Invalid, fmt::format("partition {}: {}; write a weight like 9000, without a point or quotes",
                                             *partition, read.error().message));
    }
  }
  return all;
}

}  // namespace witan::placement
