#include "foundation/os/tls_credentials.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <openssl/ssl.h>

#include "foundation/base/x509.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

// A tool that renews a certificate writes the files within this time.
constexpr Duration kRenewalWrites = milliseconds(500);
constexpr Duration kRenewalPoll = milliseconds(50);

std::vector<std::string> paths_of(const CertificateFiles& files) {
  std::vector<std::string> paths = authority_files(files.authorities);
  paths.insert(paths.end(), {files.certificate, files.key, files.revocations});
  std::erase(paths, "");
  return paths;
}

CertificateFiles with_absolute_paths(CertificateFiles files) {
  for (std::string* path : {&files.authorities, &files.certificate, &files.key, &files.revocations}) {
    if (path->empty()) continue;
    std::error_code error;
    const std::filesystem::path absolute = std::filesystem::absolute(*path, error);
    if (!error) *path = absolute;
  }
  return files;
}

// A second read of a pipe or a device may block for ever.
bool can_be_read_again(const CertificateFiles& files) {
  return std::ranges::none_of(paths_of(files), [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::is_other(path, ignored);
  });
}

bool has_just_changed(const std::string& path) {
  struct stat facts{};
  if (::stat(path.c_str(), &facts) != 0) return false;
  const Duration changed = seconds(facts.st_ctim.tv_sec) + std::chrono::nanoseconds(facts.st_ctim.tv_nsec);
  return std::chrono::system_clock::now().time_since_epoch() - changed < kRenewalWrites;
}

// The result changes if a file is written or replaced, also through a symbolic link. A pipe can be read only once, so
// a pipe has no stamp.
std::string stamps_of(const CertificateFiles& files) {
  std::string out;
  for (const std::string& path : paths_of(files)) {
    struct stat facts{};
    if (::stat(path.c_str(), &facts) == 0 && !S_ISFIFO(facts.st_mode)) {
      out += fmt::format("{} {} {} {}.{}", facts.st_dev, facts.st_ino, facts.st_size, facts.st_ctim.tv_sec,
                         facts.st_ctim.tv_nsec);
    }
    out += ';';
  }
  return out;
}

WallTime end_of_validity(const X509* certificate) { return x509::wall_time_of(X509_get0_notAfter(certificate)); }

CertificateExpiry expiry_of(SSL_CTX* context) {
  CertificateExpiry out;
  if (const X509* const own = SSL_CTX_get0_certificate(context)) {
    WallTime end = end_of_validity(own);
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, static_cast<void*>(&chain));
    for (int i = 0; i < sk_X509_num(chain); ++i) end = std::min(end, end_of_validity(sk_X509_value(chain, i)));
    out.certificate = end;
  }
  STACK_OF(X509)* const trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_num(trusted); ++i) {
    out.authorities = std::max(out.authorities.value_or(WallTime()), end_of_validity(sk_X509_value(trusted, i)));
  }
  sk_X509_pop_free(trusted, X509_free);
  return out;
}

bool has_expired(const CertificateExpiry& expiry) {
  return expiry.certificate && expiry.certificate->ms / 1000 < std::time(nullptr);
}

}  // namespace

Result<std::shared_ptr<TlsCredentials>> TlsCredentials::load(CertificateFiles files, TlsUse use,
                                                             std::vector<ClusterKey> keys) {
  auto credentials = std::make_shared<TlsCredentials>(std::move(files), use, std::move(keys));
  const CertificateFiles& named = credentials->files_;
  for (Duration waited{};; waited += kRenewalPoll) {
    const Result<> loaded = credentials->read(named);
    if (loaded) return credentials;
    const bool in_renewal = can_be_read_again(named) && std::ranges::any_of(paths_of(named), has_just_changed);
    if (!in_renewal || waited >= kRenewalWrites) return loaded.error();
    std::this_thread::sleep_for(kRenewalPoll);
  }
}

TlsCredentials::TlsCredentials(CertificateFiles files, TlsUse use, std::vector<ClusterKey> keys)
    : files_(std::move(files)), anchored_(with_absolute_paths(files_)), use_(use), keys_(std::move(keys)) {}

Result<> TlsCredentials::reload() { return read(anchored_); }

// A failed attempt is repeated without a change, because its cause may have been a lack of descriptors.
Result<> TlsCredentials::refresh() {
  const bool is_current = last_reload().has_value() && !has_changed();
  if (is_current || !can_be_read_again(anchored_)) return {};
  return reload();
}

Result<> TlsCredentials::last_reload() const {
  const std::lock_guard lock(mutex_);
  return last_reload_;
}

Result<> TlsCredentials::read(const CertificateFiles& files) {
  const ForkDelay delay;
  const std::lock_guard reloading(reloading_);
  std::string stamps = stamps_of(files);
  Result<std::unique_ptr<const TlsContext>> fresh = TlsContext::with_certificates(files, use_, keys_);
  CertificateExpiry expiry = fresh ? expiry_of((*fresh)->get()) : CertificateExpiry();
  if (files_.authorities.empty() && files_.authorities_text.empty()) expiry.authorities.reset();
  const std::lock_guard lock(mutex_);
  stamps_ = std::move(stamps);
  last_reload_ = {};
  if (!fresh) {
    last_reload_ = fresh.error();
  } else if (context_ != nullptr && has_expired(expiry) && !has_expired(expiry_)) {
    last_reload_ = Error{Code::Invalid, fmt::format("the certificate in '{}' has expired", files_.certificate)};
  }
  if (!last_reload_) return last_reload_;
  context_ = std::move(*fresh);
  expiry_ = expiry;
  if (files_.issue && expiry.certificate) {
    const int64_t now_ms = int64_t{std::time(nullptr)} * 1000;
    renewal_ = WallTime{now_ms + (expiry.certificate->ms - now_ms) / 3};
  }
  ++generation_;
  return {};
}

Result<> TlsCredentials::replace(const CertificateTexts& texts) {
  std::unique_ptr<const TlsContext> fresh = TRY(TlsContext::with_texts(texts));
  const std::lock_guard lock(mutex_);
  expiry_ = expiry_of(fresh->get());
  context_ = std::move(fresh);
  ++generation_;
  return {};
}

bool TlsCredentials::has_changed() const {
  const std::string stamps = stamps_of(anchored_);
  const std::lock_guard lock(mutex_);
  return stamps != stamps_ || (renewal_ && renewal_->ms / 1000 <= std::time(nullptr));
}

CertificateExpiry TlsCredentials::expiry() const {
  const std::lock_guard lock(mutex_);
  return expiry_;
}

std::shared_ptr<const TlsContext> TlsCredentials::context() const {
  const std::lock_guard lock(mutex_);
  return context_;
}

}  // namespace witan::os
