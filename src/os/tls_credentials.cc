#include "os/tls_credentials.h"

#include <sys/stat.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include <fmt/format.h>
#include <openssl/ssl.h>

#include "os/tls_stream.h"

namespace witan::os {
namespace {

// The result changes if a file is written or replaced, also through a symbolic link. A pipe can be read only once, so
// a pipe has no stamp.
std::string stamps_of(const CertificateFiles& files) {
  std::string out;
  for (const std::string* path : {&files.authorities, &files.certificate, &files.key, &files.revocations}) {
    struct stat facts{};
    if (!path->empty() && ::stat(path->c_str(), &facts) == 0 && !S_ISFIFO(facts.st_mode)) {
      out += fmt::format("{} {} {} {}.{}", facts.st_dev, facts.st_ino, facts.st_size, facts.st_ctim.tv_sec,
                         facts.st_ctim.tv_nsec);
    }
    out += ';';
  }
  return out;
}

WallTime end_of_validity(const X509* certificate) {
  std::tm end{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return {};
  return {int64_t{::timegm(&end)} * 1000};
}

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
  TRY(credentials->reload());
  return credentials;
}

TlsCredentials::TlsCredentials(CertificateFiles files, TlsUse use, std::vector<ClusterKey> keys)
    : files_(std::move(files)), use_(use), keys_(std::move(keys)) {}

Result<> TlsCredentials::reload() {
  const std::lock_guard reloading(reloading_);
  std::string stamps = stamps_of(files_);
  Result<std::unique_ptr<const TlsContext>> fresh = TlsContext::with_certificates(files_, use_, keys_);
  CertificateExpiry expiry = fresh ? expiry_of((*fresh)->get()) : CertificateExpiry();
  if (files_.authorities.empty()) expiry.authorities.reset();
  const std::lock_guard lock(mutex_);
  stamps_ = std::move(stamps);
  if (!fresh) return fresh.error();
  if (context_ != nullptr && has_expired(expiry) && !has_expired(expiry_)) {
    return fail(Code::Invalid, fmt::format("the certificate in '{}' has expired", files_.certificate));
  }
  context_ = std::move(*fresh);
  expiry_ = expiry;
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
  const std::string stamps = stamps_of(files_);
  const std::lock_guard lock(mutex_);
  return stamps != stamps_;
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
