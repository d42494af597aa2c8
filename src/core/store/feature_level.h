// Feature levels (core C5). The level of a state decides which commands may be logged, and by which rules they are
// applied. docs/internals/formats/command.md lists the rules of each level.
//
// The rules of a released level never change. New behaviour of apply, of the digest or of snapshots needs a new
// constant here, and a condition on State::level() where the behaviour differs.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "foundation/base/blob.h"

namespace witan::store {

struct Command;

inline constexpr uint32_t kFeatureOfZnodes = 2;  // sessions and znodes; the level of release a93e439
// Leases whose keys are deleted by several entries, new sessions during NOSPACE, and writes to /zookeeper/config.
inline constexpr uint32_t kFeatureOfEnding = 3;
inline constexpr uint32_t kFeatureOfConsul = 4;  // leases of Consul's sessions; the level of release 2e35ca0
inline constexpr uint32_t kFeatureOfLevels = 5;  // the level is part of the digest
inline constexpr uint32_t kFeatureOfHealth = 5;  // transactions and leases with `despite_quota`
inline constexpr uint32_t kFeatureOfAccess = 6;  // users, roles and tokens; leases with owners
// The trial of access control, sealed secrets of checks, the holders of leases, and the rights on parents of znodes and
// on the members' settings.
inline constexpr uint32_t kFeatureOfTrial = 7;
inline constexpr uint32_t kFeatureOfSealedChecks = 7;
inline constexpr uint32_t kFeatureOfHolders = 7;
inline constexpr uint32_t kFeatureOfNarrowRights = 7;
inline constexpr uint32_t kFeatureOfQuotas = 8;  // quotas of prefixes
// The commands Revert and BackupNote, the past of access lists, and backups in the container of etcd.
inline constexpr uint32_t kFeatureOfRecovery = 9;
inline constexpr uint32_t kFeatureOfLogins = 10;  // Consul's auth methods, binding rules and templated policies
// A restored cluster logs a jump of its revision, and records the revisions that it has skipped (core B5).
inline constexpr uint32_t kFeatureOfRestores = 11;
// Limits on the memory of a prefix, and writes that repair a prefix at its quota (core S8).
inline constexpr uint32_t kFeatureOfTenants = 11;
// An undo handles the parents of znodes within the rights of its caller (core U1).
inline constexpr uint32_t kFeatureOfParentUndo = 11;
// The explicit denials of a token with `acl = "write"` bind that token (core C6).
inline constexpr uint32_t kFeatureOfDenials = 11;
// The further credentials of `witan grant`, the roles for backups and compaction, and the end of the renewals of a
// revoked user's ZooKeeper sessions (core C6a, L6b).
inline constexpr uint32_t kFeatureOfGrants = 12;
// The record of the backups says whether the newest one is an unconfirmed download (core B8).
inline constexpr uint32_t kFeatureOfDownloads = 13;
// The mark that reaches this level skips lease ids by the clock (core L1a).
inline constexpr uint32_t kFeatureOfFreshIds = 13;
// The state remembers the longest TTL, and root can repair data while writes are held after a restore (core B6).
inline constexpr uint32_t kFeatureOfLongestTtl = 14;
inline constexpr uint32_t kFeatureOfRepairs = 14;
// The promotion of a mirror's copy raises the revision (core B7).
inline constexpr uint32_t kFeatureOfPromotions = 14;
// The ACLs of znodes bind the clients of all APIs, also while access control is off (core C6).
inline constexpr uint32_t kFeatureOfBindingAcls = 14;
// A grant owns its records and its sessions, and a renewal can keep the previous credentials for a time (core C6a).
inline constexpr uint32_t kFeatureOfGrantOwners = 14;
// The level of the previous release. A member accepts no write below this level, and no peer whose program lacks it
// (core C5d). So only the readers of stored data need a condition on a lower level.
inline constexpr uint32_t kMinFeatureLevel = 13;
inline constexpr uint32_t kFeatureLevel = 14;  // the highest level that this program supports

// A mark is the entry that states a level: the command Nothing with that level in its header. So a program without
// marks accepts the mark of a level that it supports, and stops at a higher one. The first mark of a log states the
// level of the entries before it. Further marks raise the level. Requires level >= kFeatureOfZnodes.
Blob encode_mark(uint32_t level);
// The level that `command` states; nullopt if the command is no mark.
std::optional<uint32_t> marked_level(const Command& command);

// The level in the header of an encoded command; 0 if the bytes are not a command.
uint32_t needed_level(std::string_view command);

}  // namespace witan::store
