#include "core/auth/signing.h"

#include <string>

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include "core/auth/password.h"

namespace witan::auth::signing_test {
namespace {

// Signatures of "message" in Base64, made by the Python packages cryptography and hmac.
struct Vector {
  const char* algorithm;
  const char* key;
  const char* signature;
};
constexpr const char* kRsaKey =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAtbfmeKYDXz68dbXZWj5m\n"
    "TkN4gjGiODGGLJghjLEzLuVQ1mdn0RAPIp9EZJhVru8ExTRlqRI+xfs72EsyUjgy\n"
    "RSAWvD2fwz2qg1mXG3kIx31ymmsUxQ1f4+ne4fRIrOlWKV5ZmVBmJRsGnGjlEMgb\n"
    "/H7iRAI1mbhfCvnfRSZMpTMyd6xApxxnP9gnORGIAl9SEY/49wJaGKsFWh+UEQ3S\n"
    "YJ7hmFyjYBBDlgB+8g0Yq6RFIEF7ku4+N9oDjARhIqELsJK6wWQf93ilRi2vBqdw\n"
    "ABrbM1sv/XZCXFEEAvZAfzH69021n4BsR1BI5x4HjtE/WT0D6ltMl+J3pAMAGKol\n"
    "3wIDAQAB\n"
    "-----END PUBLIC KEY-----\n";
constexpr Vector kVectors[] = {
    {"RS256", kRsaKey,
     "KA/H1HDzoHUnxdoP1NmF2d5rNqvSUJRrlGtWE6F1yx4xO7Cwo2UbCetmaiIlbdpzrSud+8Qt3zCA72an4isqSu5SiEBlmSLJyZC0"
     "r/2B/ToAswki7FzrJWkYJ0GOMHE1MZExs3xLR6woPJXljTEIx/g+tuPZfl/UyOp2xmhEq2BdSCIXemQHLFP6CJYdaZ4rpbxSFQG3"
     "MRtOMcM8Tuh8Ek94LinjGZQenQQUm/QuJN6BxXle/xjplDpENjpeCVsTEncquFsxjcv1n3Kk/kp4cZ9uPAa6JH7qGJpvxiojXbDz"
     "Yc7G6j6M+7pohAPzExCuLOpRspno+fI+5LvBzhitKQ=="},
    {"PS384", kRsaKey,
     "Tfrs2PShXrBr/3ODncAF6tvNBN2IAhjr+PWDSRiXYwNMP+5c9liOcl0v5L862XO9DEpR9OR4bjrjtafaedFbfiMooQ7ttQ9Op/d8"
     "Ja5GHotVWxqCnfRHcd95OhrCjoSYMqfmdEs3GC8GY3C0/v54gi5VZlEw/6wHIZ+lwE2y07sx0LFxJCBbNFQ48ggvq56eY5weofV3"
     "DOBkzjzCNDkBda/G+4HE6MWeraNaLszN1D6HMWF3x3pIenUY9KEK8K50iPRW3jvqb4B6UE3paCUbWKnSSrdMJ/2IHnUv/j3sUfQX"
     "EFCfH/Jc5br16IWV4MMUWKkOE4z6cNKgY/3yGPV7zQ=="},
    {"ES512",
     "-----BEGIN PUBLIC KEY-----\n"
     "MIGbMBAGByqGSM49AgEGBSuBBAAjA4GGAAQBkf2uVruOj06nmN9VboEblqEOC6gw\n"
     "Ew0yd9iEKHyLy+INLmdwTXnwQpD3ztm/oWCOUHzL+gmo5o9WsoO5m5ORLr8AI+MI\n"
     "IUCwYYL7etJAMGSKVHG/kaFokQlDAiXTDVzK+ZKojcIFX8UvDxGk8kisHIIfk6nl\n"
     "Z6pNPyRqma7prVdDQus=\n"
     "-----END PUBLIC KEY-----\n",
     "AGCRY5C2LZ8crQXfEgUz5JfV82d4F4FRuibH+SqgAHwPwB0DyncNGAmnIUYXbxqiArWXMz+9b4sppEv73FF3f9vqAFQzpwFDKphj"
     "LB1K6F/Q4ba4hrXzFeGt6u6Xkv0vrlBRJaqyc2vmkA5G6DS6bAymbwR16eIvEsJ/PFpeEBXFobRo"},
    {"EdDSA",
     "-----BEGIN PUBLIC KEY-----\n"
     "MCowBQYDK2VwAyEAxJi+6yXYpCpjX7ZHYhHkhLGgQQc6zYEHhqGjD8S/YMs=\n"
     "-----END PUBLIC KEY-----\n",
     "o37PeKYbx0ZkUR57S442teSRinYHoPNHoayz9TDdN1rnBX9XUQt260FTs70CZQd0P3lDaLG2lFhTQ7TVSWfGDg=="},
    {"HS256", "secret", "i19IcCmVwVmMVz2x4hhmqbgl1KeU0WnXBgoDYFeWNgs="},
};

std::string from_base64(std::string_view text) {
  std::string out(text.size() / 4 * 3, '\0');
  EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()), reinterpret_cast<const unsigned char*>(text.data()),
                  static_cast<int>(text.size()));
  return out.substr(0, out.size() - (text.size() - text.find_last_not_of('=') - 1));
}

std::string take_text(BIO* memory) {
  std::string text(BIO_ctrl_pending(memory), '\0');
  BIO_read(memory, text.data(), static_cast<int>(text.size()));
  return text;
}

// Frees `key`.
Signer::Keys keys_of(EVP_PKEY* key) {
  BIO* const memory = BIO_new(BIO_s_mem());
  Signer::Keys keys;
  PEM_write_bio_PrivateKey(memory, key, nullptr, nullptr, 0, nullptr, nullptr);
  keys.private_key = take_text(memory);
  PEM_write_bio_PUBKEY(memory, key);
  keys.public_key = take_text(memory);
  BIO_free(memory);
  EVP_PKEY_free(key);
  return keys;
}

Signer::Keys curve_keys(const char* curve) { return keys_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve)); }

void expect_only_valid(const Signer& signer, const std::string& signature) {
  SCOPED_TRACE(signer.algorithm());
  EXPECT_TRUE(signer.verifies("message", signature));
  EXPECT_FALSE(signer.verifies("massage", signature));
  EXPECT_FALSE(signer.verifies("message", signature + '\0'));
  EXPECT_FALSE(signer.verifies("message", std::string(signature.size(), '\0')));
  EXPECT_FALSE(signer.verifies("message", ""));
}

void expect_round_trip(const std::string& algorithm, const Signer::Keys& keys) {
  const auto signer = Signer::make(algorithm, {.private_key = keys.private_key});
  ASSERT_TRUE(signer) << algorithm;
  const std::string signature = (*signer)->sign("message").value_or("");
  expect_only_valid(**signer, signature);
  if (keys.public_key.empty()) return;
  const auto verifier = Signer::make(algorithm, {.public_key = keys.public_key});
  ASSERT_TRUE(verifier) << algorithm;
  expect_only_valid(**verifier, signature);
  EXPECT_FALSE((*verifier)->sign("message"));
}

TEST(Signer, EachAlgorithmVerifiesItsOwnSignatures) {
  const Signer::Keys rsa = keys_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{2048}));
  for (const std::string bits : {"256", "384", "512"}) {
    expect_round_trip("HS" + bits, {.private_key = "secret"});
    expect_round_trip("RS" + bits, rsa);
    expect_round_trip("PS" + bits, rsa);
    expect_round_trip("ES" + bits, curve_keys(bits == "512" ? "P-521" : ("P-" + bits).c_str()));
  }
  expect_round_trip("EdDSA", keys_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")));
}

TEST(Signer, VerifiesSignaturesOfAnotherProgram) {
  for (const Vector& vector : kVectors) {
    const bool is_secret = vector.algorithm[0] == 'H';
    const auto signer = Signer::make(vector.algorithm, {is_secret ? vector.key : "", is_secret ? "" : vector.key});
    ASSERT_TRUE(signer) << vector.algorithm;
    expect_only_valid(**signer, from_base64(vector.signature));
  }
  EXPECT_EQ(keyed_digest("secret", "message"), from_base64(kVectors[4].signature));
}

TEST(Signer, UnknownAlgorithmsAndUnfitKeysAreRejected) {
  const Signer::Keys keys = curve_keys("P-256");
  EXPECT_TRUE(Signer::make("ES256", keys));
  for (const char* const algorithm : {"", "none", "HS1", "XS256", "ES384", "RS256", "EdDSA"}) {
    EXPECT_FALSE(Signer::make(algorithm, keys)) << algorithm;
  }
  EXPECT_FALSE(Signer::make("ES256", {keys.private_key, curve_keys("P-256").public_key}));
  EXPECT_FALSE(Signer::make("ES256", {.private_key = keys.public_key}));
  EXPECT_FALSE(Signer::make("ES256", {}));
  EXPECT_FALSE(Signer::make("HS256", {.public_key = keys.public_key}));
}

TEST(Password, AHashMatchesOnlyItsPassword) {
  const std::string longest(72, 'p');
  const std::string hash = hash_password(longest, random_secret(kSaltBytes), kMinCost);
  EXPECT_TRUE(hash.starts_with("$2a$04$"));
  EXPECT_TRUE(is_password(longest, hash));
  EXPECT_FALSE(is_password(longest.substr(1), hash));
  EXPECT_FALSE(is_password(longest + 'p', hash));
  EXPECT_NE(hash_password(longest, random_secret(kSaltBytes), kMinCost), hash);
  EXPECT_FALSE(is_password("", ""));
}

TEST(Password, ForeignHashesAreAcceptedWithinTheCostLimits) {
  // Made by the Python package bcrypt.
  const std::string rest = "CswttLV6Jk.FLNyY2n9uuetclHRDvfOilJGs8KN/E354JoSb2T7DK";
  EXPECT_TRUE(is_password("U*U", "$2a$05$" + rest));
  EXPECT_TRUE(is_password("U*U", "$2y$05$" + rest));
  EXPECT_FALSE(is_password(std::string_view("U*U\0x", 5), "$2a$05$" + rest));
  for (const char* const head : {"$2a$03$", "$2a$16$", "$2x$05$", "$6$$05$", "$2a$5$$", "$2a$05"}) {
    EXPECT_FALSE(is_password_hash(head + rest)) << head;
  }
}

}  // namespace
}  // namespace witan::auth::signing_test
