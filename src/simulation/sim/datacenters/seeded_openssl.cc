#include "simulation/sim/datacenters/seeded_openssl.h"

// The successor of RAND_set_rand_method() is a provider, which cannot be replaced after its first use.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/rand.h>

#include "foundation/base/check.h"

namespace witan::sim::datacenters {
namespace {

Rng* openssl_rng = nullptr;

int draw_bytes(unsigned char* bytes, int count) {
  for (int i = 0; i < count; ++i) bytes[i] = static_cast<unsigned char>(openssl_rng->next());
  return 1;
}

constexpr RAND_METHOD kSeededMethod{.bytes = draw_bytes, .pseudorand = draw_bytes};

}  // namespace

SeededOpenssl::SeededOpenssl(Rng rng) : rng_(rng) {
  CHECK(openssl_rng == nullptr, "another world is running");
  openssl_rng = &rng_;
  RAND_set_rand_method(&kSeededMethod);
}

SeededOpenssl::~SeededOpenssl() {
  RAND_set_rand_method(RAND_OpenSSL());
  openssl_rng = nullptr;
}

}  // namespace witan::sim::datacenters
