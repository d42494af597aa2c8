// Group: the programs that run now, as all of them know it. They share work by it without asking each other.
//
//   witan::Group group(client, "/groups/workers", {.address = "10.0.0.5:9000"});
//   for (auto view = group.next({}, stop); view; view = group.next(*view, stop)) {
//     if (view->self) work(view->members.size(), *view->self, view->stop_token);
//   }
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class GroupState;
}

struct GroupMember {
  std::string address;
  std::string data;
  Revision joined = 0;  // differs for each member, also for a program that joins again

  friend bool operator==(const GroupMember&, const GroupMember&) = default;
};

// The members of a group at one moment. Views with the same number have equal members on all machines, and a higher
// number is a later view.
//
// Views reach different programs at different times, so two of them can briefly claim the same work. Send `number`
// along with requests to another system, and let that system reject lower numbers than it has seen.
struct GroupView {
  Revision number = 0;               // 0: no view is known yet
  std::vector<GroupMember> members;  // in the order in which they joined
  std::optional<size_t> self;        // the index of this program in `members`; empty if it is not a member
  // Asked to stop when a later view is known, or when this program loses its membership. As with Holding::stop_token(),
  // a std::stop_callback must be short.
  std::stop_token stop_token;
};

struct Membership {
  std::string address = {};  // tells others how to reach this program; must not contain a line feed
  std::string data = {};     // anything else that others need to know
  std::chrono::nanoseconds ttl = std::chrono::seconds(10);  // others remove a program after it was silent for this time
};

// A program is a member as long as this object exists and servers hear of it. When the program loses its membership,
// because no server answered in time or because the process was paused, it learns that no later than the other members
// can, and joins again by itself.
class WITAN_API Group {
 public:
  // Joins the group in the background. Nothing else may be stored below "<name>/".
  Group(const Client& client, const std::string& name, Membership membership);
  // Only observes the group.
  Group(const Client& client, const std::string& name);
  // Leaves the group in the background.
  ~Group();
  Group(Group&&) noexcept;
  Group& operator=(Group&&) noexcept;

  // Waits until the latest view differs from `known`, or until this program has joined or lost its membership, and
  // returns the latest view. Views that follow each other quickly may be left out. Begin with an empty GroupView; the
  // first view of a member contains this program. Errors: Timeout if the wait ended; any other error is final.
  Result<GroupView> next(const GroupView& known, const Wait& wait) const;
  // The same without a waiting thread: calls `done` once, unless the result is destroyed before.
  [[nodiscard]] Watch on_next(const GroupView& known, Callback<GroupView> done) const;

  // Returns the last known view at once, also while no server answers.
  GroupView view() const;
  // The time since a server last confirmed that there is no later view. Stays below 10 s while servers answer.
  std::chrono::nanoseconds age() const;

  // Replaces the data of this member in the background. A new view shows the data.
  void update(std::string data) const;
  // Ends the membership in the background. The object continues to observe the group.
  void leave() const;

 private:
  std::unique_ptr<library::GroupState> state_;
};

}  // namespace witan
