// Recognizes the requests that a foreign web page makes through the browser of a user. `host` is the header Host.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "foundation/env/network.h"

namespace witan::http {

// True if the header Origin names another site. Both schemes count as this site, because a proxy may change the scheme.
bool has_foreign_origin(std::string_view origin, std::string_view host);

// True if the host may be a name that a foreign page has pointed at this port (DNS rebinding). No page controls an IP
// address, localhost or one of `own_names`. With TLS, the browser checks the name against the certificate.
bool has_foreign_host(std::string_view host, const env::PeerInfo& peer, std::span<const std::string> own_names = {});

}  // namespace witan::http
