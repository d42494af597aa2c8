#include "program/server/founding/http_messenger.h"

#include <cstdint>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/consul/members/server_report.h"
#include "foundation/base/json.h"

namespace witan::server::founding {

void HttpMessenger::call(const env::Address& address, const std::string& called, const std::string& request,
                         Duration timeout, Function<void(Result<std::string>)> done) {
  constexpr size_t kLongestRefusal = 400;
  const auto call = calls_.emplace(calls_.end(), loop_, peers_, address);
  auto answered = [this, call, called, done = std::move(done)](Result<wire::Http1Answer> answer) mutable {
    calls_.erase(call);
    if (!answer) return done(std::move(answer.error()));
    if (answer->status == 200) return done(std::move(answer->body));
    done(fail(Code::Refused,
              fmt::format("{} answers {}", called, json_string(answer->body.substr(0, kLongestRefusal)))));
  };
  call->operation = call->client.call(Blob(request), timeout, std::move(answered));
}

void HttpMessenger::ask_report(const env::Address& server, const node::founding::Founder& self,
                               Function<void(Result<node::founding::ServerReport>)> done) {
  auto answered = [server, done = std::move(done)](const Result<std::string>& body) mutable {
    if (!body) return done(body.error());
    auto report = node::founding::decode_report(*body);
    if (!report) report.error().message.insert(0, server.text() + ": ");
    done(std::move(report));
  };
  call(server, server.text(), api::consul::report_request(self.address), seconds(3), std::move(answered));
}

// All members give the answer of the leader, so the log omits the address of the member.
void HttpMessenger::ask_to_join(const env::Address& member, uint64_t /*cluster_id*/,
                                const node::founding::BootstrapState& known, Function<void(Result<std::string>)> done) {
  call(member, "it", api::consul::join_request(known.own.self, known.former_member), seconds(30), std::move(done));
}

}  // namespace witan::server::founding
