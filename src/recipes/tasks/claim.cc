#include "recipes/tasks/claim.h"

#include <utility>

#include "foundation/base/planted.h"

namespace witan::tasks {

// The leader has written the record and the assignment in one revision. So the second condition protects a record that
// an operator has changed or deleted since.
Write replacement(const Keys& keys, const Claim& claim, const Record& record) {
  const std::string key = keys.task(claim.id);
  Write write;
  write.require(claim.place.key, Condition::Kind::CreatedAt, claim.place.create_revision)
      .require(key, Condition::Kind::ModifiedAt, claim.place.create_revision)
      .put(key, encode(record))
      .erase(claim.place.key);
  return write;
}

Write completion(const Keys& keys, const Claim& claim, std::string result, WallTime now) {
  Record record = ended(claim.record, State::Done, now);
  record.result_size = result.size();
  Write write = replacement(keys, claim, record);
  if (!result.empty()) write.put(keys.result(claim.id), std::move(result));
  if (planted(Bug::CompletionNotFenced)) write.conditions = {{keys.task(claim.id), Condition::Kind::Exists}};
  return write;
}

}  // namespace witan::tasks
