// Registration: keeps an instance of a service and its checks in the registry, under each lease of a session.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "services/registry/records.h"

namespace witan::client {

struct RegistrationEntry {
  registry::Service service;
  registry::Probe probe;                                // the kind Manual: no probe
  registry::Status status = registry::Status::Passing;  // of the check that the program sets
  uint64_t token = 0;                                   // differs for all registrations of a session
  bool has_default_node = false;  // a denial may then move the instance to the private node SERVICE@NODE
};

// Each transaction compares and changes a fence key, so that a late copy of a request has no effect.
// A registration replaces an instance that was written before its own first write, and never a later instance.
// docs/internals/formats/registry.md lists the keys. All calls and callbacks run on the loop of the Api.
class Registration {
 public:
  // `session` must outlive the registration.
  Registration(Session& session, RegistrationEntry entry);
  // Deletes the keys in the background, unless another registration has replaced the keys.
  ~Registration();
  Registration(const Registration&) = delete;
  Registration& operator=(const Registration&) = delete;

  // Cuts `output` to registry::kMaxOutput bytes.
  void set_status(registry::Status status, std::string output);
  // Calls `done` once, as soon as the latest status was written under the present lease. Errors: Invalid if readers
  // would reject the entry; Exists if a later instance kept the status from being written; Timeout; or the refusal of a
  // server.
  void confirm(Duration timeout, Function<void(Result<>)> done);

 private:
  class Writer;
  std::shared_ptr<Writer> writer_;  // shared with a listener of the session, until the keys are deleted
};

}  // namespace witan::client
