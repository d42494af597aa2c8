// CredentialSource: the credentials for a bucket, from variables, a web identity or a profile, in this order.
#pragma once

#include <mutex>
#include <utility>

#include "program/buckets/settings.h"
#include "program/buckets/transport.h"

namespace witan::buckets {

// May be used on several threads.
class CredentialSource {
 public:
  // `transport` must outlive this object.
  CredentialSource(Settings::Variables variables, Transport& transport)
      : variables_(std::move(variables)), transport_(transport) {}

  // If a renewal fails, the last credentials stay in use, because they may be valid for much longer.
  Result<Credentials> current();
  // Looks for credentials at once, because the store has refused these.
  Result<Credentials> renew();

 private:
  Result<Credentials> find() const;
  // Exchanges the token in a file for credentials: AssumeRoleWithWebIdentity.
  Result<Credentials> assume_role(const Settings& settings) const;

  const Settings::Variables variables_;
  Transport& transport_;
  std::mutex mutex_;
  Credentials last_;
  Instant next_renewal_;
};

}  // namespace witan::buckets
