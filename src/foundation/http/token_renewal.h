// TokenRenewal: replaces a token that the servers have rejected, for all copies of one ConsulClient and on any thread.
#pragma once

#include <mutex>
#include <string>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::http {

class TokenRenewal {
 public:
  // `source` returns the present token, and may block. Its calls do not overlap.
  TokenRenewal(std::string first, Function<Result<std::string>()> source)
      : first_(std::move(first)), latest_(first_), source_(std::move(source)) {}

  // `token` is the field of a client, which keeps the first token through all renewals. False if the caller has
  // replaced that field in its copy of the client. Such a token is not renewed.
  bool covers(const std::string& token) const { return token == first_; }

  std::string latest() const {
    const std::lock_guard lock(mutex_);
    return latest_;
  }

  // Returns `rejected` if there is no other token.
  std::string token_after(const std::string& rejected) {
    const std::lock_guard lock(mutex_);
    if (latest_ != rejected) return latest_;
    Result<std::string> fresh = source_();
    if (fresh && !fresh->empty()) latest_ = *std::move(fresh);
    return latest_;
  }

 private:
  const std::string first_;
  mutable std::mutex mutex_;
  std::string latest_;
  Function<Result<std::string>()> source_;
};

}  // namespace witan::http
