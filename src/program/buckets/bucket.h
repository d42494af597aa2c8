// Bucket: the requests of S3's API, with their retries, pages and parts.
#pragma once

#include <cstdint>
#include <functional>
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
  static constexpr Duration kLongestOutage = seconds(120);

  struct Options {
    std::string name;
    std::string url;
    std::string region;
    uint64_t seed = 0;                        // for the pauses between attempts
    uint64_t part_bytes = uint64_t{8} << 20;  // S3 demands at least 5 MiB
    // Prints a line about an outage.
    std::function<void(const std::string&)> report = [](const std::string& /*line*/) {};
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

  // If on, a GET is repeated for kLongestOutage instead of a few seconds. The wait needs an earlier answer of the
  // store, because a wrong endpoint looks like an outage, and must fail quickly.
  void wait_for_outages(bool on) { waits_for_outages_ = on; }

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
  // Reports at most one line in 10 s for all threads together.
  void report_outage(const Error& error, Duration left);
  Result<> upload_parts(const std::string& key, const std::string& upload, env::File& file, uint64_t size);

  const Options options_;
  Transport& transport_;
  CredentialSource& credentials_;
  std::atomic<uint64_t> calls_ = 0;
  std::atomic<bool> waits_for_outages_ = false;
  std::atomic<bool> has_answered_ = false;  // an answer has shown that the endpoint speaks S3
  std::atomic<Instant> next_report_{};
};

}  // namespace witan::buckets
