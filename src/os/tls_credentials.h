// TlsCredentials: the current contents of some CertificateFiles, which can be read again while connections use them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "os/certificate_files.h"
#include "os/cluster_key.h"

namespace witan::os {

class TlsContext;

struct CertificateExpiry {
  std::optional<WallTime> certificate;  // the earliest end in the own chain; none without a certificate
  std::optional<WallTime> authorities;  // the latest end of a trusted authority; none without a file
};

// All functions may be called from any thread.
class TlsCredentials {
 public:
  // A server also accepts the clients that prove one of `keys`. Error: Invalid, naming the file that cannot be used.
  static Result<std::shared_ptr<TlsCredentials>> load(CertificateFiles files, TlsUse use,
                                                      std::vector<ClusterKey> keys = {});
  TlsCredentials(CertificateFiles files, TlsUse use, std::vector<ClusterKey> keys);

  // Reads the files again, and blocks meanwhile. Error: Invalid, also for an expired certificate that would replace a
  // valid certificate; the old contents then stay in use.
  Result<> reload();
  // Gives credentials without files their contents. Error: Invalid; the old contents then stay in use.
  Result<> replace(const CertificateTexts& texts);
  // Whether a file has changed since the last attempt to read the files.
  bool has_changed() const;

  const CertificateFiles& files() const { return files_; }
  CertificateExpiry expiry() const;
  std::shared_ptr<const TlsContext> context() const;
  // Rises with each successful reload().
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }

 private:
  const CertificateFiles files_;
  const TlsUse use_;
  const std::vector<ClusterKey> keys_;
  std::atomic<uint64_t> generation_ = 0;
  std::mutex reloading_;      // held during reload(), so that older contents never replace newer contents
  mutable std::mutex mutex_;  // for the members below; never held while a file is read
  std::shared_ptr<const TlsContext> context_;
  CertificateExpiry expiry_;
  std::string stamps_;  // of the files, taken before the last attempt to read them
};

}  // namespace witan::os
