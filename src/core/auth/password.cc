#include "core/auth/password.h"

#include <crypt.h>

#include <array>
#include <charconv>
#include <memory>

#include "core/auth/signing.h"
#include "foundation/base/check.h"

namespace witan::auth {
namespace {

// Empty if libcrypt rejects the setting.
std::string bcrypt_of(std::string_view password, const std::string& setting) {
  const auto scratch = std::make_unique<crypt_data>();
  const char* const hash = crypt_rn(std::string(password).c_str(), setting.c_str(), scratch.get(), sizeof(crypt_data));
  return hash == nullptr ? "" : hash;
}

}  // namespace

Result<> check_password(std::string_view password) {
  if (password == hashed_part(password) && !password.contains('\0')) return {};
  return fail(Code::Invalid, "a password has at most 72 bytes, and no NUL");
}

std::string hash_password(std::string_view password, std::string_view salt, unsigned cost) {
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const char* const made = crypt_gensalt_rn("$2a$", cost, salt.data(), static_cast<int>(salt.size()), setting.data(),
                                            static_cast<int>(setting.size()));
  CHECK(made != nullptr, "libcrypt has no bcrypt of cost {}", cost);
  return bcrypt_of(password, made);
}

// "$2a$10$", then 22 characters of salt and 31 of hash.
bool is_password_hash(std::string_view hash) {
  constexpr size_t kLength = 60;
  if (hash.size() != kLength || !hash.starts_with("$2") || !std::string_view("aby").contains(hash[2])) return false;
  unsigned cost = 0;
  const bool has_cost = std::from_chars(&hash[4], &hash[6], cost).ptr == &hash[6];
  return hash[3] == '$' && hash[6] == '$' && has_cost && cost >= kMinCost && cost <= kMaxCost;
}

bool is_password(std::string_view password, std::string_view hash) {
  return check_password(password) && is_password_hash(hash) &&
         same_secret(bcrypt_of(password, std::string(hash)), hash);
}

}  // namespace witan::auth
