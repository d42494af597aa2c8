// Survey: the locks, groups, queues and large prefixes of the whole tree. The store has no index of them, so a survey
// reads all keys, and recognizes a recipe by the form of its keys (docs/internals/formats/).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "api/console/call.h"
#include "foundation/env/timer.h"

namespace witan::console {

class Survey {
 public:
  // Names of recipes, and leases. Further ones are left out, so that the memory is bounded.
  static constexpr size_t kMaxEntries = 200'000;

  enum class Form : uint8_t { Leases, SharedLock, Semaphore, Barrier, DoubleBarrier, Sequence, Party, Entry };
  // The keys that hold or wait for one lock, or the members of one group.
  struct Line {
    std::vector<store::KeyVersion> keys;
    std::vector<store::KeyVersion> ids;  // of the members of a group with messages
    uint64_t limit = 0;                  // the permits of a semaphore, or the size of a double barrier
  };
  struct Size {
    size_t keys = 0;
    size_t bytes = 0;
  };
  struct Owned {
    size_t keys = 0;
    Blob first;
  };

  // Keys must be added in their order.
  void add(const store::KeyVersion& key);

  std::map<std::pair<std::string, Form>, Line> lines;  // by name, without a final '/'
  std::set<std::string, std::less<>> queues;
  std::set<std::string, std::less<>> placements;
  std::set<std::string, std::less<>> configurations;
  std::map<std::string, Size, std::less<>> prefixes;  // see env::prefix_of(); small ones may be missing
  absl::flat_hash_map<int64_t, Owned> leases;
  bool incomplete = false;  // kMaxEntries was reached
  Instant begun;
  Instant due;               // the next survey is not made before
  store::Revision revision;  // no key was read before it

 private:
  void add_size(const store::KeyVersion& key);
  void add_marker(std::string_view key);
  void add_leased(const store::KeyVersion& key);
  bool add_to_family(std::string_view folder, const store::KeyVersion& key);
  // Null if there are too many.
  Line* line_of(std::string_view name, Form form);
  void join(std::string_view name, Form form, const store::KeyVersion& key, uint64_t limit = 0);
  bool has_room(size_t entries);

  std::pair<const std::string, Size>* last_prefix_ = nullptr;
};

using SurveyPtr = std::shared_ptr<const Survey>;

// Makes a survey when a page needs one, and shares it among the pages.
class Surveyor {
 public:
  using Done = Function<void(const Result<SurveyPtr>&)>;

  explicit Surveyor(env::Loop& loop) : forget_(loop) {}
  // `done` may run within this call. The survey has the keys of all users.
  void get(Context& context, Done done);

 private:
  void finish(Context& context, const Result<>& result);

  SurveyPtr last_;
  std::unique_ptr<Survey> next_;  // in progress
  std::vector<Done> waiting_;
  env::Timer forget_;
};

}  // namespace witan::console
