// CertificateWatcher: reloads the certificates of a process when their files change, and measures their expiry.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/metrics.h"
#include "foundation/os/loop.h"
#include "foundation/os/tls_credentials.h"

namespace witan::server {

inline constexpr env::Metric kCertificateExpiry{"witan_certificate_expiry_seconds", env::MetricKind::Gauge,
                                                "The end of the validity of a certificate, in seconds since 1970."};

// The files are read on a thread of the watcher, so that a slow disk delays no client.
class CertificateWatcher {
 public:
  struct Watched {
    std::string use;  // a label of the metric: "clients"
    std::shared_ptr<os::TlsCredentials> credentials;
  };

  // Without `watched`, no thread is started.
  CertificateWatcher(std::vector<Watched> watched, Logger log);

  // Reads all files again, later. Both functions may be called from any thread.
  void reload();
  void measure(env::MetricPage& page) const;

 private:
  void poll(env::Loop& loop);
  void reload(const Watched& one, WallTime now);
  void warn_if_expired(const Watched& one, WallTime now);

  const std::vector<Watched> watched_;
  const Logger log_;
  std::map<std::ptrdiff_t, LastingWarning> failures_;  // by the index in watched_; used on the thread
  std::optional<os::LoopThread> thread_;
};

}  // namespace witan::server
