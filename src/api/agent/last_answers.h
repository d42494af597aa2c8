// LastAnswers: the last answers of the members to reads, for the time in which no member answers. They survive a
// restart.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "api/agent/record_file.h"
#include "foundation/base/time.h"

namespace witan::agent {

// The rights with which an answer was read.
struct ReadRights {
  std::string digest;         // begins with the mode of access control; empty in the files of earlier releases
  int64_t expires_at_ms = 0;  // of the token; 0: never

  friend bool operator==(const ReadRights&, const ReadRights&) = default;
};

// The key of an HTTP answer begins with '/', and ends with this text. The key reaches the disk, so the text has only a
// digest of the token. All other keys are those of DNS.
std::string token_suffix(std::string_view token);

struct LastAnswer {
  unsigned status = 200;
  int64_t index = 0;
  std::string content_type;
  Blob body;
  WallTime confirmed;  // when a member last gave this answer
  ReadRights rights;
};

class LastAnswers {
 public:
  // Above these limits, the answers that were not used for the longest time are dropped.
  static constexpr size_t kMaxAnswers = 8192;
  static constexpr size_t kMaxBytes = size_t{16} << 20;
  static constexpr size_t kMaxBytesOfOne = kMaxBytes / 4;  // a larger answer is not kept

  // Blocks while it reads the file. An unreadable file is logged and ignored.
  LastAnswers(const Directory& directory, const Logger& log);

  // Null if there is none. Valid until the next put().
  const LastAnswer* find(std::string_view key);
  // An answer that says that nothing exists is dropped first, so that lookups of random names displace no other.
  enum class Worth : uint8_t { Full, Empty };
  void put(const std::string& key, LastAnswer answer, Worth worth);
  void drop(std::string_view key);
  // Drops the answers of a token, except those with the rights `valid`. With `with_dns`, those of DNS count, too.
  void drop_of_token(std::string_view token, bool with_dns, const std::optional<ReadRights>& valid);
  // See RecordFile::flush().
  void flush(Function<void(Result<>)> done) { file_.flush(std::move(done)); }
  size_t size() const { return by_use_.size(); }

 private:
  using Entries = std::list<std::pair<std::string, LastAnswer>>;

  void save_now();
  void erase(Entries::iterator entry);
  void add(const std::string& key, LastAnswer answer, Worth worth);
  Records contents() const;

  Entries by_use_;  // the first is dropped first
  std::map<std::string_view, Entries::iterator> by_key_;
  size_t bytes_ = 0;
  RecordFile file_;
};

}  // namespace witan::agent
