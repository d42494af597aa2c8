// MemberSigner: has a member sign the certificates of an agent's services. The keys stay on the agent's machine.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "api/agent/link.h"
#include "api/consul/connect/leaf_source.h"

namespace witan::agent {

class MemberSigner final : public api::consul::LeafSource {
 public:
  // `link` must outlive this object.
  explicit MemberSigner(Link& link) : link_(link) {}

  // Takes the issuer from the answer to a report.
  void set_issuer(std::string issuer) { issuer_ = std::move(issuer); }

  std::string issuer() const override { return issuer_; }
  std::unique_ptr<env::Operation> sign(Order order, Function<void(Result<mesh::Leaf>)> done) override;

 private:
  Link& link_;
  std::string issuer_;
};

}  // namespace witan::agent
