// LeafSource: signs the certificates of services. On a member it is the Authority; a client agent asks a member.
#pragma once

#include <memory>
#include <string>

#include <vector>
#include "foundation/base/function.h"
#include "foundation/env/operation.h"
#include "services/mesh/signer.h"

namespace witan::api::consul {

class LeafSource {
 public:
  struct Order {
    std::string service;
    std::string public_key;
    std::string token;                       // has the right service:write
    std::vector<std::string> agent_hosts{};  // as in mesh::LeafOrder; the token then has node:write
  };

  virtual ~LeafSource() = default;
  // mesh::issuer_id() as last known; empty: none is known.
  virtual std::string issuer() const = 0;
  // `done` runs after this call has returned, unless the operation is destroyed before.
  [[nodiscard]] virtual std::unique_ptr<env::Operation> sign(Order order, Function<void(Result<mesh::Leaf>)> done) = 0;
};

}  // namespace witan::api::consul
