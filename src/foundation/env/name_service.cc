#include "foundation/env/name_service.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace witan::env {

bool is_ip_address(std::string_view host) {
  return host.contains(':') || host.find_first_not_of("0123456789.") == std::string_view::npos;
}

void SeedResolver::resolve(const Addresses& seeds, Function<void(Addresses)> done) {
  constexpr Duration kTimeout = seconds(2);
  constexpr size_t kMostAddresses = 512;  // both protocols of the largest cluster
  done_ = std::move(done);
  unanswered_ = 0;
  round_.emplace();
  for (const std::string& text : seeds) {
    const Result<Address> seed = parse_address(text);
    if (names_ == nullptr || !seed || is_ip_address(seed->host)) continue;
    ++unanswered_;
    names_->resolve(loop_, seed->host, round_->wrap([this, port = seed->port](const std::vector<std::string>& hosts) {
      for (const std::string& host : hosts) {
        if (found_.size() < kMostAddresses) found_.insert(Address{host, port}.text());
      }
      --unanswered_;
      if (unanswered_ == 0) finish();
    }));
  }
  timeout_.start(unanswered_ == 0 ? Duration::zero() : kTimeout, [this] { finish(); });
}

void SeedResolver::finish() {
  round_.reset();
  timeout_.cancel();
  std::exchange(done_, nullptr)(std::exchange(found_, {}));
}

}  // namespace witan::env
