// AccessTable: the users, roles, policies and tokens of the state (core C6). No range, watch or history shows them.
#pragma once

#include <string_view>

#include "core/auth/judge.h"
#include "core/store/command.h"
#include "core/store/digest.h"
#include "foundation/base/blob.h"

namespace witan::store {

class AccessTable {
 public:
  explicit AccessTable(DigestSum& digest) : digest_(digest) {}

  const auth::Judge& judge() const { return judge_; }
  // Null before the first change, so that a state without users has the digest and the snapshot of earlier levels.
  const Blob& encoded() const { return encoded_; }

  // `change` is an encoded auth::Change. Failures: BadArguments, VersionMismatch, QuotaExceeded.
  Reason apply(std::string_view change, uint32_t level);
  // Takes the tables of a snapshot. Returns false if they are invalid.
  bool restore(std::string_view tables);
  // Must follow each change of State::level(). May replace the tables of the judge.
  void follow_level(uint32_t level);

 private:
  void replace(auth::Tables tables, Blob encoded);

  DigestSum& digest_;
  auth::Judge judge_;
  Blob encoded_;
};

}  // namespace witan::store
