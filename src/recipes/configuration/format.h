// The keys and values of a configuration, and the cache file of a follower. docs/internals/formats/configuration.md
// describes them. Each decode function fails with Code::Corrupt.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "services/inventory/recipe_keys.h"

namespace witan::configuration {

inline constexpr size_t kMaxVersionBytes = size_t{1} << 20;  // leaves room in a request of 1.5 MiB
inline constexpr size_t kKeptVersions = 16;
inline constexpr int64_t kMaxNumber = 9'999'999'999;  // the key of a version has ten digits
inline constexpr size_t kMaxNameBytes = 1000;
// Longer texts are cut, so that each record is small.
inline constexpr size_t kMaxLabelBytes = 200;  // names of programs, and notes
inline constexpr size_t kMaxReasonBytes = 1000;

class Keys {
 public:
  // Ignores slashes at the end of `name`. Error: Invalid if the name is empty or too long.
  static Result<Keys> of(std::string_view name);

  const std::string& name() const { return name_; }
  // The prefix of history(), offer() and reports(), which sort in this order.
  std::string state() const { return name_ + std::string(inventory::configuration::kState); }
  std::string history() const { return name_ + std::string(inventory::configuration::kHistory); }
  std::string offer() const { return name_ + std::string(inventory::configuration::kOffer); }
  std::string reports() const { return name_ + std::string(inventory::configuration::kReports); }
  std::string version(int64_t number) const;

 private:
  explicit Keys(std::string_view name) : name_(name) {}

  std::string name_;
};

// The checksum belongs to the identity, because numbers repeat after a restore or a deletion of the history.
struct VersionId {
  int64_t number = 0;  // 0: the fallback of a program
  uint32_t checksum = 0;

  static VersionId of(int64_t number, std::string_view bytes);
  friend auto operator<=>(const VersionId&, const VersionId&) = default;
};

struct Activation {
  VersionId id;
  size_t size = 0;
  WallTime time;  // on the machine that pushed
  std::string author;
  std::string note;
  int64_t restores = 0;  // the version that a rollback has copied; 0: none

  friend bool operator==(const Activation&, const Activation&) = default;
};

struct History {
  int64_t last = 0;                  // the number of the last offer; no version has a higher number
  std::vector<Activation> versions;  // descending by number; kKeptVersions at most

  // Returns null if the version was not activated, or is not kept.
  const Activation* find(int64_t number) const;
  bool contains(const VersionId& id) const;
  friend bool operator==(const History&, const History&) = default;
};

struct Offer {
  VersionId id;
  // A follower is a canary if its report has an id up to `last_canary`, and was created up to `chosen_at`.
  std::string last_canary;
  client::Revision chosen_at = 0;  // 0: there are no canaries
  bool confirm = false;            // the canaries must show that they still run

  friend bool operator==(const Offer&, const Offer&) = default;
};

// A version that a follower has rejected, or that has failed in use.
struct Problem {
  VersionId id;
  std::string reason;

  friend bool operator==(const Problem&, const Problem&) = default;
};

struct Report {
  std::string name;  // of the program
  std::optional<VersionId> uses;
  bool busy = false;                 // the program is still applying `uses`
  std::optional<VersionId> accepts;  // the offer
  bool confirms = false;             // the answer of a canary to Offer::confirm
  std::optional<Problem> problem;
  std::string warning;  // about anything else, such as the cache file
  bool left = false;    // the follower has ended, and the report must be ignored

  friend bool operator==(const Report&, const Report&) = default;
};

std::string encode(const History& history);
std::string encode(const Offer& offer);
std::string encode(const Report& report);
Result<History> decode_history(std::string_view value);
Result<Offer> decode_offer(std::string_view value);
Result<Report> decode_report(std::string_view value);

// The history in the key `kv`; an empty history if the key does not exist. The error names the key and the remedy.
Result<History> history_in(const client::KeyValue& kv);
// The report in the key `kv`. A key without a lease is an error, because no live program owns the key.
Result<Report> report_in(const client::KeyValue& kv);
// Returns the bytes of the version `id` from the response to a read of its key.
Result<std::string> version_in(client::RangeResponse response, const Keys& keys, const VersionId& id);

struct CachedVersion {
  VersionId id;
  std::string_view bytes;
};
std::string encode_cache_file(const Keys& keys, const CachedVersion& version);
// The result points into `file`.
Result<CachedVersion> decode_cache_file(const Keys& keys, std::string_view file);

}  // namespace witan::configuration
