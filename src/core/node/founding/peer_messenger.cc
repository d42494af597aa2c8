#include "core/node/founding/peer_messenger.h"

#include <cstdint>
#include <string>
#include <utility>

#include "core/node/calls.h"
#include "foundation/base/printable.h"

namespace witan::node::founding {

PeerMessenger::PeerMessenger(const Environment& environment, uint32_t replace_after_ms)
    : replace_after_ms_(replace_after_ms),
      peers_({}, environment.loop, environment.network, Rng(environment.seed).fork("search"), *this, Logger()) {}

Result<> PeerMessenger::listen(const env::Address& address, Search& search) {
  search_ = &search;
  return peers_.listen(address);
}

void PeerMessenger::on_call(MemberId /*from*/, peer::Call call, peer::Responder respond) {
  const Result<Inquirer> caller = decode_inquirer(call.payload.view());
  if (static_cast<CallKind>(call.kind) != CallKind::Whereabouts || !caller) {
    return respond(encode_refusal({Code::Unavailable, "the server there is no member yet"}));
  }
  respond(Blob(encode_report(search_->report_to(caller->address))));
}

void PeerMessenger::ask_report(const env::Address& server, const Founder& self,
                               Function<void(Result<ServerReport>)> done) {
  constexpr Duration kTimeout = seconds(3);  // above that of a connection, whose error says more
  auto answered = [server, done = std::move(done)](const peer::CallResult& reply) mutable {
    if (!reply) return done(fail(reply.error().sent ? Code::Unknown : Code::Unavailable, reply.error().message));
    Result<ServerReport> report = decode_report(reply->view());
    if (!report) report.error().message = server.text() + " gives no report: upgrade that member";
    done(std::move(report));
  };
  peers_.call_address(server, whereabouts_call({.address = self.address}), kTimeout, std::move(answered));
}

void PeerMessenger::ask_to_join(const env::Address& member, uint64_t cluster_id, const BootstrapState& known,
                                Function<void(Result<std::string>)> done) {
  constexpr Duration kTimeout = seconds(5);
  const Founder& self = known.own.self;
  const Applicant applicant{self.name, self.address, self.directory_uuid, replace_after_ms_, known.former_member != 0,
                            cluster_id};
  const peer::Call call{static_cast<uint8_t>(CallKind::Admit), peer::Priority::Control, encode_applicant(applicant)};
  peers_.call_address(member, call, kTimeout, [done = std::move(done)](const peer::CallResult& reply) mutable {
    if (!reply) return done(fail(Code::Unavailable, reply.error().message));
    const Result<Admitted> admitted = decode_admitted(reply->view());
    if (!admitted) return done(fail(Code::Refused, printable(admitted.error().message)));
    done(std::string(reply->view()));
  });
}

}  // namespace witan::node::founding
