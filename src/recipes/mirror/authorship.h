// Authorship: tells the values that a mirror has written into a copy from those of other clients. No I/O.
//
// A mirror may replace a value only if that value is its own, or is set aside. Up to the *checked* revision, this holds
// for all values (audit.h). After that revision, it holds only for the mirror's own writes, which this class remembers
// until the next audit. So each write can have a condition on its key, without a table of all keys.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "client/connection/messages.h"

namespace witan::mirror {

// All revisions are the destination's.
class Authorship {
 public:
  enum class Author : uint8_t {
    Mirror,  // or the value is set aside
    Other,
    Unknown,  // an earlier mirror may have written the value after its last audit
  };

  // `stored_at` is the revision of the stored checkpoint; 0: none.
  Authorship(client::Revision checked, client::Revision stored_at);

  client::Revision checked() const { return checked_; }
  Author author_of(client::Revision revision) const;
  // Whether the mirror has written every revision after checked(), up to `latest`.
  bool has_written_all(client::Revision latest) const;
  bool has_unchecked_transactions() const { return !transactions_.empty(); }
  bool has_unchecked_keys() const { return !keys_.empty(); }
  // Returns the condition under which the mirror may replace or delete `key`.
  client::Compare condition(const std::string& key) const;

  void on_transaction(client::Revision revision) { transactions_.insert(revision); }
  // The transaction at `revision` has written or deleted `key`.
  void on_key(const std::string& key, client::Revision revision) { keys_[key] = revision; }
  // An audit has ended. Requires that no transaction is later than `revision`.
  void on_checked(client::Revision revision);

 private:
  client::Revision checked_;
  const client::Revision first_stored_at_;        // the end of the earlier mirrors' writes
  std::set<client::Revision> transactions_;       // all are above checked_
  std::map<std::string, client::Revision> keys_;  // the last write of each key; all are above checked_
};

}  // namespace witan::mirror
