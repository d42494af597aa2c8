// RecursorOrder: the order in which a query asks the recursors. The order is that of the settings, except that *silent*
// recursors come last. Otherwise each query would hold a socket for a whole timeout, and the sockets would run out.
//
// One failure does not make a recursor silent, because single names can be slow, and because the first recursor may
// know private names that the others deny.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "foundation/base/time.h"

namespace witan::dns {

// A recursor is named by its position in the settings.
class RecursorOrder {
 public:
  explicit RecursorOrder(size_t recursors) : histories_(recursors) {}

  std::vector<size_t> order(Instant now) const;
  // Returns a silent recursor that should get a copy of the present query, so that its return is noticed without a
  // delay for a client. A recursor is due a second after its last query.
  std::optional<size_t> due_for_test(Instant now) const;

  void on_asked(size_t recursor, Instant now);
  // A response with any code ends the silence.
  void on_response(size_t recursor) { histories_.at(recursor) = {}; }
  // A timeout, or an error of the network.
  void on_failure(size_t recursor) { ++histories_.at(recursor).failures; }

 private:
  // The events since the last response of one recursor.
  struct History {
    bool is_silent(Instant now) const;

    size_t queries = 0;
    size_t failures = 0;
    Instant first_query;
    Instant last_query;
  };

  std::vector<History> histories_;
};

}  // namespace witan::dns
