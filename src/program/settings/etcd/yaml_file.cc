#include "program/settings/etcd/yaml_file.h"

#include <yaml.h>

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::config {
namespace {

constexpr std::string_view kClientSection = "client-transport-security";
constexpr std::string_view kPeerSection = "peer-transport-security";
// The keys of these sections, and the flags for clients and for peers.
struct SecurityKey {
  std::string_view key;
  std::string_view for_clients;  // empty: etcd has no such flag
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
    {"allowed-cn", "", "peer-cert-allowed-cn"},
    {"allowed-hostname", "client-cert-allowed-hostname", "peer-cert-allowed-hostname"},
    {"skip-client-san-verification", "skip-client-san-verification", "peer-skip-client-san-verification"},
};

// Reads events, and not a document, so that the first wrong level ends the work.
class YamlReader {
 public:
  YamlReader(std::string_view path, std::string_view text) : path_(path) {
    CHECK(yaml_parser_initialize(&parser_) == 1, "out of memory");
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data()),
                                 text.size());
  }
  ~YamlReader() { yaml_parser_delete(&parser_); }
  YamlReader(const YamlReader&) = delete;
  YamlReader& operator=(const YamlReader&) = delete;

  Result<std::vector<YamlSetting>> read() {
    for (TRY(advance()); type_ != YAML_STREAM_END_EVENT; TRY(advance())) {
      if (type_ == YAML_MAPPING_START_EVENT) {
        TRY(read_mapping(""));
      } else if (type_ == YAML_SEQUENCE_START_EVENT || !scalar_.empty()) {
        return error("expected lines of the form name: value");
      }
    }
    return std::move(settings_);
  }

 private:
  std::string place() const { return fmt::format("{}, line {}", path_, line_); }
  std::unexpected<Error> error(std::string_view what) const {
    return fail(Code::Invalid, fmt::format("{}: {}", place(), what));
  }

  Result<> advance() {
    yaml_event_t event;
    if (yaml_parser_parse(&parser_, &event) != 1) {
      line_ = std::max(line_, parser_.problem_mark.line + 1);
      return error(parser_.problem != nullptr ? parser_.problem : "out of memory");
    }
    type_ = event.type;
    line_ = event.start_mark.line + 1;
    scalar_.clear();
    if (type_ == YAML_SCALAR_EVENT) {
      scalar_.assign(reinterpret_cast<const char*>(event.data.scalar.value), event.data.scalar.length);
      if (event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && (scalar_ == "~" || scalar_ == "null")) scalar_.clear();
    }
    yaml_event_delete(&event);
    if (type_ == YAML_ALIAS_EVENT) return error("aliases are not supported: repeat the value");
    return {};
  }

  Result<> read_mapping(const std::string& section) {
    for (TRY(advance()); type_ != YAML_MAPPING_END_EVENT; TRY(advance())) {
      if (type_ != YAML_SCALAR_EVENT) return error("expected a name");
      const std::string key = absl::AsciiStrToLower(scalar_);  // etcd ignores the case
      if (!seen_.emplace(section, key).second) return error(fmt::format("{} is set twice", key));
      const std::string where = fmt::format("{}: {}", place(), key);
      TRY(advance());
      if (type_ == YAML_MAPPING_START_EVENT && section.empty() && is_section(key)) {
        TRY(read_mapping(key));
        continue;
      }
      std::string text = TRY(read_value());
      if (!text.empty()) TRY(add(section, key, {.text = std::move(text), .where = where}));
    }
    return {};
  }

  static bool is_section(std::string_view key) {
    return key == kClientSection || key == kPeerSection || key == "discovery-config" || key == "socket-options";
  }

  Result<std::string> read_value() {
    if (type_ == YAML_SCALAR_EVENT) return scalar_;
    if (type_ != YAML_SEQUENCE_START_EVENT) return error("expected a value or a list, because this is no section");
    std::string list;
    for (TRY(advance()); type_ != YAML_SEQUENCE_END_EVENT; TRY(advance())) {
      if (type_ != YAML_SCALAR_EVENT) return error("expected a list of values");
      list.append(list.empty() ? "" : ",").append(scalar_);
    }
    return list;
  }

  Result<> add(std::string_view section, const std::string& key, YamlSetting setting) {
    if (is_section(key)) return error(fmt::format("{} needs lines of the form name: value below it", key));
    setting.flag = section == "socket-options" ? "socket-" + key : key;
    // etcd ignores this key here, and so takes no certificate for a user.
    if (section.empty() && key == "client-cert-auth") setting.flag += " (outside of its section)";
    if (section == kClientSection || section == kPeerSection) {
      const auto* const known = std::ranges::find(kSecurityKeys, key, &SecurityKey::key);
      setting.flag = known == std::end(kSecurityKeys) ? ""
                     : section == kPeerSection        ? known->for_peers
                                                      : known->for_clients;
      if (setting.flag.empty()) return error(fmt::format("{} is not supported in {}: remove it", key, section));
    }
    // A number in the file is in nanoseconds.
    const bool is_number = setting.text.find_first_not_of("0123456789") == std::string::npos;
    if (is_number && key.ends_with("watch-progress-notify-interval")) setting.text += "ns";
    settings_.push_back(std::move(setting));
    return {};
  }

  std::string_view path_;
  yaml_parser_t parser_{};
  yaml_event_type_t type_ = YAML_NO_EVENT;  // of the current event, like the next two
  size_t line_ = 1;
  std::string scalar_;
  std::set<std::pair<std::string, std::string>> seen_;
  std::vector<YamlSetting> settings_;
};

}  // namespace

Result<std::vector<YamlSetting>> parse_etcd_yaml(std::string_view path, std::string_view text) {
  return YamlReader(path, text).read();
}

}  // namespace witan::config
