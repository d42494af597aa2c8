#include "api/agent/link.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/link/protocol.h"
#include "foundation/base/check.h"
#include "foundation/env/shared_name.h"
#include "foundation/env/timer.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::agent {
namespace {

constexpr Duration kDownAfter = milliseconds(500);  // a refused connection leads to the next member much sooner
constexpr Duration kSlowAnswer = seconds(1);        // makes the member doubtful
// The timeout of the first probe of each other member, so that a silent member delays the search only briefly.
constexpr Duration kQuickProbe = seconds(1);
// A member without a leader may learn of the new leader a little later than another member, and then finish its writes.
constexpr Duration kLateLeader = milliseconds(500);
constexpr Duration kResendPause = milliseconds(100);
constexpr Duration kWarningInterval = seconds(30);
// After a rolling restart, most agents use the member that was restarted first. So they move from time to time.
constexpr int64_t kSpreadEveryS = 600;
constexpr size_t kMaxAddresses = 256;

using api::consul::Attempt, api::consul::judge_attempt;

}  // namespace

// A request is at a member, or waits for its next attempt.
class Link::Pending final : public env::Operation {
 public:
  Pending(Link& link, Request request, Done done)
      : link_(link), id_(++link.last_pending_), request_(std::move(request)), done_(std::move(done)),
        created_(link.loop_.now()), timer_(link.loop_) {
    link_.pending_.emplace(id_, this);
    send();
  }
  ~Pending() override { link_.pending_.erase(id_); }

  // Called when a search ends at a member with a leader, or when the name of the member has led to another machine. The
  // writes at other machines end, so that their callers can go on. `former` is the machine in use until now, if any.
  void on_leader_found(const env::Address& former) {
    if (!call_ || request_.repeatable || machine_ == link_.machine_) return;
    timer_.start(machine_ == former ? kLateLeader : Duration::zero(), [this] {
      call_.reset();
      finish(fail(Code::Unknown, "rpc error making call: the request may have been applied; the member at " +
                                     machine_.text() + " has failed"));
    });
  }

  // A write stays at its member, whose answer may still come.
  void on_link_changed() {
    const bool is_at_member = client_ == link_.member_ && machine_ == link_.machine_;
    const bool stays = call_ && (is_at_member || !request_.repeatable);
    if (!done_ || stays) return;
    call_.reset();
    resend_in(Duration::zero());
  }

 private:
  bool can_send() const { return request_.needs_leader ? link_.has_leader_ : link_.member_ != nullptr; }

  // Makes an attempt, or pauses while there is no suitable member.
  void send() {
    if (!can_send()) return resend_in(kResendPause);
    client_ = link_.member_;
    machine_ = client_->machine();
    times_out_at_ = link_.loop_.now() + api::consul::answer_timeout(request_.wait);
    call_ = client_->call(request_.bytes(), api::consul::answer_timeout(request_.wait),
                          [this](Result<wire::Http1Answer> answer) { on_answer(std::move(answer)); });
    if (request_.wait == Duration::zero()) timer_.start(kSlowAnswer, [this] { link_.on_doubt_(); });
  }

  void on_answer(Result<wire::Http1Answer> answer) {
    call_.reset();
    const Attempt attempt = judge_attempt(answer);
    if (attempt == Attempt::Final) return finish(std::move(answer));
    // A working member answers in time, if only with an error. Its probes may still pass a path that drops requests.
    const bool is_unreachable = !answer && (attempt == Attempt::NotApplied || link_.loop_.now() >= times_out_at_);
    if (is_unreachable && client_ == link_.member_) link_.lose(answer.error().message);
    link_.on_doubt_();
    problem_ = answer ? answer->body : answer.error().message;
    if (attempt == Attempt::NotApplied || request_.repeatable) return resend_in(kResendPause);
    finish(fail(Code::Unknown, "rpc error making call: the request may have been applied; " + problem_));
  }

  // After the pause, the request fails if it has found no member, or has got only failures, for its whole patience.
  void resend_in(Duration pause) {
    timer_.start(pause, [this] {
      if (request_.requester.may_have_left()) return finish(fail(Code::Unavailable, "No cluster leader"));
      const Instant now = link_.loop_.now();
      const Instant stuck_since = std::max(created_, request_.needs_leader ? link_.leader_lost_at_ : link_.lost_at_);
      if (!can_send() && now > stuck_since + request_.patience) {
        return finish(fail(Code::Unavailable,
                           link_.member_ ? "No cluster leader" : "No known Consul servers: " + link_.problem_));
      }
      if (!problem_.empty() && now > created_ + request_.wait + request_.patience) {
        return finish(fail(Code::Unavailable, problem_));
      }
      send();
    });
  }

  // The callback may destroy this object.
  void finish(Result<wire::Http1Answer> answer) {
    timer_.cancel();
    std::exchange(done_, nullptr)(std::move(answer));
  }

  Link& link_;
  const uint64_t id_;
  Request request_;
  Done done_;  // null after the result
  const Instant created_;
  std::string problem_;   // of the last failed attempt
  Client client_;         // of the last attempt
  env::Address machine_;  // likewise
  Instant times_out_at_;  // likewise
  std::unique_ptr<env::Operation> call_;
  env::Timer timer_;
};

Link::Link(env::Loop& loop, env::Network& network, Options options, Task on_doubt, Logger log)
    : loop_(loop), network_(network), options_(std::move(options)),
      headers_(api::consul::node_headers(options_.node, options_.address)), on_doubt_(std::move(on_doubt)),
      log_(std::move(log)), rng_(options_.seed), addresses_(options_.seeds), next_(rng_.below(1 << 16)),
      lost_at_(loop.now()), leader_lost_at_(loop.now()), warn_at_(loop.now() + seconds(2)) {}

Link::~Link() = default;

Blob Link::encode(std::string_view method, std::string_view target, std::string_view body, std::string_view token,
                  std::string_view more_headers) const {
  std::string headers = headers_ + api::consul::token_header(token);
  headers += more_headers;
  if (const std::string own = options_.guest_token ? options_.guest_token() : ""; !own.empty()) {
    headers += fmt::format("{}: {}\r\n", api::consul::kAgentTokenHeader, wire::url_encode(own));
  }
  if (!options_.guest_secret.empty())
    headers += fmt::format("{}: {}\r\n", api::consul::kGuestSecretHeader, options_.guest_secret);
  return Blob(api::consul::member_request(method, target, headers, body));
}

std::unique_ptr<env::Operation> Link::send(Request request, Done done) {
  return std::make_unique<Pending>(*this, std::move(request), std::move(done));
}

bool Link::is_down() const { return !member_ && loop_.now() >= lost_at_ + kDownAfter; }

void Link::learn(const std::vector<env::Address>& members) {
  if (members.empty() && options_.seeds.empty()) return;  // the agent would lose its only way to the cluster
  addresses_ = options_.seeds;
  for (const env::Address& address : members) {
    if (addresses_.size() < kMaxAddresses && std::ranges::count(addresses_, address) == 0)
      addresses_.push_back(address);
  }
}

void Link::greet(const env::Address& address, Function<void(Result<>)> done) {
  greeting_.reset();
  if (after_greeting_) after_greeting_(fail(Code::Refused, "a later join has replaced this one"));
  after_greeting_ = std::move(done);
  greeted_ = std::make_shared<api::consul::MemberClient>(loop_, network_, address, options_.memory);
  greeting_ =
      greeted_->call(encode("GET", "/v1/status/leader"), api::consul::kReportTimeout, [this](const auto& answer) {
        Result<> result;
        if (!answer || answer->status != 200) {
          result = fail(Code::Refused,
                        fmt::format("Failed to join: {:.300}", answer ? answer->body : answer.error().message));
        }
        std::exchange(after_greeting_, nullptr)(std::move(result));
      });
}

Link::Client Link::next_candidate() {
  if (has_leader_) {
    if (loop_.now() < spread_at_) return member_;
    spread_at_ = loop_.now() + seconds(rng_.between(kSpreadEveryS / 2, kSpreadEveryS * 3 / 2));
    next_ = rng_.below(addresses_.size());
  }
  if (!member_ && is_in_first_round() && addresses_[next_ % addresses_.size()] == machine_) ++next_;
  const env::Address& address = addresses_[next_++ % addresses_.size()];
  if (member_ && member_->address() == address) {
    // A new client reaches the next machine of a name. Every other turn shows whether the present member still answers.
    probed_namesake_ = !has_leader_ && env::may_name_several(address) && !probed_namesake_;
    if (!probed_namesake_) return member_;
  }
  return std::make_shared<api::consul::MemberClient>(loop_, network_, address, options_.memory);
}

void Link::probe(const Blob& report, Done done) {
  probe_.reset();
  probed_ = next_candidate();
  const bool is_quick = probed_ != member_ && addresses_.size() > 1 && is_in_first_round();
  probe_ = probed_->call(report, is_quick ? kQuickProbe : api::consul::kReportTimeout,
                         [this, done = std::move(done)](Result<wire::Http1Answer> answer) mutable {
                           probe_.reset();
                           judge(std::exchange(probed_, nullptr), answer);
                           done(std::move(answer));
                         });
}

// A pause follows each round over all members.
Duration Link::search_pause() {
  if (failed_probes_ % addresses_.size() != 0 || failed_probes_ == 0) return Duration::zero();
  return milliseconds(rng_.between(200, 500));
}

void Link::judge(const Client& client, const Result<wire::Http1Answer>& answer) {
  // An agent without the right on its node still serves clients that have rights.
  const bool accepted =
      answer && (answer->status == 200 || answer->status == 403 || answer->status == 429 || answer->status == 500);
  if (accepted && judge_attempt(answer) == Attempt::Final && !wire::is_unconfirmed_refusal(*answer)) {
    failed_probes_ = refused_at_probe_ = 0;
    return use(client, true);
  }
  ++failed_probes_;
  if (accepted) {
    // A member without a leader still answers stale reads, so it is better than no member.
    if (!member_ || client == member_) use(client, false);
    return;
  }
  const std::string reason =
      answer ? fmt::format("{}: {}", client->address().text(), answer->body.substr(0, 300)) : answer.error().message;
  if (client == member_) lose(reason);
  if (member_) return;
  // A refusal says more than the silence of another member.
  if (answer) refused_at_probe_ = failed_probes_;
  if (answer || refused_at_probe_ == 0 || failed_probes_ >= refused_at_probe_ + addresses_.size()) problem_ = reason;
  if (loop_.now() < warn_at_ || failed_probes_ < addresses_.size()) return;
  warn_at_ = loop_.now() + kWarningInterval;
  log_.warn("no member takes this agent, so DNS and stale reads get the last known answers: {}", problem_);
}

void Link::use(Client client, bool has_leader) {
  const env::Address former = member_ ? machine_ : env::Address();
  machine_ = client->machine();
  // A new connection to a name goes to another machine if the former one has failed.
  const bool has_moved = client == member_ && machine_ != former;
  if (client == member_ && has_leader == has_leader_ && !has_moved) return;
  if (has_moved) log_.info("lost the member at {}, and using the one at {}", former.text(), machine_.text());
  if (has_leader && (!has_leader_ || has_moved)) {
    for (const auto& [id, pending] : pending_) pending->on_leader_found(former);
  }
  if (client != member_) {
    ++generation_;
    log_.info("using the member at {}", client->address().text());
    spread_at_ = loop_.now() + seconds(rng_.between(kSpreadEveryS / 2, kSpreadEveryS * 3 / 2));
  }
  member_ = std::move(client);
  set_leader(has_leader);
}

void Link::lose(const std::string& reason) {
  log_.info("lost the member at {}", reason);
  problem_ = reason;
  member_ = nullptr;
  lost_at_ = loop_.now();
  set_leader(false);
}

void Link::set_leader(bool has_leader) {
  CHECK(member_ || !has_leader);
  if (has_leader_ && !has_leader) leader_lost_at_ = loop_.now();
  has_leader_ = has_leader;
  for (const auto& [id, pending] : pending_) pending->on_link_changed();
}

}  // namespace witan::agent
