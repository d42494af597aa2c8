// Keys, changes and leaders as text and as JSON.
//
// In JSON, a field that is not UTF-8 has another name and is in base64: {"key":"/a","value_base64":"/w=="}.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/shell_word.h"
#include "witan/client.h"
#include "witan/election.h"

namespace witan::cli {

// "name":"bytes", or "name_base64":"..." if the bytes are not UTF-8.
std::string json_field(std::string_view name, std::string_view bytes);

// One object, without a final newline.
std::string json_of(const Entry& entry);
std::string json_of(const Change& change);
std::string json_of(const Leader& leader);

// The bytes on one line: control characters, backslashes and bytes that are not UTF-8 are written as in C.
std::string one_line_of(std::string_view bytes);

using witan::shell_word;

// "1 replica", "3 replicas"
std::string counted(size_t count, std::string_view one, std::string_view many = {});

}  // namespace witan::cli
