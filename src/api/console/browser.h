// The console's rules for browsers: its files, the headers of its responses, and the pages that may call it.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/serving/pages.h"
#include "foundation/wire/http1.h"

namespace witan::console {

struct File {
  std::string_view content_type;
  std::string_view bytes;
};
// Returns the embedded file with a path such as "/ui/main.js".
std::optional<File> find_file(std::string_view path);

// The headers of every response. They allow only the console's own script and style, and no frame around a page.
wire::HttpHeaders security_headers();

// Refuses a request that a foreign web page may have sent. `hosts` is Options::hosts. Error: Refused.
Result<> check_sender(const api::PageRequest& request, std::span<const std::string> hosts);

}  // namespace witan::console
