#include "core/node/consensus/log_end_query.h"

#include <algorithm>

#include "core/node/calls.h"

namespace witan::node {

LogEndQuery::~LogEndQuery() { driver_.loop().cancel(retry_timer_); }

void LogEndQuery::unanswered(raft::Term term) {
  ++reports_;
  wanted_ = std::max(wanted_.value_or(term), term);
  ask();
}

// The call has the priority of forwarded proposals, so that it arrives after them.
void LogEndQuery::ask() {
  const raft::Status& status = driver_.status();
  if (asking_ || wanted_ != status.term || status.leader == kNoMember) return;
  asking_ = true;
  calls_.call(status.leader, CallKind::LogEnd, peer::Priority::Bulk, encode_term(status.term),
              driver_.options().election,
              [this, reports = reports_](const Result<Blob>& reply) { on_reply(reports, reply); });
}

void LogEndQuery::on_reply(uint64_t reports, const Result<Blob>& reply) {
  if (!reply) {
    retry_timer_ = driver_.loop().call_at(driver_.loop().now() + driver_.options().heartbeat / 2, [this] {
      asking_ = false;
      ask();
    });
    return;
  }
  asking_ = false;
  if (reports != reports_) return ask();  // the reply does not cover later unanswered proposals
  const Result<raft::Index> last = decode_index(reply->view());
  if (last) outcomes_.post(&ProposalOutcomes::log_ends, *wanted_, *last);
  wanted_.reset();  // after a refusal this term has ended, and the next leader's first entry decides
}

}  // namespace witan::node
