#include "api/consul/routes.h"

namespace witan::api::consul {

std::span<const Route> link_routes() { return {}; }

}  // namespace witan::api::consul
