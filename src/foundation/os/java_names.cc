#include "foundation/os/java_names.h"

#include <fmt/format.h>
#include <openssl/x509.h>
#include <algorithm>
#include <cstddef>
#include <map>
#include <string_view>
#include <utility>

namespace witan::os {

namespace {

using JavaKeyword = std::pair<int, std::string_view>;
constexpr JavaKeyword kJavaKeywords[] = {
    {NID_commonName, "CN"},          {NID_countryName, "C"},      {NID_localityName, "L"},
    {NID_stateOrProvinceName, "ST"}, {NID_organizationName, "O"}, {NID_organizationalUnitName, "OU"},
    {NID_streetAddress, "STREET"},   {NID_domainComponent, "DC"}, {NID_userId, "UID"}};

std::string with_java_escapes(std::string_view value) {
  const size_t first = value.find_first_not_of(" \r");
  const size_t last = value.find_last_not_of(" \r");
  std::string out;
  for (size_t i = 0; i < value.size(); ++i) {
    if (i < first || i > last || std::string_view(R"(,=+<>#;"\)").contains(value[i])) out += '\\';
    out += value[i] == '\0' ? std::string_view("\\00") : value.substr(i, 1);
  }
  return out;
}

// Frees the bytes, which OpenSSL has allocated.
std::string take_openssl_bytes(unsigned char* bytes, int size) {
  std::string text(bytes, bytes + std::max(size, 0));
  OPENSSL_free(bytes);
  return text;
}

std::string java_attribute_of(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(entry);
  const auto* const keyword = std::ranges::find(kJavaKeywords, OBJ_obj2nid(type), &JavaKeyword::first);
  unsigned char* bytes = nullptr;
  const int text_size = keyword == std::end(kJavaKeywords) ? -1 : ASN1_STRING_to_UTF8(&bytes, value);
  if (text_size >= 0)
    return fmt::format("{}={}", keyword->second, with_java_escapes(take_openssl_bytes(bytes, text_size)));

  std::string out(std::max(OBJ_obj2txt(nullptr, 0, type, 1), 0), '\0');
  OBJ_obj2txt(out.data(), static_cast<int>(out.size()) + 1, type, 1);
  out += "=#";
  const int der_size = i2d_ASN1_PRINTABLE(value, &bytes);
  for (const char byte : take_openssl_bytes(bytes, der_size))
    out += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return out;
}

}  // namespace

// The parts of a name are reversed, but the attributes of one part keep their order.
std::string java_name_of(const X509_NAME* subject) {
  std::map<int, std::string, std::greater<>> parts;
  for (int i = 0; i < X509_NAME_entry_count(subject); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    std::string& part = parts[X509_NAME_ENTRY_set(entry)];
    part.append(part.empty() ? "" : "+").append(java_attribute_of(entry));
  }
  std::string name;
  for (const auto& [position, part] : parts) name.append(name.empty() ? "" : ",").append(part);
  return name;
}

}  // namespace witan::os
