// MemberTable: derives the members and events of a group from its keys. Equal changes give equal events everywhere.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/messages.h"
#include "recipes/messaging/event.h"
#include "recipes/messaging/format.h"

namespace witan::messaging {

// A member is an id key and a member key with the same lease and the same create revision. All other keys, and values
// that cannot be parsed, give no event.
class MemberTable {
 public:
  explicit MemberTable(Keys keys) : keys_(std::move(keys)) {}

  // Replaces the state by a listing of all keys. Returns the members by id.
  std::vector<Member> reset(const std::vector<client::KeyValue>& listing);
  // Applies the changes of whole revisions. The events of one revision are the leaves by id, the joins by id, and the
  // broadcasts by key.
  std::vector<Event> apply(std::span<const client::Event> changes);

  // Null if there is no such member.
  const Member* member(const std::string& id) const;
  // An existing key that keeps this id from joining with this lease; null if there is none.
  const client::KeyValue* obstacle(const std::string& id, LeaseId lease) const;
  const Keys& keys() const { return keys_; }

 private:
  using Ids = std::set<std::string>;

  void apply_revision(std::span<const client::Event> changes, std::vector<Event>& events);
  // Stores or erases a key, and adds the ids that the key affects to `touched`.
  void store(const client::KeyValue& kv, bool deleted, Ids& touched);
  std::optional<Member> derive(const std::string& id) const;

  const Keys keys_;
  std::map<std::string, client::KeyValue> id_keys_;      // by id
  std::map<LeaseId, client::KeyValue> member_keys_;      // by the lease in the name of the key
  std::set<std::pair<LeaseId, std::string>> id_leases_;  // of id_keys_
  std::map<std::string, Member> members_;                // by id
};

}  // namespace witan::messaging
