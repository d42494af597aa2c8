// check_group(): checks the views of a group of the client library, as one observer saw them. The rules:
//
//   content  a view has exactly the members that the store has at the revision which is the number of the view, in the
//            order in which they joined. So views with the same number are equal, for all observers
//   rising   the numbers rise
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct GroupMember {
  std::string key;
  std::string value;
  int64_t joined = 0;  // create revision of the key
  friend bool operator==(const GroupMember&, const GroupMember&) = default;
};

struct GroupView {
  int64_t number = 0;
  std::vector<GroupMember> members;
  friend bool operator==(const GroupView&, const GroupView&) = default;
};

struct GroupHistory {
  std::string observer;
  std::string prefix;            // of the keys of all members
  std::vector<GroupView> views;  // in the order in which the observer saw them
};

std::vector<Violation> check_group(const Truth& truth, const GroupHistory& group);

}  // namespace witan::verify
