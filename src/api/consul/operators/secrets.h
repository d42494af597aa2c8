// The records of `consul snapshot` with secrets: tokens with their policies and roles, and the mesh's authority. No
// I/O.
#pragma once

#include <string>
#include <string_view>
#include "api/consul/operators/archive.h"
#include "core/auth/tables.h"
#include "services/mesh/signer.h"

namespace witan::api::consul {

// For the kinds Authority and Access.
bool is_valid_secret(const ArchiveRecord& record);

// A snapshot has the key of a signer under a constant in place of the cluster's secret, so that another cluster can
// open the key. The secret of the operator still protects the key. Errors: those of mesh::Signer::unseal(); Corrupt.
Result<std::string> signer_for_snapshot(std::string_view stored, const mesh::Secrets& secrets);
Result<std::string> signer_from_snapshot(std::string_view saved, const mesh::Secrets& secrets);

// Returns the value of the record Access; null for a cluster without tokens and policies. The users of etcd and the
// secrets of the cluster are left out.
Blob access_for_snapshot(const auth::Tables& tables);

// Adds one bounded step from `own` towards the policies, roles and tokens of `saved`. Returns false if none is left.
// Removals come last, so that an interrupted restore leaves a token with which it can be repeated.
bool plan_access_step(const auth::Tables& own, const auth::Tables& saved, auth::Change& change);

}  // namespace witan::api::consul
