// The networks of a simulated proxy. Each wraps the network of the proxy's machine, which must outlive the result.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/env/network.h"
#include "foundation/wire/http1_client.h"

namespace witan::sim::datacenters {

// Maps the host of each proxy to the URI in its certificate.
using Identities = std::map<std::string, std::string>;

// Returns the URI of a service's certificate in PEM.
std::string uri_of_certificate(std::string_view pem);

// Returns a stand-in for mutual TLS, which would compare certificates with the real clock. Each end of a connection
// sees the identity of the other host; nothing is encrypted or verified. A listener also occupies the next port, whose
// connections have negotiated a trunk. `identities` must outlive the result.
std::unique_ptr<env::Network> with_identities(env::Network& below, const Identities& identities, bool offers_trunks);

// Returns a network that passes each HTTP answer to `on_answer` with the bytes of its request, in the turn in which the
// client reads the answer. The result must outlive its connections.
using OnAnswer = Function<void(std::string_view request, const wire::Http1Answer& answer)>;
std::unique_ptr<env::Network> with_recorded_answers(env::Network& below, OnAnswer on_answer);

}  // namespace witan::sim::datacenters
