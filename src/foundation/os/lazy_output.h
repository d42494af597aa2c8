// LazyOutput: output that is encoded only when its socket has room. Many connections then share the plain text of one
// answer, instead of holding an encrypted copy each (core P5b). Private to os.
#pragma once

#include <cstddef>
#include <string>

namespace witan::os {

class OutputSource {
 public:
  virtual ~OutputSource() = default;
  // Appends the encoding of the next `bytes` announced bytes to `out`. Must not destroy the connection.
  virtual void encode(size_t bytes, std::string& out) = 0;
};

// A further interface of an env::Connection.
class LazyOutput {
 public:
  virtual ~LazyOutput() = default;
  // Like write(), for `bytes` that stay in `source`: they count in unsent(), and are sent before the connection closes.
  // A later write() is sent before the bytes that are not encoded yet. Returns false if the output is closed.
  // Requires: a connection has only one source, which outlives the connection.
  virtual bool announce(OutputSource& source, size_t bytes) = 0;
};

}  // namespace witan::os
