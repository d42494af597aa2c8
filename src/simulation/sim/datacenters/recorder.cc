#include "simulation/sim/datacenters/recorder.h"

#include <utility>

#include <absl/strings/str_split.h>

#include "core/auth/judge.h"
#include "core/store/snapshot.h"
#include "services/mesh/config_entries.h"

namespace witan::sim::datacenters {
namespace {

// The API loops of a running member have a state at most this long after the state machine.
constexpr Duration kDeliveryTime = milliseconds(20);

std::string intentions_key() { return mesh::entry_key(mesh::kServiceIntentions, kDestination); }

model::Names linked_rights(const auth::Tables& tables, const auth::Links& links) {
  model::Names rights;
  for (const std::string& id : links.policies) {
    if (const auth::Policy* const policy = tables.policy(id)) rights.insert(policy->name);
  }
  for (const auth::Identity& service : links.services) rights.insert(service.name);
  return rights;
}

// Ignores the expiry of the token.
model::Names compiled_rights(const auth::Judge& judge, const auth::Token& token) {
  const auth::RightsPtr rights = judge.standing_if_enabled(auth::token_subject(token.accessor), WallTime()).rights;
  model::Names names;
  for (const char* const right : kRights) {
    if (rights->allows(auth::Resource::Entry, auth::Verb::Read, right)) names.insert(right);
  }
  for (const char* const service : kServices) {
    if (rights->allows(auth::Resource::Service, auth::Verb::Write, service)) names.insert(service);
  }
  return names;
}

// Returns the number of a token, or kTokens for the management token. A secondary stores only the hashes of the secrets
// until its access control is on.
size_t number_of(const auth::Token& token) {
  for (size_t number = 0; number < kTokens; ++number) {
    const std::string secret = secret_of(number);
    if (token.secret == secret || token.secret == auth::hashed_secret(secret)) return number;
  }
  return kTokens;
}

// The ids of a token's roles come from its description, where the Administrator has written them. So the model does not
// depend on the links that the product maintains.
model::State state_of(const auth::TablesPtr& tables, const std::string& intentions) {
  model::State state;
  const auth::Judge judge(tables);
  for (const auth::Role& role : tables->roles) state.roles[role.id] = linked_rights(*tables, role.links);
  for (const auth::Token& stored : tables->tokens) {
    const size_t number = number_of(stored);
    if (number == kTokens) continue;
    model::Token& token = state.tokens[secret_of(number)];
    token.roles = absl::StrSplit(stored.description, ' ', absl::SkipEmpty());
    token.rights = linked_rights(*tables, stored.links);
    token.local = stored.local;
    if (number != kReplicationToken) token.compiled = compiled_rights(judge, stored);
    if (stored.expires_at_ms != 0) token.expires = Instant() + milliseconds(stored.expires_at_ms - Clock::right({}).ms);
  }
  if (intentions.empty()) return state;
  const mesh::ConfigEntry entry = mesh::decode_config_entry(intentions_key(), intentions).value();
  for (const mesh::Intention& intention : entry.sources) state.intentions[intention.source] = intention.allows;
  return state;
}

// The encoder needs a mutable store only for its pin, which ends within this call.
std::string snapshot_of(const store::Store& store) {
  constexpr size_t kSlice = size_t{1} << 20;
  store::SnapshotEncoder encoder(const_cast<store::Store&>(store));
  std::string bytes;
  for (bool more = true; more;) more = encoder.next(kSlice, bytes);
  return bytes;
}

}  // namespace

class Recorder::MemberObserver final : public node::Observer {
 public:
  MemberObserver(Recorder& recorder, MachineId member) : recorder_(recorder), member_(member) {}

  void applied(const raft::Entry&, const store::Store& store, const store::ChangeBatchPtr&) override {
    recorder_.on_state(member_, store);
  }
  void replaced(raft::Index, const store::Store& store) override { recorder_.on_state(member_, store); }
  void raft_status(const raft::Status&) override {}
  void configuration(const raft::Configuration&) override {}

 private:
  Recorder& recorder_;
  const MachineId member_;
};

Recorder::Recorder(const Scheduler& scheduler, model::History& history, Datacenter datacenter)
    : scheduler_(scheduler), history_(history), datacenter_(datacenter) {}

Recorder::~Recorder() = default;

node::Observer& Recorder::observe(MachineId member) {
  return *observers_.emplace_back(std::make_unique<MemberObserver>(*this, member));
}

void Recorder::on_pause(MachineId member, Duration span) {
  for (model::Period& period : history_.periods) {
    const bool is_ending = period.end >= scheduler_.now() && period.end != Instant::never();
    if (period.member == member && is_ending) period.end = period.end + span;
  }
}

void Recorder::on_state(MachineId member, const store::Store& store) {
  record(member, store, kDeliveryTime);
  if (store.applied_index() <= committed_index_) return;
  committed_index_ = store.applied_index();
  record(model::Period::kCommitted, store, Duration::zero());
  if (wants_backup_) backups_.push_back(snapshot_of(store));
  wants_backup_ = false;
}

void Recorder::record(MachineId member, const store::Store& store, Duration overlap) {
  const store::VersionRef entry = store.get(intentions_key());
  const std::string intentions(entry ? entry->value.view() : "");
  Seen& seen = seen_[member];
  if (seen.tables == store.access() && seen.intentions == intentions) return;
  seen = {store.access(), intentions};
  const Instant now = scheduler_.now();
  for (model::Period& period : history_.periods) {
    const bool is_own = period.datacenter == datacenter_ && period.member == member;
    if (is_own && period.end == Instant::never()) period.end = now + overlap;
  }
  history_.periods.push_back({datacenter_, member, now, Instant::never(), state_of(seen.tables, intentions)});
}

}  // namespace witan::sim::datacenters
