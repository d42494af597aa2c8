// Reads and changes nodes, instances and checks through a Draft. The endpoints of the agent and of the catalog,
// /v1/txn, the Reaper and the CheckRunner share these functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "services/discovery/definitions.h"
#include "services/discovery/draft.h"
#include "services/discovery/identity.h"

namespace witan::discovery {

// These three also find derived and foreign records.
std::optional<registry::Node> find_node(Draft& draft, std::string_view name);
std::optional<registry::Service> find_service(Draft& draft, std::string_view node, std::string_view id);
std::optional<registry::Check> find_check(Draft& draft, std::string_view node, std::string_view id);

// Each does nothing if the key has this record already. Error: OutOfRange, above registry::kMaxValue.
Result<> put_node(Draft& draft, const registry::Node& node);
Result<> put_service(Draft& draft, const registry::Service& service);
// A change of only the status and the output is committed at the memory quota, too.
Result<> put_check(Draft& draft, const registry::Check& check);
// Further errors: Refused, if the status is invalid, or if the node or the instance of the check does not exist.
Result<> put_catalog_check(Draft& draft, const CheckDefinition& definition);

// Each also deletes the entries and ends the sessions that depend on the record. Only writable records are deleted.
void delete_node(Draft& draft, std::string_view name);
void delete_service(Draft& draft, std::string_view node, std::string_view id);
void delete_check(Draft& draft, std::string_view node, std::string_view id);

// True if a session depends on a check of this instance.
bool has_bound_session(const View& view, std::string_view node, std::string_view service_id);
// True if a record of a client agent would give a service the control of a check that another writer has stored, and on
// which a session depends. The agent does not know that check, so it has not demanded the right on the check.
bool takes_over_session(Draft& draft, const std::string& key, std::string_view value);

// True if a result must be written: a new status at once, and new output alone at most every five minutes. The first
// output is written at once, too.
bool is_worth_writing(const View& view, const registry::Check& check, registry::Status status, std::string_view output,
                      WallTime now);
// Records a result of a check that find_check() has returned, and restarts its TTL. A new status is logged with
// `cause`, which must contain no secret.
void report(Draft& draft, registry::Check check, registry::Status status, std::string_view output,
            std::string_view cause = "reported");

// Error: Invalid, for serfHealth in a client agent.
Result<> check_id_is_free(const View& view, std::string_view id);
// A check that exists keeps its status and its output. Errors: OutOfRange; Invalid; NotFound, for the instance of a
// check.
Result<> register_on(Draft& draft, const AgentNode& node, Registration registration);

}  // namespace witan::discovery
