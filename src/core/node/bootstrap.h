// Creates the identity of a member whose data directory is empty, which either founds a cluster or joins one.
#pragma once

#include <memory>
#include <vector>

#include "core/node/founding/server_report.h"
#include "core/node/identity.h"
#include "core/node/node.h"

namespace witan::node {

// Computes the identity of an initial member, with `directory_uuid` unless its initial entry has a UUID. Writes
// nothing. Error: Invalid, with the option that is wrong.
Result<Identity> make_initial_identity(const Options& options, const std::string& directory_uuid);

// Requests the member list from the members in options.initial_cluster, one after the other, until the cluster has a
// member with this member's peer URL (core M6, M6a). Fails after a few rounds.
std::unique_ptr<Preparation> join_cluster(const Options& options, const Environment& environment,
                                          std::string directory_uuid, Function<void(Result<Identity>)> done);

std::vector<Options::Initial> first_members(const std::vector<founding::Founder>& founders);
// The members that the directory knew when it was created.
std::vector<founding::Founder> first_members_of(const Identity& identity);

// Returns a UUID of 128 random bits.
std::string make_uuid(Rng& rng);

}  // namespace witan::node
