#include "program/server/certificate_watcher.h"

#include <utility>

#include <fmt/format.h>

namespace witan::server {
namespace {

constexpr Duration kCertificatePollInterval = seconds(1);

}  // namespace

CertificateWatcher::CertificateWatcher(std::vector<Watched> watched, Logger log)
    : watched_(std::move(watched)), log_(std::move(log)) {
  if (watched_.empty()) return;
  thread_.emplace("certificates");
  for (const Watched& one : watched_) warn_if_expired(one, thread_->loop().wall());
  thread_->loop().post([this, &loop = thread_->loop()] { poll(loop); });
}

void CertificateWatcher::poll(env::Loop& loop) {
  for (const Watched& one : watched_) {
    if (one.credentials->has_changed()) reload(one, loop.wall());
  }
  loop.call_at(loop.now() + kCertificatePollInterval, [this, &loop] { poll(loop); });
}

void CertificateWatcher::reload() {
  if (!thread_) return;
  thread_->loop().post([this, &loop = thread_->loop()] {
    for (const Watched& one : watched_) reload(one, loop.wall());
  });
}

void CertificateWatcher::reload(const Watched& one, WallTime now) {
  const Result<> done = one.credentials->reload();
  failures_.try_emplace(&one - watched_.data(), log_, "certificates_not_reloaded").first->second.set_raised(!done);
  if (!done) return log_.warn("the old certificates for {} stay in use: {}", one.use, done.error().message);
  log_.info("reloaded the certificates for {}", one.use);
  warn_if_expired(one, now);
}

void CertificateWatcher::warn_if_expired(const Watched& one, WallTime now) {
  const os::CertificateExpiry expiry = one.credentials->expiry();
  const os::CertificateFiles& files = one.credentials->files();
  if (expiry.certificate.value_or(now) < now) log_.warn("the certificate in {} has expired", files.certificate);
  if (expiry.authorities.value_or(now) < now) log_.warn("the authorities in {} have expired", files.authorities);
}

void CertificateWatcher::measure(env::MetricPage& page) const {
  for (const Watched& one : watched_) {
    const os::CertificateExpiry expiry = one.credentials->expiry();
    for (const auto& [kind, end] : {std::pair("own", expiry.certificate), std::pair("authority", expiry.authorities)}) {
      if (!end) continue;
      page.add(kCertificateExpiry, static_cast<double>(end->ms) / 1000,
               fmt::format(R"(kind="{}",use="{}")", kind, one.use));
    }
  }
}

}  // namespace witan::server
