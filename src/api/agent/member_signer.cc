#include "api/agent/member_signer.h"

#include <fmt/format.h>

#include "api/consul/link/protocol.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/url.h"

namespace witan::agent {

std::unique_ptr<env::Operation> MemberSigner::sign(Order order, Function<void(Result<mesh::Leaf>)> done) {
  const std::string_view path = order.agent_hosts.empty() ? api::consul::kSignPath : api::consul::kCertificatePath;
  std::string target = fmt::format("{}?service={}", path, wire::url_encode(order.service));
  for (const std::string& host : order.agent_hosts) target += "&host=" + wire::url_encode(host);
  const Blob bytes = link_.encode("PUT", target, order.public_key, order.token);
  return link_.send({.bytes = [bytes] { return Blob(bytes); }, .repeatable = true, .needs_leader = false},
                    [done = std::move(done)](const Result<wire::Http1Answer>& answer) mutable {
                      if (!answer) return done(answer.error());
                      if (answer->status == 200) return done(mesh::decode_leaf(answer->body));
                      if (wire::is_unconfirmed_refusal(*answer)) return done(fail(Code::Unavailable, answer->body));
                      done(fail(answer->status == 429 ? Code::Exhausted : Code::Refused, answer->body));
                    });
}

}  // namespace witan::agent
