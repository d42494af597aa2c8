// JsonOutput: converts one response to JSON. A large response is converted in slices, so that it neither stalls the
// loop nor is in memory twice.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "api/etcd/gateway/json_mapping.h"
#include "foundation/base/chain.h"

namespace witan::api::etcd {

class JsonOutput {
 public:
  struct Sizes {
    size_t whole = size_t{4} << 20;    // a message up to this size is one slice; some clients expect that of events
    size_t slice = size_t{256} << 10;  // of larger messages, about; at least 32
  };

  // Requires that the elements of each repeated field are adjacent in `message`, and that no other field is repeated.
  JsonOutput(const MessageType& type, Chain message, const Sizes& sizes);

  // Appends the next slice. Requires that done() is false. Error: Invalid.
  Result<> next(std::string& out);
  bool begun() const { return begun_; }
  bool done() const { return levels_.empty(); }
  // Bytes of the message that are not converted yet.
  size_t left() const { return size_ - position_; }

 private:
  // A message whose object is open in the output.
  struct Level {
    const MessageType* type = nullptr;
    size_t end = 0;  // the position after its last byte
    int field = 0;   // the last field in the output; 0: none
    bool in_list = false;
  };

  Result<> step(std::string& out);
  void begin_value(int number, std::string& out);
  std::string_view look(size_t bytes);
  void skip(size_t bytes);

  Sizes sizes_;
  size_t size_;
  size_t position_ = 0;
  std::string ahead_;  // the bytes from position_ on that are no longer in rest_
  Chain rest_;
  std::vector<Level> levels_;
  bool begun_ = false;
};

}  // namespace witan::api::etcd
