// Verifies certificates by the rules of Go, which etcd and Consul follow. Private to os.
#pragma once

#include <cstdint>

#include "foundation/os/certificate_files.h"

struct x509_st;
struct x509_store_ctx_st;

namespace witan::os {

enum class CertificateUsage : uint8_t { Client, Server, Any };

// Only the extended key usage counts. A certificate without that extension is valid for everything.
bool has_usage(x509_st* certificate, CertificateUsage usage);

// Accepts the chains that OpenSSL builds, and those that only Go builds: Go takes the id of an authority's key as a
// hint, and tries each authority with the right name. Weak keys and signatures are refused in both cases.
// Every trusted certificate ends a chain.
//
// Requires that `context` has no purpose. Returns X509_V_OK and leaves the chain in `context`, or returns the error.
int verify_chain(x509_store_ctx_st* context, CertificateUsage usage, CertificateRules rules);

}  // namespace witan::os
