#include "program/settings/etcd/yaml_file.h"

#include <algorithm>
#include <map>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <memory>
#include "program/settings/etcd/yaml_tree.h"

namespace witan::config {
namespace {

constexpr std::string_view kClientSection = "client-transport-security";
constexpr std::string_view kPeerSection = "peer-transport-security";
// The keys of these sections, and the flags for clients and for peers.
struct SecurityKey {
  std::string_view key;
  std::string_view for_clients;
  std::string_view for_peers;
};
constexpr SecurityKey kSecurityKeys[] = {
    {"cert-file", "cert-file", "peer-cert-file"},
    {"key-file", "key-file", "peer-key-file"},
    {"client-cert-file", "client-cert-file", "peer-client-cert-file"},
    {"client-key-file", "client-key-file", "peer-client-key-file"},
    {"client-cert-auth", "client-cert-auth", "peer-client-cert-auth"},
    {"trusted-ca-file", "trusted-ca-file", "peer-trusted-ca-file"},
    {"auto-tls", "auto-tls", "peer-auto-tls"},
    {"allowed-cn", "client-cert-allowed-cn", "peer-cert-allowed-cn"},
    {"allowed-hostname", "client-cert-allowed-hostname", "peer-cert-allowed-hostname"},
    {"skip-client-san-verification", "skip-client-san-verification", "peer-skip-client-san-verification"},
};

bool is_yaml_section(std::string_view key) {
  return key == kClientSection || key == kPeerSection || key == "discovery-config" || key == "socket-options";
}

// A key that etcd ignores in its place gets a name that no flag has.
std::string flag_of_key(std::string_view section, const std::string& key) {
  if (section == "socket-options") return "socket-" + key;
  if (section == kClientSection || section == kPeerSection) {
    const auto* const known = std::ranges::find(kSecurityKeys, key, &SecurityKey::key);
    if (known == std::end(kSecurityKeys)) return fmt::format("{} (in {})", key, section);
    return std::string(section == kPeerSection ? known->for_peers : known->for_clients);
  }
  const bool needs_section =
      key == "client-cert-auth" || key == "client-cert-allowed-cn" || key.ends_with("-allowed-hostname");
  return needs_section ? key + " (outside of its section)" : key;
}

class YamlReader {
 public:
  explicit YamlReader(std::string_view path) : path_(path) {}

  Result<std::vector<YamlSetting>> read(const YamlNode& documents) {
    TRY(read_section("", documents));
    return std::move(settings_);
  }

 private:
  struct Field {
    size_t line = 0;
    const YamlNode* value = nullptr;
  };
  using Fields = std::map<std::string, Field>;

  Error error(size_t line, std::string_view what) const {
    return {Code::Invalid, fmt::format("{}, line {}: {}", path_, line, what)};
  }

  // Counts a visit of a node, because aliases can multiply a short text.
  Result<> spend(const YamlNode& node) {
    constexpr size_t kMaxBytes = 64 << 20;
    constexpr size_t kBytesOfNode = 256;
    spent_ += kBytesOfNode + node.text.size();
    if (spent_ > kMaxBytes) return error(node.line, "the aliases of the file expand too far");
    return {};
  }

  // Adds the keys of a mapping, or of a list of mappings, that `fields` lacks. So the last of a repeated key counts,
  // and the keys that `<<` merges count least.
  Result<> add_fields(Fields& fields, const YamlNode& node) {
    TRY(spend(node));
    if (!node.text.empty()) return error(node.line, "expected lines of the form name: value");
    std::vector<std::shared_ptr<const YamlNode>> merged;
    if (node.kind == YamlNode::Kind::List) merged = node.children;
    for (size_t end = node.kind == YamlNode::Kind::Mapping ? node.children.size() : 0; end > 0; end -= 2) {
      const YamlNode& key = *node.children[end - 2];
      TRY(spend(key));
      if (key.kind != YamlNode::Kind::Scalar) return error(key.line, "expected a name");
      if (key.text == "<<") {
        merged.push_back(node.children[end - 1]);
      } else {
        const std::string name = absl::AsciiStrToLower(key.text);  // etcd ignores the case
        fields.emplace(name, Field{key.line, node.children[end - 1].get()});
      }
    }
    for (const auto& other : merged) TRY(add_fields(fields, *other));
    return {};
  }

  Result<> read_section(const std::string& section, const YamlNode& node) {
    Fields fields;
    TRY(add_fields(fields, node));
    for (const auto& [key, field] : fields) {
      TRY(section.empty() && is_yaml_section(key) ? read_section(key, *field.value) : add_setting(section, key, field));
    }
    return {};
  }

  Result<> add_setting(const std::string& section, const std::string& key, const Field& field) {
    TRY(spend(*field.value));
    YamlSetting setting{flag_of_key(section, key), field.value->text,
                        fmt::format("{}, line {}: {}", path_, field.line, key)};
    for (const auto& item : field.value->children) {
      TRY(spend(*item));
      setting.is_nested |= field.value->kind == YamlNode::Kind::Mapping || item->kind != YamlNode::Kind::Scalar;
      setting.text.append(setting.text.empty() ? "" : ",").append(item->text);
    }
    if (setting.is_nested) setting.text = "...";
    if (!setting.text.empty()) settings_.push_back(std::move(setting));
    return {};
  }

  const std::string_view path_;
  size_t spent_ = 0;
  std::vector<YamlSetting> settings_;
};

}  // namespace

Result<std::vector<YamlSetting>> parse_etcd_yaml(std::string_view path, std::string_view text) {
  const YamlNode documents = TRY(parse_yaml(path, text));
  return YamlReader(path).read(documents);
}

}  // namespace witan::config
