#include "core/node/founding/first_start.h"

#include <utility>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::node::founding {

FirstStartCheck::FirstStartCheck(const Options& options, const Environment& environment, Identity self,
                                 Function<void(Result<>)> done)
    : self_(std::move(self)), peer_url_(options.peer_url), done_(std::move(done)), messenger_(environment, 0) {
  for (const Options::Initial& member : options.initial_cluster) {
    const Result<env::Address> address = env::parse_address(member.peer_url);
    if (!address || member.peer_url == peer_url_) continue;
    ++unanswered_;
    messenger_.ask_report(*address, {}, [this](const Result<ServerReport>& report) {
      if (report) judge(*report);
      --unanswered_;
      if (unanswered_ == 0) done_(result_);
    });
  }
  if (unanswered_ == 0) environment.loop.post([done = std::move(done_)]() mutable { done({}); });
}

// A member that was once removed and added again has another id, and is recognised by its address.
void FirstStartCheck::judge(const ServerReport& report) {
  for (const ReportedMember& member : report.members) {
    const bool has_address = report.cluster_id == self_.cluster_id && "http://" + member.server.address == peer_url_;
    if ((member.id != self_.member && !has_address) || member.server.directory_uuid.empty()) continue;
    const std::string message = fmt::format(
        "member {0} has already been bootstrapped: {1} knows it with another data directory, and this one is empty. "
        "Start it on its old directory. If that is lost, run `witan member remove {0}` and `witan member add`, and "
        "start it with --initial-cluster-state existing. If a majority has lost its data, see `witan recover --help`",
        member.server.name, report.self.name);
    result_ = fail(Code::Exists, printable(message));
  }
}

}  // namespace witan::node::founding
