#include "program/server/founding/search.h"

#include <utility>

#include <fmt/format.h>

#include "foundation/base/json.h"

namespace witan::server::founding {
namespace {

constexpr Duration kReportTimeout = seconds(3);
constexpr Duration kJoinTimeout = seconds(30);
constexpr Duration kShortPause = milliseconds(100);
constexpr Duration kLongPause = seconds(1);  // after kImpatience with the same reason
constexpr Duration kImpatience = seconds(3);
constexpr Duration kRepeatReason = seconds(30);
constexpr size_t kLongestRefusal = 400;

}  // namespace

Search::Search(Parts parts, Knowledge known, Function<void(Result<Verdict>)> done)
    : parts_(std::move(parts)), known_(std::move(known)), done_(std::move(done)), timer_(parts_.loop) {
  timer_.start(Duration::zero(), [this] { begin_round(); });
}

const ServerReport& Search::report_to(std::string_view from) {
  if (const Result<env::Address> address = env::parse_address(from)) learn(address->text());
  return known_.own;
}

void Search::learn(const std::string& address) {
  if (learned_.size() < api::consul::kMostServers) learned_.insert(address);
}

// `done` gets the body of an answer with status 200.
void Search::call(const std::string& address, const std::string& request, Duration timeout,
                  Function<void(Result<std::string>)> done) {
  const auto call = calls_.emplace(calls_.end(), parts_, env::parse_address(address).value_or(env::Address{address}));
  auto answered = [this, call, address, done = std::move(done)](Result<wire::Http1Answer> answer) mutable {
    calls_.erase(call);
    if (!answer) return done(std::move(answer.error()));
    if (answer->status == 200) return done(std::move(answer->body));
    done(fail(Code::Refused,
              fmt::format("{} answers {}", address, json_string(answer->body.substr(0, kLongestRefusal)))));
  };
  call->operation = call->client.call(Blob(request), timeout, std::move(answered));
}

// A round begins after the end of the last one, so that a later round never has an older report of a server.
void Search::begin_round() {
  std::set<std::string> addresses = std::exchange(learned_, {});
  addresses.insert(known_.seeds.begin(), known_.seeds.end());
  addresses.insert(known_.had_data.begin(), known_.had_data.end());
  addresses.insert(known_.promised.begin(), known_.promised.end());
  addresses.erase(known_.own.self.address);
  round_.clear();
  if (addresses.empty()) return end_round();
  for (const std::string& address : addresses) {
    call(address, api::consul::report_request(known_.own.self.address), kReportTimeout,
         [this, address](const Result<std::string>& body) {
           Result<ServerReport> report = body ? api::consul::decode_report(*body) : Result<ServerReport>(body.error());
           if (body && !report) report.error().message.insert(0, address + ": ");
           round_.emplace(address, std::move(report));
           if (calls_.empty()) end_round();
         });
  }
}

void Search::end_round() {
  known_.own.servers.clear();
  for (const auto& [address, report] : round_) {
    if (!report || report->datacenter != known_.own.datacenter) continue;
    learn(report->self.address);
    for (const std::string& other : report->servers) learn(other);
    const bool has_room = known_.own.servers.size() < api::consul::kMostServers;
    if (report->self.address == address && has_room) known_.own.servers.push_back(address);
    if (report->cluster_id == 0) known_.had_data.erase(address);
    if (report->cluster_id != 0 && known_.had_data.size() < api::consul::kMostServers) known_.had_data.insert(address);
  }
  Verdict verdict = judge(known_, round_);
  if (verdict.step == Verdict::Step::Join) return ask_to_join(std::move(verdict));
  if (verdict.step == Verdict::Step::Found) return done_(std::move(verdict));
  if (const Result<> proposed = propose(verdict.founders); !proposed) return done_(proposed.error());
  wait(verdict.reason);
}

// The promise is durable before any server sees the proposal, because that server may found the cluster at once.
Result<> Search::propose(const std::vector<Founder>& founders) {
  if (founders.empty()) return {};
  if (known_.promised.empty()) {
    known_.promised = addresses_of(founders);
    TRY(store_candidacy(parts_.disk, parts_.directory, {known_.own.self, known_.promised}));
  }
  known_.own.founders = founders;
  return {};
}

void Search::ask_to_join(Verdict verdict) {
  const std::string member = verdict.members[join_attempts_++ % verdict.members.size()];
  call(member, api::consul::join_request(known_.own.self, known_.former_member), kJoinTimeout,
       [this, member, verdict = std::move(verdict)](const Result<std::string>& admitted) mutable {
         verdict.as_spare = admitted && *admitted == api::consul::kJoinAsSpare;
         if (admitted) return done_(std::move(verdict));
         // All members give the answer of the leader, so the log omits the address of the member.
         const std::string& message = admitted.error().message;
         wait("the cluster does not add this server yet: " +
              (admitted.error().code == Code::Refused ? "it" + message.substr(member.size()) : message));
       });
}

void Search::wait(const std::string& reason) {
  const Instant now = parts_.loop.now();
  const bool is_new = reason != reason_;
  if (is_new) reason_since_ = now;
  if (is_new || now - logged_ >= kRepeatReason) {
    is_new ? parts_.log.info("waiting: {}", reason) : parts_.log.warn("still waiting: {}", reason);
    logged_ = now;
  }
  reason_ = reason;
  timer_.start(now - reason_since_ < kImpatience ? kShortPause : kLongPause, [this] { begin_round(); });
}

}  // namespace witan::server::founding
