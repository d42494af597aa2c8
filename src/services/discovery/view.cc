#include "services/discovery/view.h"

#include <algorithm>
#include <iterator>

#include "foundation/base/planted.h"

namespace witan::discovery {
namespace {

registry::Source source_of(std::string_view key, const store::Version& version) {
  return {std::string(key), version.create_revision.value, version.mod_revision.value};
}

}  // namespace

store::KeyRange prefix_range(std::string_view prefix) {
  std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (!end.empty()) end.back() = static_cast<char>(end.back() + 1);
  return {std::string(prefix), std::move(end)};
}

std::string topic_of(registry::Subject subject, std::string_view name) {
  return static_cast<char>('0' + static_cast<int>(subject)) + registry::segment(name);
}

std::string topic_of(std::string_view key) { return below("k", key); }

bool View::covers(std::string_view key) const {
  const auto matches = [&](std::string_view prefix) { return key.starts_with(prefix); };
  const registry::Settings& settings = catalog_.settings();
  return matches(registry::kRoot) || matches(settings.kv_root) || std::ranges::any_of(settings.curator, matches) ||
         std::ranges::any_of(settings.endpoints, matches);
}

void View::set(const Blob& key, store::VersionRef version) {
  const std::string_view name = key;
  if (const store::VersionRef before = find(name)) {
    index(name, *before, false);
    if (!version) deregistrations_.on_deleted(name, *before);
  }
  if (version) {
    deregistrations_.on_put(name);
    index(name, *version, true);
    const std::optional<std::string> opened = seal_.opened(name, version->value);
    catalog_.put(source_of(name, *version), opened ? std::string_view(*opened) : version->value.view());
    keys_.insert_or_assign(key, std::move(version));
  } else {
    catalog_.erase(name);
    keys_.erase(name);
  }
  if (name.starts_with(kAttributes)) touch(topic_of(name.substr(kAttributes.size())));
  if (name.starts_with(kv_root()) || name.starts_with(kSessions) || name == kCaRoot) touch(topic_of(name));
  if (name.starts_with(kMesh)) touch(topic_of(name));
  if (name.starts_with(kEvents)) touch(topic_of(kEvents));
  if (name.starts_with(kPreparedQueries)) touch(topic_of(kPreparedQueries));
}

void View::set_acl(const Blob& key, const Blob& acl) {
  if (!key.view().starts_with(kv_root())) return;
  const auto before = acls_.find(key);
  if (acl.view() == (before == acls_.end() ? std::string_view() : before->second.view())) return;
  acl.view().empty() ? acls_.erase(key) : acls_.insert_or_assign(key, acl);
  touch(topic_of(key.view()));
}

void View::index(std::string_view key, const store::Version& version, bool present) {
  const auto depend_on = [&](std::string other) {
    const std::pair link(std::move(other), std::string(key));
    dependents_.erase(link);
    if (present) dependents_.insert(link);
  };
  if (key.starts_with(kAttributes)) {
    const Attributes attributes = decode_attributes(version.value);
    if (!attributes.session.empty()) depend_on(session_key(attributes.session));
  } else if (key.starts_with(kSessions)) {
    const SessionPtr session = decode_session(source_of(key, version), version.value);
    if (!session) return;
    for (const std::string& check : session->checks()) depend_on(registry::check_key(session->node, check));
    size_t& count = session_counts_[session->subject];
    count = present ? count + 1 : count - 1;
    if (count == 0) session_counts_.erase(session->subject);
    sessions_.erase(session->source.key);
    if (present) sessions_.insert_or_assign(std::string(key), session);
  }
}

void View::set_membership(Membership membership) {
  if (membership.members != membership_.members) catalog_.set_members(membership.members);
  membership_ = std::move(membership);
}

void View::set_seal(CheckSeal seal) {
  seal_ = std::move(seal);
  for (const registry::CheckPtr& check : catalog_.checks()) {
    if (!check->probe.sealed.empty()) set(Blob(check->source.key), find(check->source.key));
  }
}

void View::advance(store::Revision revision) {
  if (!ready()) {
    if (!planted(Bug::WakeUpLostAtRebuild)) horizon_ = revision;
    catalog_.observe([this](registry::Subject subject, std::string_view name) { touch(topic_of(subject, name)); });
  }
  revision_ = revision;
  deregistrations_.end_revision();
  if (last_change_.size() > options_.max_topics) forget_old_topics();
}

void View::adopt_changes(const View& past) {
  if (past.revision_ < horizon_ || past.horizon_ >= horizon_) return;
  for (const auto& [topic, revision] : past.last_change_) note_change(topic, revision);
  // The history has no changes of the membership. Only a server of `consul agent` has a key that changes with it.
  if (!options_.own_node || past.last_change_.contains(topic_of(registry::Subject::Nodes))) {
    for (const auto subject : {registry::Subject::Nodes, registry::Subject::Checks})
      note_change(topic_of(subject), horizon_);
    for (const auto subject : {registry::Subject::Service, registry::Subject::Health})
      note_change(topic_of(subject, registry::kMemberService), horizon_);
  }
  horizon_ = past.horizon_;
  if (last_change_.size() > options_.max_topics) forget_old_topics();
}

void View::touch(std::string topic) {
  if (!ready()) return;
  note_change(topic, revision_ + 1);
  changed_.insert(std::move(topic));
}

void View::note_change(const std::string& topic, store::Revision revision) {
  auto& [name, last] = *last_change_.try_emplace(topic).first;
  if (last > revision) return;
  by_revision_.erase({last, name});
  last = revision;
  by_revision_.emplace_hint(by_revision_.end(), last, name);
}

// Forgets the older half.
void View::forget_old_topics() {
  horizon_ = std::next(by_revision_.begin(), std::ssize(by_revision_) / 2)->first;
  by_revision_.erase(by_revision_.begin(), by_revision_.lower_bound({horizon_ + 1, ""}));
  std::erase_if(last_change_, [this](const auto& change) { return change.second <= horizon_; });
}

bool View::changed_after(const store::KeyRange& topics, store::Revision revision) const {
  // A change of the membership has no revision (core T4), so it counts only when the next revision exists.
  if (revision >= revision_) return false;
  if (revision < horizon_) return true;
  // A prefix can have many deleted keys, and an old revision many later changes. Either list gives the answer, so the
  // two are read in turns until the shorter one ends.
  auto newest = by_revision_.rbegin();
  for (auto it = last_change_.lower_bound(topics.begin); it != last_change_.end() && topics.contains(it->first); ++it) {
    if (newest->first <= revision) return false;
    if (it->second > revision || topics.contains(newest->second)) return true;
    ++newest;
  }
  return false;
}

store::VersionRef View::find(std::string_view key) const {
  const auto it = keys_.find(key);
  return it == keys_.end() ? store::VersionRef() : it->second;
}

std::ranges::subrange<View::Keys::Iterator> View::keys_in(const store::KeyRange& range) const {
  if (range.empty()) return {keys_.end(), keys_.end()};
  return {keys_.lower_bound(range.begin), range.end.empty() ? keys_.end() : keys_.lower_bound(range.end)};
}

SessionPtr View::session(std::string_view id) const {
  const auto it = sessions_.find(session_key(id));
  return it == sessions_.end() ? nullptr : it->second;
}

size_t View::sessions_of(std::string_view subject) const {
  const auto it = session_counts_.find(subject);
  return it == session_counts_.end() ? 0 : it->second;
}

std::vector<SessionPtr> View::sessions() const {
  std::vector<SessionPtr> all;
  for (const auto& [key, session] : sessions_) all.push_back(session);
  return all;
}

std::vector<std::string> View::dependents(std::string_view key) const {
  std::vector<std::string> found;
  for (auto it = dependents_.lower_bound({std::string(key), ""}); it != dependents_.end() && it->first == key; ++it) {
    found.push_back(it->second);
  }
  return found;
}

}  // namespace witan::discovery
