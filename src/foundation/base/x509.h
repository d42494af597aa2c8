// Signs certificates, and converts objects of OpenSSL from and to PEM, for `witan cert` and for the mesh.
#pragma once

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <string>
#include <utility>
#include <vector>

#include "foundation/base/check.h"
#include "foundation/base/openssl_pointer.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::x509 {

using Certificate = OpenSslPointer<X509, X509_free>;
using Key = OpenSslPointer<EVP_PKEY, EVP_PKEY_free>;
using Time = OpenSslPointer<ASN1_TIME, ASN1_TIME_free>;

// `read` is a function such as PEM_read_bio_X509. The caller owns the result, which is null without such an object.
template <class Read>
auto from_pem(std::string_view text, Read read) {
  const OpenSslPointer<BIO, BIO_free> in(
      BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
  const auto no_password = [](char*, int, int, void*) { return -1; };  // so that OpenSSL does not ask on the terminal
  auto* const object = read(in.get(), nullptr, no_password, nullptr);
  ERR_clear_error();
  return object;
}

// `write` is a function such as PEM_write_bio_X509.
template <class Write, class... Arguments>
std::string to_pem(Write write, Arguments... arguments) {
  const OpenSslPointer<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  CHECK(write(out.get(), arguments...) == 1, "OpenSSL cannot write PEM");
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

// Returns the start of 1970 for an invalid time.
WallTime wall_time_of(const ASN1_TIME* time);

enum class Use : uint8_t { SignsAuthorities, SignsLeaves, ServerAndClient, Client };

struct Subject {
  std::string name;                                      // the common name
  std::vector<std::pair<int, std::string>> other_names;  // each with its type: GEN_DNS, GEN_IPADD or GEN_URI
  EVP_PKEY* key = nullptr;
  Use use = Use::Client;
  int serial_bits = 127;  // of the random serial number
  WallTime begin;
  WallTime end;
  std::vector<std::string> permitted_domains{};  // the only ones for which an authority may sign; empty: all
};

// Adds host names and IP addresses to the other names. Error: Invalid.
Result<> add_hosts(Subject& subject, const std::vector<std::string>& hosts);

// Without `issuer`, the certificate is self-signed. Error: Invalid, with the cause.
Result<Certificate> sign(const Subject& subject, X509* issuer, EVP_PKEY* issuer_key);

}  // namespace witan::x509
