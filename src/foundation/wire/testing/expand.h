// expand(): lets a short input of a fuzzer stand for data beyond the limits of a decoder.
#pragma once

#include <charconv>
#include <cstddef>
#include <string>
#include <string_view>

namespace witan::wire::testing {

// Replaces each "<<N*text>>" by N copies of the text. Copies stop when the result has `most` bytes. Other bytes stay.
inline std::string expand(std::string_view input, size_t most) {
  std::string out;
  for (;;) {
    const size_t open = input.find("<<");
    const size_t star = input.find('*', open);
    const size_t close = input.find(">>", star);
    if (close == std::string_view::npos) return out.append(input);
    size_t count = 1;
    std::from_chars(&input[open + 2], &input[star], count);
    const std::string_view text = input.substr(star + 1, close - star - 1);
    out += input.substr(0, open);
    for (; count > 0 && !text.empty() && out.size() < most; --count) out += text;
    input.remove_prefix(close + 2);
  }
}

}  // namespace witan::wire::testing
