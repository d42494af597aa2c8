// Reads of a configuration for operators. All calls and callbacks run on the loop of the Api, except state_in().
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "foundation/base/time.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/tally.h"

namespace witan::configuration {

// Errors: Corrupt if the history is unreadable; otherwise those of Api::range().
void read_history(client::Api& api, const Keys& keys, Duration timeout, client::Api::Done<History> done);

struct StoredVersion {
  int64_t number = 0;
  std::string bytes;
};
enum class Default : uint8_t { Active, Previous };
// Reads the activated version `number`, or the version `otherwise` if `number` is 0. Errors: NotFound if the version is
// not kept; Corrupt if its key was changed; otherwise those of read_history().
void read_version(client::Api& api, const Keys& keys, int64_t number, Default otherwise, Duration timeout,
                  client::Api::Done<StoredVersion> done);

struct State {
  History history;
  std::optional<Offer> offer;
  Reports reports;
  std::map<std::string, std::string> unreadable;  // key -> reason
};
// Decodes the keys below Keys::state().
State state_in(const Keys& keys, const std::vector<client::KeyValue>& kvs);

}  // namespace witan::configuration
