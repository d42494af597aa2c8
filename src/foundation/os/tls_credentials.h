// TlsCredentials: the current contents of some CertificateFiles, which can be read again while connections use them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/os/certificate_files.h"
#include "foundation/os/cluster_key.h"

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
  // Waits up to half a second for unusable files that have just changed, because a renewal may be under way.
  static Result<std::shared_ptr<TlsCredentials>> load(CertificateFiles files, TlsUse use,
                                                      std::vector<ClusterKey> keys = {});
  TlsCredentials(CertificateFiles files, TlsUse use, std::vector<ClusterKey> keys);

  // Reads the files again, and blocks meanwhile. Error: Invalid, also for an expired certificate that would replace a
  // valid certificate; the old contents then stay in use.
  Result<> reload();
  // Calls reload() if a file has changed or the last attempt has failed. Never reads a pipe or a device again, so a
  // loop may call this function for each new connection.
  Result<> refresh();
  // The result of the last attempt to read the files.
  Result<> last_reload() const;
  // Gives credentials without files their contents. Error: Invalid; the old contents then stay in use.
  Result<> replace(const CertificateTexts& texts);
  // Whether a file has changed since the last attempt to read the files, or a third of the time of an issued
  // certificate has passed.
  bool has_changed() const;

  const CertificateFiles& files() const { return files_; }
  CertificateExpiry expiry() const;
  std::shared_ptr<const TlsContext> context() const;
  // Rises with each successful reload().
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }

 private:
  // Reads `files`, which are files_ or anchored_.
  Result<> read(const CertificateFiles& files);

  const CertificateFiles files_;
  const CertificateFiles anchored_;  // with absolute paths, because the process may change its directory
  const TlsUse use_;
  const std::vector<ClusterKey> keys_;
  std::atomic<uint64_t> generation_ = 0;
  std::mutex reloading_;      // held during reload(), so that older contents never replace newer contents
  mutable std::mutex mutex_;  // for the members below; never held while a file is read
  std::shared_ptr<const TlsContext> context_;
  CertificateExpiry expiry_;
  std::optional<WallTime> renewal_;  // of a certificate of CertificateFiles::issue
  Result<> last_reload_;
  std::string stamps_;  // of the files, taken before the last attempt to read them
};

}  // namespace witan::os
