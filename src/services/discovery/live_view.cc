#include "services/discovery/live_view.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/store/feature_level.h"

namespace witan::discovery {
namespace {

constexpr size_t kKeysInSlice = 256;
constexpr size_t kMaxWaitingBatches = 100'000;  // more are dropped, like a gap
constexpr size_t kEntriesRange = 2;             // among the ranges of load()
constexpr Duration kLoadRetry = milliseconds(100);

registry::Settings settings_in(const store::VersionRef& version) {
  return version ? registry::decode_settings(version->value).value_or(registry::Settings()) : registry::Settings();
}

}  // namespace

Error error_of(const node::NotApplied& refusal) {
  switch (refusal.refusal) {
    case node::Refusal::NoLeader:
    case node::Refusal::LeaderChanged:
    case node::Refusal::Timeout: return {Code::Unavailable, "No cluster leader"};
    case node::Refusal::NoMemory:
    case node::Refusal::TooManyRequests: return {Code::Exhausted, "RPC rate limit exceeded"};
    case node::Refusal::TooLarge: return {Code::OutOfRange, refusal.message};
    case node::Refusal::Denied: return {Code::Refused, "Permission denied"};
    case node::Refusal::Stopping:
    case node::Refusal::Other: break;
  }
  return {Code::Unavailable, refusal.message};
}

LiveView::LiveView(env::Loop& loop, node::StateClient& client, const Options& options)
    : loop_(loop), client_(client), options_(options), view_(std::make_unique<View>(options, registry::Settings())) {
  client_.listen(*this);
  read_members();
  load({});
}

// ---- Building a view

// `settings` are a guess. The read shows the real settings, and is repeated if they differ.
void LiveView::load(registry::Settings settings) {
  loading_ = true;
  batches_.clear();
  if (stopped_) return;
  std::vector<store::KeyRange> ranges = {store::KeyRange::single(registry::kSettings), prefix_range(registry::kRoot),
                                         prefix_range(settings.kv_root)};
  std::ranges::transform(settings.curator, std::back_inserter(ranges), prefix_range);
  std::ranges::transform(settings.endpoints, std::back_inserter(ranges), prefix_range);
  client_.wake_for(ranges);
  store::Txn read;
  for (const store::KeyRange& range : ranges) read.success.push_back({store::Range{.range = {range.begin, range.end}}});
  std::get<store::Range>(read.success[kEntriesRange].what).with_acls = true;
  // The store of a member that has just joined is empty, so the first view needs the leader.
  client_.read(node::Caller::member(), read,
               view_->ready() ? node::Consistency::Local : node::Consistency::Linearizable, {.wanted = guard_.watch()},
               guard_.wrap([this, settings = std::move(settings)](node::Answer<node::Done> answer) mutable {
                 on_loaded(std::move(settings), std::move(answer));
               }));
}

void LiveView::on_loaded(registry::Settings settings, node::Answer<node::Done> answer) {
  if (!answer || answer->reply.failure) return load_timer_.start(kLoadRetry, [this, settings] { load(settings); });
  auto& results = std::get<store::TxnResult>(answer->reply.result).results;
  const auto& stored = std::get<store::RangeResult>(results.front().what).items;
  registry::Settings actual = settings_in(stored.empty() ? store::VersionRef() : stored.front().version);
  if (actual != settings) return load(std::move(actual));
  loaded_acls_ = std::move(std::get<store::RangeResult>(results[kEntriesRange].what).acls);
  for (store::OperationResult& result : results) {
    std::ranges::move(std::get<store::RangeResult>(result.what).items, std::back_inserter(loaded_));
  }
  // The keys are taken from the back. In ascending order, the first entry of an implied node does not change.
  std::ranges::reverse(loaded_);
  loaded_revision_ = answer->reply.revision;
  next_ = std::make_unique<View>(options_, std::move(settings));
  next_->set_seal(present_seal());
  build_slice();
}

void LiveView::build_slice() {
  for (size_t n = 0; n < kKeysInSlice && !loaded_.empty(); ++n, loaded_.pop_back()) {
    next_->set(loaded_.back().key, std::move(loaded_.back().version));
  }
  for (size_t n = 0; n < kKeysInSlice && !loaded_acls_.empty(); ++n, loaded_acls_.pop_back()) {
    next_->set_acl(loaded_acls_.back().first, loaded_acls_.back().second);
  }
  if (!loaded_.empty() || !loaded_acls_.empty()) return build_later_.schedule();
  loaded_acls_.shrink_to_fit();
  loaded_.shrink_to_fit();
  next_->set_membership(view_->membership());
  next_->advance(loaded_revision_);
  view_ = std::move(next_);
  loading_ = false;
  update_seal();
  for (ViewObserver* observer : observers_) observer->on_replaced();
  rescan();
  apply_slice();
}

// ---- Following changes

void LiveView::on_changes(std::span<const store::ChangeBatchPtr> batches) {
  if (batches_.size() > kMaxWaitingBatches) return on_gap(batches_.front()->revision, batches.back()->revision);
  batches_.insert(batches_.end(), batches.begin(), batches.end());
  apply_slice();
}

void LiveView::on_gap(store::Revision /*from*/, store::Revision to) {
  gap_end_ = std::max(gap_end_, to);
  std::erase_if(batches_, [&](const store::ChangeBatchPtr& batch) { return batch->revision <= to; });
  apply_slice();
}

void LiveView::apply_slice() {
  if (!loading_ && gap_end_ > view_->revision()) load(view_->catalog().settings());
  for (size_t keys = 0; !loading_ && !batches_.empty() && keys < kKeysInSlice;) {
    const store::ChangeBatchPtr batch = std::move(batches_.front());
    batches_.pop_front();
    keys += batch->changes.size();
    if (batch->revision > view_->revision()) apply(*batch);
  }
  if (!loading_ && !batches_.empty()) apply_later_.schedule();
  announce_topics();
  release_lagging();
}

void LiveView::apply(const store::ChangeBatch& batch) {
  std::vector<const store::Change*> covered;
  for (const store::Change& change : batch.changes) {
    if (view_->covers(change.key)) covered.push_back(&change);
    if (change.key.view() != registry::kSettings) continue;
    if (auto settings = settings_in(change.after); settings != view_->catalog().settings()) return load(settings);
  }
  // One revision cannot be applied in slices, but a new view can be built in slices.
  if (covered.size() > 40 * kKeysInSlice) return load(view_->catalog().settings());
  for (const store::Change* change : covered) view_->set(change->key, change->after);
  if (batch.znode_events != nullptr) {
    for (const store::ZnodeEvent& event : *batch.znode_events) {
      view_->set_acl(event.path, event.type == store::ZnodeEvent::Type::Deleted ? Blob() : event.acl);
    }
  }
  view_->advance(batch.revision);
  for (const store::Change* change : covered) {
    for (ViewObserver* observer : observers_) observer->on_key(change->key);
  }
}

// The store of a client agent is private, and the agent publishes no secrets.
CheckSeal LiveView::present_seal() const {
  if (options_.client_agent) return {};
  return {.active = true, .secret = client_.judge().tables().settings.sealing_secret};
}

void LiveView::update_seal() {
  CheckSeal seal = present_seal();
  if (seal == view_->seal()) return;
  view_->set_seal(std::move(seal));
  rescan();
}

void LiveView::on_access() {
  update_seal();
  for (ViewObserver* observer : observers_) observer->on_access();
}

void LiveView::announce_topics() {
  const std::set<std::string> changed = view_->take_changed();
  if (changed.empty()) return;
  for (ViewObserver* observer : observers_) observer->on_topics(changed);
}

void LiveView::rescan() {
  rescan_rest_ = prefix_range(registry::kRoot);
  rescan_later_.schedule();
}

void LiveView::rescan_slice() {
  std::vector<Blob> keys;
  for (const auto& [key, version] : view_->keys_in(rescan_rest_)) {
    if (keys.size() == kKeysInSlice) {
      rescan_rest_.begin = key.view();
      rescan_later_.schedule();
      break;
    }
    keys.push_back(key);
  }
  for (const Blob& key : keys) {
    for (ViewObserver* observer : observers_) observer->on_key(key);
  }
}

// ---- Members

void LiveView::on_view(const node::View& view) {
  leader_lost_ = view.leader == kNoMember ? std::optional(leader_lost_.value_or(loop_.now())) : std::nullopt;
  // No client could renew a check while writes were held. A new view starts the times of all checks again.
  const bool hold_has_ended = held_writes_ && !view.holds_writes;
  held_writes_ = view.holds_writes;
  if (hold_has_ended && !loading_) load(view_->catalog().settings());
  update_seal();
  read_members();
}

void LiveView::on_progress() {
  for (ViewObserver* observer : observers_) observer->on_progress();
}

// An episode begins after work has waited for its patience.
Duration LiveView::leaderless() const {
  const node::MemberProgress progress = client_.progress();
  const Duration stalled =
      progress.serves() ? Duration::zero() : loop_.now() - progress.episode_began + progress.patience;
  return std::max(stalled, leader_lost_ ? loop_.now() - *leader_lost_ : Duration::zero());
}

void LiveView::read_members() {
  if (stopped_) return;
  client_.settled_members(guard_.wrap([this](node::Answer<std::vector<node::MemberInfo>> infos) {
    if (!infos) return;
    Membership membership{.cluster_id = client_.cluster_id(), .holds_writes = client_.view().holds_writes};
    for (const node::MemberInfo& info : *infos) {
      if (info.name.empty()) continue;
      const std::string url = info.peer_urls.empty() ? "" : info.peer_urls.front();
      env::Address address = env::parse_address(url).value_or(env::Address{options_.address});
      if (address.host == "localhost") address.host = "127.0.0.1";  // DNS answers need an address
      membership.members.push_back({.name = info.name,
                                    .id = uuid_text(membership.cluster_id, info.id.value),
                                    .address = std::move(address),
                                    .voter = !info.is_learner});
      if (info.id == client_.view().leader) membership.leader = info.name;
    }
    // A new member publishes its name later, and no node::View announces that.
    if (membership.members.size() < std::max<size_t>(1, infos->size())) {
      members_timer_.start(milliseconds(500), [this] { read_members(); });
    }
    std::ranges::sort(membership.members, {}, &registry::Member::name);
    view_->set_membership(std::move(membership));
    announce_topics();
    for (ViewObserver* observer : observers_) observer->on_membership();
  }));
}

// ---- Linearizable reads

void LiveView::sync(Function<void(Result<>)> done) {
  unsent_syncs_.push_back(std::move(done));
  sync_later_.schedule();
}

void LiveView::send_sync() {
  client_.sync(guard_.wrap([this, callers = std::exchange(unsent_syncs_, {})](auto revision) mutable {
    if (!revision || *revision <= view_->revision()) {
      for (auto& done : callers) done(revision ? Result<>() : Result<>(error_of(revision.error())));
      return;
    }
    const auto group = lagging_.emplace(lagging_.end(), loop_);
    group->revision = *revision;
    group->callers = std::move(callers);
    group->timeout.start(kRequestTimeout, [this, group] {
      for (auto& done : group->callers) done(fail(Code::Unavailable, "Not ready to serve consistent reads"));
      lagging_.erase(group);
    });
  }));
}

void LiveView::release_lagging() {
  for (; !lagging_.empty() && lagging_.front().revision <= view_->revision(); lagging_.pop_front()) {
    for (auto& done : lagging_.front().callers) done(Result<>());
  }
}

}  // namespace witan::discovery
