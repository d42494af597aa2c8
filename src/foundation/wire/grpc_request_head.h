// GrpcRequestHead: the headers of a request to a gRPC server.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/wire/grpc.h"

namespace witan::wire {

// Collects the headers of one request after the other, and reuses its memory.
class GrpcRequestHead {
 public:
  void clear();
  // Returns false if the list of headers has become larger than `max_size`, as SETTINGS_MAX_HEADER_LIST_SIZE counts it
  // (RFC 9113 6.5.2). Then the header is dropped.
  bool add(std::string_view name, std::string_view value, size_t max_size);

  // The reason why Go's server calls the complete headers malformed; empty if there is none. Go takes any text as the
  // authority, and released clients of etcd send URLs and lists there.
  std::string_view fault() const;
  // False for requests of browsers and probes.
  bool is_grpc() const;
  std::string_view method() const { return method_; }
  std::string_view path() const { return path_; }
  std::string_view authority() const { return authority_; }
  std::string_view content_type() const { return content_type_; }
  std::string_view encoding() const { return encoding_; }                 // grpc-encoding
  const std::optional<std::string>& timeout() const { return timeout_; }  // grpc-timeout
  // The other headers. Valid until the next call of a function that is not const.
  const Metadata& metadata();

 private:
  // Sets fault_ if the header is malformed or out of place.
  void check(std::string_view name, std::string_view value);

  std::string_view fault_;
  unsigned pseudo_headers_ = 0;  // one bit for each that was seen
  bool has_regular_header_ = false;
  std::string method_;
  std::string path_;
  std::string authority_;
  std::string content_type_;
  std::string encoding_;
  std::optional<std::string> timeout_;
  std::string metadata_text_;                                // names and values, joined
  std::vector<std::pair<size_t, size_t>> metadata_lengths_;  // of each name and value, in order
  Metadata metadata_;                                        // views into metadata_text_
  size_t size_ = 0;
};

}  // namespace witan::wire
