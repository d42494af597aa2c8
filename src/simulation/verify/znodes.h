// Znodes: the tree as ZooKeeper clients see it at every revision of the truth: Stats, children and the znode changes
// that fire watches. The simulator compares the server with this model, so the model is written for clarity, not speed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "simulation/verify/truth.h"

namespace witan::verify {

// A ZooKeeper Stat without ctime and mtime, which depend on clocks, and without aversion, which simulated clients never
// change.
struct ZnodeStat {
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t pzxid = 0;
  int64_t version = 0;
  int64_t cversion = 0;
  int64_t owner = 0;
  int64_t data_length = 0;
  int64_t num_children = 0;
  friend bool operator==(const ZnodeStat&, const ZnodeStat&) = default;
};

struct Znode {
  std::string value;
  ZnodeStat stat;
  int64_t children_ever = 0;  // children created so far, which is the number in the next sequential name
};

struct ZnodeNews {
  enum class Kind : uint8_t { Created, Deleted, Changed } kind = Kind::Created;
  std::string path;
};

// The parent's path; "/" for "/a".
std::string_view parent_of(std::string_view path);

class Znodes {
 public:
  // Builds the tree from all keys that begin with a slash. `truth` must outlive this object and must not change.
  // Requires (not checked) that the parent of each key exists as long as the key, except for keys right below "/", and
  // that no revision changes a key twice.
  explicit Znodes(const Truth& truth);

  int64_t revision() const { return truth_.revision(); }
  const Truth& truth() const { return truth_; }
  // Null if the znode does not exist at the revision. Requires truth().has(revision).
  const Znode* find(std::string_view path, int64_t revision) const;
  // Names of the children in byte order.
  std::vector<std::string> children(std::string_view path, int64_t revision) const;
  // Znodes that the revision changed, in the order of its changes.
  std::vector<ZnodeNews> news(int64_t revision) const;

 private:
  struct Mark {
    int64_t revision = 0;
    std::optional<Znode> znode;
  };
  void apply(int64_t revision, const Change& change);
  void count_child(int64_t revision, std::string_view parent, bool created);

  const Truth& truth_;
  std::map<std::string, std::vector<Mark>, std::less<>> znodes_;
};

std::string describe(const ZnodeStat& stat);

}  // namespace witan::verify
