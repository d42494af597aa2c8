#include "foundation/os/name_constraints.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <openssl/x509v3.h>

#include "foundation/base/openssl_pointer.h"

namespace witan::os {
namespace {

struct DomainName {
  int type = 0;  // GEN_DNS, GEN_EMAIL or GEN_URI
  std::string text;
};

std::optional<DomainName> domain_name_of(const GENERAL_NAME* name) {
  int type = 0;
  const auto* const value = static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(name, &type));
  if (type != GEN_DNS && type != GEN_EMAIL && type != GEN_URI) return std::nullopt;
  const unsigned char* const bytes = ASN1_STRING_get0_data(value);
  return DomainName{type, std::string(bytes, bytes + ASN1_STRING_length(value))};
}

// Removes the constraints on domains from `subtrees`, and returns them.
std::vector<DomainName> take_domains(STACK_OF(GENERAL_SUBTREE) * subtrees) {
  std::vector<DomainName> taken;
  for (int i = sk_GENERAL_SUBTREE_num(subtrees) - 1; i >= 0; --i) {
    std::optional<DomainName> name = domain_name_of(sk_GENERAL_SUBTREE_value(subtrees, i)->base);
    if (!name) continue;
    taken.push_back(std::move(*name));
    GENERAL_SUBTREE_free(sk_GENERAL_SUBTREE_delete(subtrees, i));
  }
  return taken;
}

// In lower case. Empty if the name has no domain that a constraint could match, such as a URI with an IP address.
std::string domain_in(const DomainName& name) {
  std::string text = absl::AsciiStrToLower(name.text);
  if (name.type == GEN_EMAIL) text = text.contains('@') ? text.substr(text.rfind('@') + 1) : "";
  if (name.type == GEN_URI) {
    // Extracts the host of "scheme://user@host:port/path".
    const size_t colon = text.find(':');
    if (colon == std::string::npos || colon != text.find("://")) return {};
    text = text.substr(0, text.find_first_of("/?#", colon + 3)).substr(colon + 3);
    text.erase(0, text.rfind('@') + 1);
    text = text.substr(0, text.find(':'));
    if (text.find_first_of("[%") != std::string::npos || text.find_first_not_of("0123456789.") == std::string::npos)
      return {};
  }
  return text.ends_with('.') || !std::ranges::all_of(text, absl::ascii_isgraph) ? "" : text;
}

bool is_within(const DomainName& name, const DomainName& constraint) {
  if (name.type != constraint.type) return false;
  const std::string domain = domain_in(name);
  if (name.type == GEN_EMAIL && constraint.text.contains('@')) {
    const auto mailbox = [](const std::string& text) { return text.substr(0, text.rfind('@')); };
    return mailbox(name.text) == mailbox(constraint.text) && domain == domain_in(constraint);
  }
  const std::string parent = absl::AsciiStrToLower(constraint.text);
  if (parent.empty() || parent.starts_with('.')) return domain.ends_with(parent);
  return domain == parent || domain.ends_with('.' + parent);
}

struct DomainConstraints {
  std::vector<DomainName> permitted;
  std::vector<DomainName> excluded;

  bool allow(const DomainName& name) const {
    const bool needs_permit = std::ranges::count(permitted, name.type, &DomainName::type) > 0;
    if (!needs_permit && std::ranges::count(excluded, name.type, &DomainName::type) == 0) return true;
    const auto covers = [&](const DomainName& constraint) { return is_within(name, constraint); };
    if (domain_in(name).empty() || std::ranges::any_of(excluded, covers)) return false;
    return !needs_permit || std::ranges::any_of(permitted, covers);
  }
};

}  // namespace

// OpenSSL judges the other kinds of names, such as IP addresses.
bool go_permits_names(const X509* issuer, X509* certificate) {
  constexpr size_t kMaxComparisons = 250'000;  // the limit of Go
  const OpenSslPointer<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free> constraints(
      static_cast<NAME_CONSTRAINTS*>(X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)));
  if (constraints == nullptr) return true;
  const DomainConstraints domains{take_domains(constraints->permittedSubtrees),
                                  take_domains(constraints->excludedSubtrees)};
  const OpenSslPointer<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  const int count = std::max(sk_GENERAL_NAME_num(names.get()), 0);
  if (count * (domains.permitted.size() + domains.excluded.size()) > kMaxComparisons) return false;
  for (int i = 0; i < count; ++i) {
    const std::optional<DomainName> name = domain_name_of(sk_GENERAL_NAME_value(names.get(), i));
    if (name && !domains.allow(*name)) return false;
  }
  return NAME_CONSTRAINTS_check(certificate, constraints.get()) == X509_V_OK;
}

}  // namespace witan::os
