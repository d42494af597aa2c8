// Checks that a store returns what it has acknowledged, so that a fault shows at the backup and not at the restore.
//
// Some stores show a write only after a moment, so each check is repeated for a few seconds before it fails.
// Errors: Refused, for a wrong answer; those of Bucket.
#pragma once

#include <functional>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/bucket.h"
#include "program/buckets/claim.h"

namespace witan::buckets {

// Rewrites and lists the object of a taken claim, and reads a range of that object. Creates no other object, because a
// store may forbid deletions. No other thread may renew the claim meanwhile. `report` prints a warning.
Result<> prove_store(Bucket& bucket, Claim& claim, const std::function<void(const std::string&)>& report);

// Downloads the object with the requests of a restore, and compares each byte with `original`.
Result<> read_back(Bucket& bucket, const std::string& key, env::File& original);

}  // namespace witan::buckets
