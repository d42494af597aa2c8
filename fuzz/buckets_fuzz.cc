// Fuzzes the URL of a bucket, the files of AWS, and the answers of a store.
#include <cstdint>
#include <string>

#include "program/buckets/answers.h"
#include "program/buckets/claim.h"
#include "program/buckets/object_file.h"
#include "program/buckets/store_checks.h"

namespace witan::buckets {
namespace {

// The first line of the input is each header, and the rest is each body.
class FuzzedStore final : public Transport {
 public:
  explicit FuzzedStore(const std::string& bytes)
      : header_(bytes.substr(0, bytes.find('\n'))), body_(bytes.substr(header_.size())) {}
  Result<Response> send(const Request& /*request*/) override {
    return Response{206, body_, {{"content-range", header_}, {"etag", header_}}};
  }
  Instant now() override { return now_; }
  void pause(Duration /*span*/) override { now_ = now_ + seconds(60); }

 private:
  const std::string header_;
  const std::string body_;
  Instant now_;
};

void read_everywhere(const std::string& bytes) {
  (void)parse_location(bytes);
  (void)parse_section(bytes, "default");
  (void)check_response({400, bytes});
  FuzzedStore store(bytes);
  CredentialSource credentials([](const std::string& name) { return name; }, store);
  Bucket bucket({}, store, credentials);
  (void)bucket.list("a/");
  (void)bucket.abort_uploads("a/", ".full");
  Claim claim(bucket, "lock", "holder");
  const auto ignore = [](const std::string& /*line*/) {};
  (void)claim.take(ignore);
  (void)prove_store(bucket, claim, ignore);
  if (const auto file = open_object(bucket, "a")) (void)env::read_up_to(**file, 1, 100);
}

}  // namespace

}  // namespace witan::buckets

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::buckets::read_everywhere(std::string(data, data + size));
  return 0;
}
