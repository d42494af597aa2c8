// Caller: on whose behalf an API uses its member. Each call that reads or changes protected data takes one.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "core/auth/judge.h"
#include "core/auth/trial.h"
#include "core/node/requester.h"
#include "core/store/types.h"

namespace witan::node {

// The views are not needed after the call. The default is a caller without credentials.
struct Caller {
  store::LeaseId session;  // of ZooKeeper, with the generation of its attach
  uint64_t generation = 0;
  std::vector<std::string_view> principals;  // see store::Header
  std::span<const auth::Need> needs;         // likewise; requires that access control is on
  Requester requester{};                     // only for writes
  std::string_view remote{};                 // the client's address with its port; empty: unknown
  // Set during a trial of access control: the member notes the rights that this caller lacks for the call.
  std::shared_ptr<const auth::TriedCaller> tried{};
  // The API expects that this write of a session is denied, and the session has no other request in progress (core C7).
  bool expects_denial = false;
  // The reply of a transaction with long ranges may come after later changes and replies (core P4a).
  bool allows_late_reply = false;

  // The user or token; empty for callers without credentials and for the member.
  std::string_view user() const {
    const std::string_view subject = auth::subject_of(principals);
    return subject == auth::kMemberSubject ? std::string_view() : subject;
  }

  // `subject` must outlive the result.
  static Caller of(std::string_view subject) { return subject.empty() ? Caller() : Caller{.principals = {subject}}; }
  static Caller of(std::string_view subject, Requester requester) {
    Caller caller = of(subject);
    caller.requester = std::move(requester);
    return caller;
  }
  // For the member's own work, which no client has asked for.
  static Caller member() { return of(auth::kMemberSubject); }
};

}  // namespace witan::node
