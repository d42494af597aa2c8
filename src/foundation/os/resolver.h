// Resolver: resolves the hosts that clients choose, so that names without an answer do not delay other names. Private
// to os.
//
// A look-up cannot be cancelled, and their number is limited. Names whose last look-up failed slowly may use half of
// that number, and new names seven eighths. A name that finds no room gets its last result. "localhost" needs no
// look-up (RFC 6761, 6.3).
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/os/names.h"

namespace witan::os {

// Belongs to one loop.
class Resolver {
 public:
  static constexpr size_t kMaxRemembered = 10'000;  // names; a further name replaces another one

  // `room` returns the number of look-ups that may run at once now. A null `look_up` is the system's resolver.
  Resolver(Loop& loop, Function<size_t()> room, Names::LookUp look_up = nullptr);

  // `done` may run within this call. Error: that of the look-up, or Exhausted for a new name that finds no room.
  void find(const std::string& host, Names::Done done);

 private:
  struct Last {
    Result<Addresses> result;
    bool silent = false;
  };

  void on_result(const std::string& host, const Last& last);

  Loop& loop_;
  Function<size_t()> room_;
  Names names_;  // not shared with a Network, so that slow names of clients do not block the names of members
  std::map<std::string, std::vector<Names::Done>> pending_;
  std::map<std::string, Last> last_;
  Guard guard_;
};

}  // namespace witan::os
