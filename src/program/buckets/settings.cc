#include "program/buckets/settings.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/os/disk.h"
#include "foundation/os/input_file.h"

namespace witan::buckets {
namespace {

// A default file that cannot be opened counts as empty, because services often run with the HOME of another user.
Result<std::string> read_settings_file(const Settings& settings, const std::string& variable, const char* usual) {
  std::string path = settings.variable(variable);
  if (path.empty()) {
    path = fmt::format("{}/.aws/{}", settings.variable("HOME"), usual);
    if (!os::Disk().open(path, env::OpenMode::Read)) return "";
  }
  Result<std::string> text = os::read_text_file(path);
  if (!text) return fail(Code::Refused, fmt::format("cannot read {}: {}", path, text.error().message));
  return text;
}

std::string_view unquoted(std::string_view text) {
  const bool is_quoted = text.size() >= 2 && text.front() == text.back() && (text.back() == '"' || text.back() == '\'');
  return is_quoted ? text.substr(1, text.size() - 2) : text;
}

// Turns the title `profile  "a b"` into `profile a b`.
std::string unquoted_title(std::string_view title) {
  const size_t blank = std::min(title.find_first_of(" \t"), title.size());
  const std::string_view name = unquoted(trimmed(title.substr(blank)));
  return name.empty() ? std::string(title) : fmt::format("{} {}", title.substr(0, blank), name);
}

// merge() keeps the settings that are there already, so the file of the secrets has priority.
Fields parse_profile(std::string_view secrets, std::string_view config, const std::string& name) {
  Fields profile = parse_section(secrets, name);
  profile.merge(parse_section(config, "profile " + name));
  if (name == "default") profile.merge(parse_section(config, name));
  if (profile.contains("services")) profile.merge(parse_section(config, "services " + profile.at("services")));
  return profile;
}

}  // namespace

Result<Location> parse_location(std::string_view url) {
  const std::vector<std::string> parts = absl::StrSplit(std::string(url), '/', absl::SkipEmpty());
  const auto fits_bucket = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  const auto is_relative = [](const std::string& part) { return part == "." || part == ".."; };
  // In s3:///PREFIX, a script has lost the name of its bucket.
  const bool has_bucket = is_bucket_url(url) && !url.starts_with("s3:///") && parts.size() >= 2;
  if (!has_bucket || !std::ranges::all_of(parts[1], fits_bucket) || std::ranges::any_of(parts, is_relative)) {
    return fail(
        Code::Invalid,
        fmt::format(
            "{}: expected s3://BUCKET/PREFIX without the folders '.' and '..' (AWS_ENDPOINT_URL names the server)",
            url));
  }
  return Location{parts[1], absl::StrJoin(parts.begin() + 2, parts.end(), "/")};
}

Fields parse_section(std::string_view text, std::string_view section) {
  Fields fields;
  bool is_inside = false;
  std::string parent;  // the last setting without a value, with a dot
  size_t parent_indent = 0;
  for (const std::string& whole :
       std::vector<std::string>(absl::StrSplit(std::string(text), '\n', absl::SkipEmpty()))) {
    const std::string_view line =
        trimmed(std::string_view(whole).substr(0, std::min(whole.find(" #"), whole.find(" ;"))));
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    const size_t indent = whole.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    if (line.starts_with('[')) {
      const std::string_view title = trimmed(line.substr(1, line.find(']') - 1));
      is_inside = title == section || unquoted_title(title) == section;
      continue;
    }
    const size_t equals = line.find_first_of("=:");
    if (!is_inside || equals == std::string_view::npos) continue;
    const std::string name = absl::AsciiStrToLower(std::string(trimmed(line.substr(0, equals))));
    const std::string_view value = unquoted(trimmed(line.substr(equals + 1)));
    if (!value.empty()) {
      fields[parent + name] = value;
    } else if (parent.empty()) {
      parent = name + '.';
      parent_indent = indent;
    }
  }
  return fields;
}

Result<Settings> Settings::read(const Variables& variables) {
  Settings settings;
  settings.variables_ = variables;
  const std::string secrets = TRY(read_settings_file(settings, "AWS_SHARED_CREDENTIALS_FILE", "credentials"));
  const std::string config = TRY(read_settings_file(settings, "AWS_CONFIG_FILE", "config"));
  const std::string chooser = settings.variable("AWS_PROFILE").empty() ? "AWS_DEFAULT_PROFILE" : "AWS_PROFILE";
  const std::string name = settings.variable(chooser).empty() ? "default" : settings.variable(chooser);
  settings.profile_ = parse_profile(secrets, config, name);
  if (name != "default" && settings.profile_.empty()) {
    // A stray AWS_DEFAULT_PROFILE must not stop a job that has its credentials in variables.
    const bool has_credentials =
        !settings.variable("AWS_ACCESS_KEY_ID").empty() || !settings.variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty();
    if (chooser == "AWS_PROFILE" || !has_credentials)
      return fail(Code::Refused, fmt::format("the files of AWS have no profile {}: check {}", name, chooser));
    settings.profile_ = parse_profile(secrets, config, "default");
  }
  if (std::ranges::any_of(settings.region(), [](char c) { return absl::ascii_iscntrl(c); }))
    return fail(Code::Refused, "the region has a line break or another control character: check AWS_REGION");
  const std::string endpoint = settings.own_endpoint("s3");
  if (endpoint.empty() || endpoint.starts_with("https://") || endpoint.starts_with("http://")) return settings;
  return fail(Code::Refused, fmt::format("the endpoint {} must begin with https:// or http://", endpoint));
}

std::string Settings::variable(const std::string& name) const { return std::string(trimmed(variables_(name))); }

std::string Settings::get(const std::string& name) const {
  const std::string value = variable("AWS_" + absl::AsciiStrToUpper(name));
  return value.empty() ? of_profile(name) : value;
}

std::string Settings::region() const {
  for (const std::string& named : {variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), of_profile("region")}) {
    if (!named.empty()) return named;
  }
  return "us-east-1";
}

std::string Settings::own_endpoint(const std::string& service) const {
  for (const std::string& url :
       {variable("AWS_ENDPOINT_URL_" + absl::AsciiStrToUpper(service)), variable("AWS_ENDPOINT_URL"),
        of_profile(service + ".endpoint_url"), of_profile("endpoint_url")}) {
    if (!url.empty()) return url.substr(0, url.size() - (url.ends_with('/') ? 1 : 0));
  }
  return {};
}

std::string Settings::amazon_host(std::string_view service) const {
  return fmt::format("{}.{}.amazonaws.com{}", service, region(), region().starts_with("cn-") ? ".cn" : "");
}

// Other stores seldom have a name in DNS for each bucket, and Amazon's certificate fits no bucket with a dot.
std::string Settings::url_of_bucket(const std::string& bucket) const {
  std::string url = own_endpoint("s3");
  const std::string style = of_profile("s3.addressing_style");
  const bool is_in_host = style == "virtual" || (style != "path" && url.empty() && !bucket.contains('.'));
  if (url.empty()) url = "https://" + amazon_host("s3");
  return is_in_host ? url.insert(url.find("//") + 2, bucket + '.') : fmt::format("{}/{}", url, bucket);
}

bool Settings::endpoint_names(const std::string& bucket) const {
  const std::string url = own_endpoint("s3") + '/';
  return url.contains(fmt::format("/{}/", bucket)) || url.contains(fmt::format("//{}.", bucket));
}

std::string Settings::url_of_token_service() const {
  const std::string url = own_endpoint("sts");
  return url.empty() ? "https://" + amazon_host("sts") : url;
}

}  // namespace witan::buckets
