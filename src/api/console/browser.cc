#include "api/console/browser.h"

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/http/browser_guard.h"
#include "foundation/wire/url.h"

// See embedded.cc.in.
extern "C" {
extern const char witan_page_begin[], witan_page_end[], witan_icon_begin[], witan_icon_end[];
extern const char witan_script_begin[], witan_script_end[], witan_style_begin[], witan_style_end[];
}

namespace witan::console {

std::optional<File> find_file(std::string_view path) {
  if (path == "/ui/") return File{"text/html; charset=utf-8", {witan_page_begin, witan_page_end}};
  if (path == "/ui/main.js") return File{"text/javascript; charset=utf-8", {witan_script_begin, witan_script_end}};
  if (path == "/ui/main.css") return File{"text/css; charset=utf-8", {witan_style_begin, witan_style_end}};
  if (path == "/ui/icon.svg") return File{"image/svg+xml", {witan_icon_begin, witan_icon_end}};
  return std::nullopt;
}

wire::HttpHeaders security_headers() {
  return {{"content-security-policy",
           "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
           "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"},
          {"x-content-type-options", "nosniff"},
          {"referrer-policy", "same-origin"},
          {"cross-origin-resource-policy", "same-origin"},
          {"cache-control", "no-store"}};
}

Result<> check_sender(const api::PageRequest& request, std::span<const std::string> hosts) {
  if (http::has_foreign_origin(request.origin, request.host)) {
    return fail(Code::Refused, "the request comes from a foreign web page, or a proxy has changed its header Host");
  }
  if (!http::has_foreign_host(request.host, request.peer, hosts)) return {};
  const std::string host = wire::host_of_authority(request.host);
  return fail(Code::Refused, fmt::format("open the console by its IP address, or add {} to the setting console-hosts",
                                         printable(host.substr(0, 253))));
}

}  // namespace witan::console
