// Escapes for text from clients, files and servers, so that the text cannot control a terminal.
#pragma once

#include <string>
#include <string_view>

namespace witan {

// For names and messages. Writes a line feed as \n, and the bytes of other control characters (C0, DEL, C1) and bytes
// that are not UTF-8 as \xNN. Backslashes stay, so that a second call changes nothing.
std::string printable(std::string_view text);

// For values and whole outputs. Keeps line feeds and tabs, and writes other control characters as \u00NN, so that JSON
// keeps its meaning.
std::string printable_lines(std::string_view text);

}  // namespace witan
