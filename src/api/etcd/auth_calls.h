// The steps that the calls of the service Auth share.
#pragma once

#include <string>
#include <string_view>

#include "api/etcd/service.h"
#include "core/auth/tables.h"
#include "foundation/base/function.h"

namespace witan::api::etcd {

// The result of a plan that ends with one of etcd's errors.
Result<> refuse_with(Error error);
// The status for an error of TableChanges or Passwords.
Status status_of_access(const witan::Error& error);
// Errors: `empty`, or Invalid for a name that is too long.
Result<> check_name(std::string_view name, Error empty);
// A step of a plan. Error: that for RoleNotFound.
Result<> give_role(const auth::Tables& tables, auth::User& user, const std::string& role);
// Sends a response that has only a header, as all responses to changes do.
void reply_with_header(Service& service, CallKey call);

// Commits the plan as the caller of `call`, and answers the call. After success, `reply` sends the answer.
void change_tables(Service& service, CallKey call, TableChanges::Plan plan,
                   Function<void(Service&, CallKey)> reply = &reply_with_header);
// Calls `answer` with current tables. A caller without the rights of root gets an error if `is_own` is null or returns
// false for the caller's record.
void read_tables(Service& service, CallKey call, Function<bool(const auth::User&)> is_own,
                 Function<void(const auth::Tables&)> answer);

}  // namespace witan::api::etcd
