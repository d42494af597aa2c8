// Group: group membership for client programs. Each member publishes an address and data, and receives numbered views
// of all members. In this file, a member is a program in the group, not a server of the cluster.
//
// A member is the key "<name>/<lease id in hexadecimal>" with the value "<address>\n<data>", under a lease of its own.
// Views leave out all other keys below "<name>/".
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "client/connection/session.h"
#include "client/connection/view_watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

struct GroupMember {
  std::string key;  // never reused: a program that joins again gets a new key
  std::string address;
  std::string data;
  Revision joined = 0;  // create revision of the key

  friend bool operator==(const GroupMember&, const GroupMember&) = default;
};

// The members of a group at one revision of the store. Views with the same number are equal, and a higher number is a
// later view, on all machines.
struct GroupView {
  Revision number = 0;               // 0: no view is known yet
  std::vector<GroupMember> members;  // in the order in which they joined

  friend bool operator==(const GroupView&, const GroupView&) = default;
};

struct GroupEntry {
  std::string address;  // without a line feed
  std::string data;
  Duration ttl = seconds(10);  // of the lease: others remove a silent member after this time
};

// Observes a group. Also joins the group if constructed with a GroupEntry. All calls and callbacks run on the loop of
// the Api.
//
// The number of a view is the revision of the last change of the group, so members that received the same changes have
// the same number. A change of several members in one revision is one view. Views that follow each other quickly may be
// skipped.
//
// A range read does not show the revision of the last deletion, so a view from a read is numbered with the revision of
// the read. A member writes its key and reads at that revision, so that this revision is the group's last change. An
// observer does not write. Its first view, and its first view after a compaction, can therefore have a higher number
// than the equal view of the members.
//
// If the cluster was restored to an older state, the group is read again, and numbers can fall.
//
// A member that loses its lease joins again with a new one. A member whose key was changed or deleted by another
// program writes the key again.
class Group {
 public:
  struct Handlers {
    Function<void()> on_change;    // view() or self() has changed. May destroy the group
    Function<void(Error)> on_end;  // after a refusal (Resumption). The last callback; may destroy the group
  };

  // Observes the group without joining it. `api` must outlive the group.
  Group(Api& api, const std::string& name, Handlers handlers);
  // Joins the group as soon as servers answer. The first view contains this member.
  Group(Api& api, const std::string& name, GroupEntry entry, Handlers handlers);
  // Leaves the group in the background. The Api must then live long enough to send the request.
  ~Group();
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  // The last known view, which is kept while no server answers.
  const GroupView& view() const { return view_; }
  // The last time at which view() is known to have been current. Advances every few seconds while servers answer.
  Instant confirmed() const { return confirmed_; }

  // The index of this member in view(). Null before the program has joined, after leave(), and after the local deadline
  // of the lease. The local deadline passes before the servers can expire the lease. Every call compares the clock with
  // the deadline.
  std::optional<size_t> self() const;
  // Replaces the data of this member, in the background. Requires a group that was made with a GroupEntry.
  void update(std::string data);
  // Ends the membership in the background, and continues to observe.
  void leave();

  // The lease of the membership; null for an observer.
  Session* session() const { return session_.get(); }

 private:
  // The key of this member under the present lease, as the last response or event showed it.
  struct Own {
    LeaseId lease = 0;
    std::string key;
    Revision known_at = 0;             // the revision of that response or event
    Revision mod_revision = 0;         // 0: the key does not exist
    std::optional<std::string> value;  // null if there is no key with this lease
  };

  bool joins() const { return session_ != nullptr && !session_->closed(); }
  std::string value() const { return entry_.address + "\n" + entry_.data; }

  bool waits_after(const Error& error) const {
    return api_.resumption().waits(error, view_.number == 0 ? Life::Starting : Life::Running);
  }

  template <class Next>
  auto then(Next next);
  void proceed();
  // Ignores the requests that are under way, and ends the backoff.
  void drop_requests();
  void restart();
  void retry();
  // Reads all keys at `revision` (0: the latest), which has all changes that were acknowledged before `sent`.
  void read(Revision revision, Instant sent);
  // Collects the members of a page, and adopts them after the last page.
  void on_page(const Result<RangeResponse>& page, Instant sent);
  void write(LeaseId lease);
  void on_write(const TxnResponse& response, std::string written, Instant sent);
  void on_failure(const Error& error);
  // Makes listed_ the view, and starts the watch.
  void adopt(Instant sent);
  // Applies changes to the view, and repairs the key of this member.
  void on_batch(const ViewBatch& batch);
  // Reads the group again, or ends after a refusal.
  void on_watch_end(const ViewEnd& end_of_watch);
  void learn(Revision revision, const KeyValue& own);
  void notify();
  void end(Error error);

  Api& api_;
  const std::string prefix_;  // "<name>/"
  GroupEntry entry_;
  Handlers handlers_;
  GroupView view_;
  std::unique_ptr<Session> session_;  // null for an observer
  Session::ListenerId listener_ = 0;
  Own own_;
  bool busy_ = false;   // a request or a backoff is in progress, or the group has ended
  uint64_t step_ = 0;   // number of the last request; the results of earlier requests are ignored
  Instant last_write_;  // when a write last succeeded
  Instant confirmed_;
  env::TimerId timer_ = 0;            // ends the backoff
  std::optional<Pager> pager_;        // during a read
  std::vector<GroupMember> listed_;   // of its pages so far
  std::unique_ptr<ViewWatch> watch_;  // of all keys below the name; null until they were read
  Backoff backoff_;
  Guard guard_;
};

}  // namespace witan::client
