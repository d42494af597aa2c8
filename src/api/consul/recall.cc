#include "api/consul/recall.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <iterator>

namespace witan::api::consul {
namespace {

constexpr size_t kRecalledAtOnce = 256;              // keys or revisions
constexpr size_t kLargestRecalledRevision = 10'240;  // changes; as many as LiveView applies in one turn

}  // namespace

bool Recall::request(store::Revision index) {
  const View& view = live_.view();
  CHECK(index < view.horizon());
  if (index < floor_) return false;
  if (run_) return true;
  // Each recall reaches at least twice as far as the last one, so that many different indexes cause few recalls.
  const store::Revision from =
      std::max(floor_, std::min(index, store::Revision(view.horizon().value - 2 * last_span_)));
  last_span_ = view.horizon().value - from.value;
  run_ = std::make_unique<Run>();
  run_->from = from;
  run_->to = view.horizon();
  run_->past = std::make_unique<View>(view.options(), view.catalog().settings());
  run_->past->set_membership(view.membership());
  deadline_.start(kPatience, [this] { give_up(); });
  // Only a read of the history tells the compacted revision.
  read_history(from, 1, &Recall::read_keys);
  return true;
}

std::vector<store::KeyRange> Recall::registry_ranges() const {
  const registry::Settings& settings = run_->past->catalog().settings();
  std::vector<store::KeyRange> ranges = {prefix_range(registry::kRoot)};
  std::ranges::transform(settings.curator, std::back_inserter(ranges), prefix_range);
  std::ranges::transform(settings.endpoints, std::back_inserter(ranges), prefix_range);
  return ranges;
}

void Recall::read_history(store::Revision from, size_t batches, void (Recall::*then)(const node::History&)) {
  node::HistoryRequest request{registry_ranges(), from, batches};
  request.ranges.push_back(prefix_range(run_->past->kv_root()));
  member_.history(node::Caller::member(), std::move(request),
                  run_->guard.wrap([this, then](node::Answer<node::History> history) {
                    if (!history) return give_up();
                    if (history->was_compacted) return end(std::max(history->compacted, run_->from + 1));
                    (this->*then)(*history);
                  }));
}

void Recall::read_keys(const node::History& /*probe*/) {
  const std::vector<store::KeyRange> ranges = registry_ranges();
  store::Txn read;
  for (const store::KeyRange& range : ranges)
    read.success.push_back({store::Range{.range = {range.begin, range.end}, .revision = run_->from}});
  auto on_read = [this](node::Answer<node::Done> answer) {
    if (!answer || answer->reply.failure) return give_up();
    for (store::OperationResult& result : std::get<store::TxnResult>(answer->reply.result).results) {
      std::ranges::move(std::get<store::RangeResult>(result.what).items, std::back_inserter(run_->keys));
    }
    std::ranges::reverse(run_->keys);
    build_slice();
  };
  member_.read(node::Caller::member(), read, node::Consistency::Local, {.wanted = run_->guard.watch()},
               run_->guard.wrap(on_read));
}

void Recall::build_slice() {
  std::vector<store::KeyVersion>& keys = run_->keys;
  for (size_t n = 0; n < kRecalledAtOnce && !keys.empty(); ++n, keys.pop_back())
    run_->past->set(keys.back().key, keys.back().version);
  if (!keys.empty()) return loop_.post(run_->guard.wrap([this] { build_slice(); }));
  run_->past->advance(run_->from);
  read_history(run_->from + 1, kRecalledAtOnce, &Recall::replay);
}

void Recall::replay(const node::History& history) {
  View& past = *run_->past;
  for (const store::ChangeBatchPtr& batch : history.batches) {
    if (batch->revision > run_->to) break;
    // Other settings give the keys another meaning, and a huge revision would hold up the loop.
    const auto sets_settings = [](const store::Change& change) { return change.key.view() == registry::kSettings; };
    if (batch->changes.size() > kLargestRecalledRevision || std::ranges::any_of(batch->changes, sets_settings))
      return end(batch->revision);
    past.advance(store::Revision(batch->revision.value - 1));  // a view dates each change at its next revision
    for (const store::Change& change : batch->changes) {
      if (past.covers(change.key)) past.set(change.key, change.after);
    }
  }
  past.take_changed();  // no query waits on that view, so the list would only grow
  if (history.through < run_->to) return read_history(history.through + 1, kRecalledAtOnce, &Recall::replay);
  past.advance(run_->to);
  live_.adopt_changes(past);
  // The horizon stays higher if the changes are more than a view remembers.
  end(live_.view().horizon() > run_->from ? live_.view().horizon() : floor_);
}

void Recall::end(store::Revision floor) {
  floor_ = std::max(floor_, floor);
  deadline_.cancel();
  run_.reset();
  on_ended_();
}

}  // namespace witan::api::consul
