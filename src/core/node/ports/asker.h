// Asker: a Caller on its way to the state's loop, where its commands are encoded and its queries are judged.
#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "core/auth/check_status.h"
#include "core/node/caller.h"
#include "core/node/client.h"
#include "core/node/outcome.h"
#include "core/node/ports/sender.h"
#include "core/store/feature_level.h"
#include "core/store/past.h"
#include "core/store/store.h"

namespace witan::node {

inline Blob encode_for(const Caller& caller, const store::Body& body) {
  const bool sets_holder = std::holds_alternative<store::LeaseGrant>(body) ||
                           std::holds_alternative<store::SessionOpen>(body) ||
                           std::holds_alternative<store::SessionAttach>(body);
  std::string_view remote;
  if (sets_holder) remote = caller.remote.substr(0, store::LeaseHolder::kMaxAddress);
  return store::encode(store::Command{.header = {.session = caller.session,
                                                 .attach_generation = caller.generation,
                                                 .principals = caller.principals,
                                                 .needs = {caller.needs.begin(), caller.needs.end()},
                                                 .remote = remote},
                                      .body = body});
}

inline NotApplied permission_denied() { return {Refusal::Denied, "permission denied"}; }

class Asker {
 public:
  Asker(const Caller& caller, WallTime now)
      : subject_(auth::subject_of(caller.principals)), sender_(Sender::of(caller)), tried_(caller.tried), now_(now),
        reads_check_status_(std::ranges::contains(caller.principals, auth::kCheckStatusReader)) {}

  // See Caller::tried.
  const auth::TriedCaller* tried() const { return tried_.get(); }
  const Sender& sender() const { return sender_; }

  bool may_read(const store::Store& store, std::span<const store::KeyRange> ranges, store::Revision since) const {
    const std::string_view principals[] = {subject_, auth::kCheckStatusReader};
    const store::Permit permit = store.permit({principals, reads_check_status_ ? size_t{2} : size_t{1}}, now_);
    return std::ranges::all_of(
        ranges, [&](const store::KeyRange& range) { return permit.allows_past({range.begin, range.end}, since); });
  }
  bool may_renew(const store::Store& store, store::LeaseId lease) const {
    return test(store, [&](const store::Permit& permit) { return permit.is_user() && permit.may_use(lease); });
  }
  bool may_list(const store::Store& store, store::LeaseId lease) const {
    return test(store, [&](const store::Permit& permit) { return permit.allows_keys_of(auth::Verb::Read, lease); });
  }
  void read_past(const store::Store& store, store::StampLead lead, PastReader& reader) const {
    const std::string_view subject = subject_;
    const store::Permit permit = store.permit({&subject, 1}, now_);
    reader(store::Past(store, &permit, lead));
  }
  bool may_back_up(const store::Store& store) const {
    return test(store, [](const store::Permit& permit) { return permit.standing().may_back_up(); });
  }

 private:
  template <class Test>
  bool test(const store::Store& store, Test passes) const {
    const std::string_view subject = subject_;
    return !store.access()->settings.enabled || passes(store.permit({&subject, 1}, now_));
  }

  std::string subject_;
  Sender sender_;
  std::shared_ptr<const auth::TriedCaller> tried_;
  WallTime now_;
  bool reads_check_status_;
};

}  // namespace witan::node
