// The settings of Envoy and of layer 7 that the mesh stores, but that have no effect. Released files have such
// settings, so they get a warning and no refusal.
//
// Both functions take the form of the HTTP API or of a file, and return one sentence, or nothing if all settings have
// an effect. They leave no error in the document.
#pragma once

#include <string>

#include "foundation/wire/json.h"

namespace witan::mesh {

// `service` is a proxy, or any other service, which may have a sidecar.
std::string idle_in_service(wire::Json service);
std::string idle_in_config_entry(wire::Json entry);

}  // namespace witan::mesh
