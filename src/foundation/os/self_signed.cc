#include "foundation/os/self_signed.h"

#include <sys/stat.h>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include "foundation/os/authority.h"
#include "foundation/os/certificate_review.h"
#include "foundation/os/files/replace_file.h"

namespace witan::os {

Result<> ensure_self_signed(const SelfSigned& wanted) {
  const CertificateFindings present = review_certificates({.certificate = wanted.certificate, .key = wanted.key});
  if (present.refusals.empty() && present.doubts.empty()) return {};

  constexpr int64_t kBackdating_ms = 3'600'000;  // for machines whose clocks are behind
  const int64_t now_ms = int64_t{std::time(nullptr)} * 1000;
  const CertificateRequest request{.kind = CertificateRequest::Kind::Member,
                                   .name = "Witan",
                                   .hosts = wanted.hosts,
                                   .begin = {now_ms - kBackdating_ms},
                                   .end = {now_ms + wanted.lifetime / milliseconds(1)}};
  const CertifiedKey made = TRY(make_certificate(request, nullptr));

  // One of the new directories may be the data directory, which is private. replace_file() reports a failure.
  std::filesystem::path directory;
  for (const std::filesystem::path& name : std::filesystem::path(wanted.key).parent_path()) {
    directory /= name;
    ::mkdir(directory.c_str(), 0700);
  }
  if (wanted.certificate == wanted.key) return replace_file(wanted.key, made.certificate + made.key, 0600);
  TRY(replace_file(wanted.key, made.key, 0600));
  return replace_file(wanted.certificate, made.certificate, 0644);
}

}  // namespace witan::os
