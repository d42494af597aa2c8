// FourLetterHandler: answers four-letter words. These are commands that an operator sends as four bytes in place of a
// connect request, such as "srvr".
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/function.h"

namespace witan::api::zookeeper {

// All calls are made on the loop of the server that received the word.
class FourLetterHandler {
 public:
  virtual ~FourLetterHandler() = default;
  // Calls `done` once, on the same loop, during this call or later. Its argument is the text to send before the
  // connection is closed; nullopt closes the connection without a reply. `word` consists of four letters and is valid
  // only during the call.
  virtual void answer(std::string_view word, Function<void(std::optional<std::string>)> done) = 0;
};

}  // namespace witan::api::zookeeper
