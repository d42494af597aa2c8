#include "client/connection/state_proof.h"

#include <utility>

namespace witan::client {
namespace {

constexpr Duration kBaseCountTimeout = seconds(5);

}  // namespace

StateProof::StateProof(Api& api, Claim claim, Api::Done<Outcome> done)
    : api_(api), claim_(std::move(claim)), done_(std::move(done)) {
  if (claim_.keys) {
    read_keys();
    return;
  }
  const RangeRequest count{
      .key = claim_.key, .range_end = claim_.range_end, .revision = claim_.base, .count_only = true};
  api_.range(count, kBaseCountTimeout, guard_.wrap([this](const Result<RangeResponse>& response) {
    if (!response && is_passing(response.error())) return finish(Outcome{.verdict = Verdict::Undecided});
    if (!response) return finish(response.error());
    claim_.keys = response->count;
    read_keys();
  }));
}

void StateProof::read_keys() {
  pager_.emplace(api_, RangeRequest{.key = claim_.key, .range_end = claim_.range_end, .keys_only = true});
  pager_->read_rest([this](const Result<RangeResponse>& page) { on_page(page); });
}

void StateProof::on_page(const Result<RangeResponse>& page) {
  // A compaction between two pages does not concern the base, whose keys are counted.
  if (!page && page.error().code == Code::OutOfRange) return finish(Outcome{.verdict = Verdict::Undecided});
  if (!page) return finish(page.error());
  if (pager_->revision() < claim_.target) return finish(Outcome{.verdict = Verdict::Undecided});
  for (const KeyValue& kv : page->kvs) {
    if (kv.mod_revision > claim_.base) return finish(Outcome{.verdict = Verdict::Changed});
  }
  if (page->more) return;
  if (pager_->keys() != *claim_.keys) return finish(Outcome{.verdict = Verdict::Changed});
  finish(Outcome{.verdict = Verdict::Unchanged,
                 .revision = pager_->revision(),
                 .cluster = pager_->cluster(),
                 .keys = pager_->keys()});
}

void StateProof::finish(Result<Outcome> outcome) {
  pager_.reset();
  auto done = std::move(done_);
  done(std::move(outcome));
}

}  // namespace witan::client
