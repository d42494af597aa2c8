// Bucket: the requests of S3's API, with their retries, pages and parts.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <atomic>

#include "foundation/base/rng.h"
#include "foundation/env/disk.h"
#include "program/buckets/credentials.h"
#include "program/buckets/transport.h"

namespace witan::buckets {

// All functions block, and may run on several threads. Errors: those of check_response(), with the object's URL.
class Bucket {
 public:
  struct Options {
    std::string name;
    std::string url;
    std::string region;
    uint64_t seed = 0;                        // for the pauses between attempts
    uint64_t part_bytes = uint64_t{8} << 20;  // S3 demands at least 5 MiB
  };
  struct Call {
    std::string method;
    std::string key;  // empty: the call is for the bucket
    Fields query{};
    Fields headers{};
    std::string_view body{};
    const char* result = nullptr;  // a path in the XML of every complete answer; null: the answer has no XML
  };

  // Both references must outlive the bucket.
  Bucket(Options options, Transport& transport, CredentialSource& credentials)
      : options_(std::move(options)), transport_(transport), credentials_(credentials) {}

  // Repeats the request after a passing failure, so the request must have the same effect twice.
  Result<Response> call(const Call& call);
  // Returns the sorted names of the objects directly below `folder`, which is empty or ends with a slash.
  Result<std::vector<std::string>> list(const std::string& folder);
  // Replaces the object as a whole, or not at all. Needs the memory of one part.
  Result<> upload(const std::string& key, env::File& file);
  // Drops the parts that killed processes have left for the objects directly below `folder` with this ending.
  Result<> abort_uploads(const std::string& folder, std::string_view ending);

  std::string url_of(std::string_view key) const { return fmt::format("s3://{}/{}", options_.name, key); }
  Transport& transport() const { return transport_; }

 private:
  Request request_of(const Call& call) const;
  // Sends the request once, and once more if the store refuses credentials that can be renewed.
  Result<Response> attempt(const Request& request);
  Result<Response> send_as(Request request, const Credentials& credentials);
  Result<> upload_parts(const std::string& key, const std::string& upload, env::File& file, uint64_t size);

  const Options options_;
  Transport& transport_;
  CredentialSource& credentials_;
  std::atomic<uint64_t> calls_ = 0;
};

}  // namespace witan::buckets
