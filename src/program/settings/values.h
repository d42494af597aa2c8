// Parsers for values in flags, environment variables and files. An error is a clause about the text; the caller adds
// where the text comes from.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "foundation/base/text.h"
#include "foundation/base/time.h"

namespace witan::config {

template <class T>
using Parsed = std::expected<T, std::string>;

// A whole number from `low` to `high`.
Parsed<uint64_t> parse_number(std::string_view text, uint64_t low, uint64_t high);

// A port of a network address, from 1 to 65535.
Parsed<uint16_t> parse_port(std::string_view text);

// A duration of wire::parse_duration(), such as "1h30m", "250ms" or "0". It may also have days: "7d".
Parsed<Duration> parse_duration(std::string_view text);

// A number of bytes such as "64MiB", "1.5 MiB", "10MB" or "4096"; at most 2^62.
Parsed<uint64_t> parse_bytes(std::string_view text);

// The name that `text` probably misspells: the one with the fewest edits; empty if none is similar.
template <class Names>
std::string_view nearest_name(std::string_view text, const Names& names);

// Number of insertions, deletions, replacements and swaps of neighbours that change `a` into `b`.
size_t edits_between(std::string_view a, std::string_view b);

template <class Names>
std::string_view nearest_name(std::string_view text, const Names& names) {
  std::string_view best;
  size_t fewest = text.size() / 3 + 2;
  for (const std::string_view name : names) {
    if (text.size() >= name.size() + fewest) continue;  // bounds the work for a long text
    if (const size_t edits = edits_between(text, name); edits < fewest) {
      fewest = edits;
      best = name;
    }
  }
  return best;
}

inline Parsed<void> set_bool(bool& into, std::string_view text) {
  if (text != "true" && text != "false") return std::unexpected(std::string("expected true or false"));
  into = text == "true";
  return {};
}

}  // namespace witan::config
