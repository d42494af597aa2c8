#include "foundation/os/files/contexts.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <sys/stat.h>

#include "foundation/base/text.h"
#include "foundation/env/address.h"
#include "foundation/os/files/private_file.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

constexpr std::string_view kContextFields[] = {"endpoints", "zookeeper", "consul", "timeout", "user",
                                               "password",  "token",     "cacert", "cert",    "key"};
constexpr CredentialFormat kContextFormat{"witan-context 1", kContextFields};
constexpr std::string_view kContextEnding = ".context";

Result<std::vector<env::Address>> context_addresses(std::string_view list) {
  constexpr std::string_view kScheme = "https://";
  std::vector<env::Address> addresses;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), item.size() + 1));
    const std::string_view url = witan::trimmed(item);
    addresses.push_back(TRY(env::parse_address(url.substr(url.starts_with(kScheme) ? kScheme.size() : 0))));
  }
  return addresses;
}

Result<> check_context(const CredentialText& text) {
  if (text.get("endpoints").empty()) return fail(Code::Invalid, "the endpoints are missing");
  for (const char* const name : {"endpoints", "zookeeper", "consul"}) TRY(context_addresses(text.get(name)));
  if (text.get("user").empty() != text.get("password").empty())
    return fail(Code::Invalid, "user and password must be set together");
  if (text.get("cert").empty() != text.get("key").empty())
    return fail(Code::Invalid, "cert and key must be set together");
  if (std::ranges::any_of(text.get("token"), [](char c) { return c <= ' ' || c > '~'; }))
    return fail(Code::Invalid, "the token has a space or a special character");
  if (text.keys.size() > std::min<size_t>(1, text.certificates.size()))
    return fail(Code::Invalid, "expected at most one private key, with its certificate");
  return {};
}

Result<CredentialText> read_context_file(const std::string& path) {
  const Result<std::string> bytes = read_whole_file(path, 1);
  Result<CredentialText> text = bytes ? parse_context(*bytes) : bytes.error();
  if (!text) return fail(text.error().code, fmt::format("cannot use the context {}: {}", path, text.error().message));
  return text;
}

}  // namespace

CertificateFiles Context::files() const {
  const auto file_of = [this](std::string_view field, bool is_inside) -> std::string {
    const std::string named = text.get(field);
    if (named.empty()) return is_inside ? path : "";
    return std::filesystem::path(path).parent_path() / named;
  };
  return {file_of("cacert", !authorities().empty()), file_of("cert", !text.keys.empty()),
          file_of("key", !text.keys.empty())};
}

std::string Context::login() const {
  return text.get("user").empty() ? "" : text.get("user") + ':' + text.get("password");
}

// The endpoints identify the cluster, because a rotation changes the authority, and clusters can share an authority.
Result<std::string> Context::renewed(std::string_view field) const {
  std::error_code ignored;
  if (std::filesystem::is_other(path, ignored)) return text.get(field);  // a second read may block for ever
  const CredentialText now = TRY(read_context_file(path));
  const auto differs = [this](std::string_view how) {
    return fail(Code::Invalid, fmt::format("the context {} has {} now: restart the program to use it", path, how));
  };
  const std::vector<env::Address> used = TRY(context_addresses(text.get("endpoints")));
  const std::vector<env::Address> named = TRY(context_addresses(now.get("endpoints")));
  if (std::ranges::find_first_of(used, named) == used.end()) return differs("other endpoints");
  if (!text.get("user").empty() && now.get("user") != text.get("user")) return differs("another user");
  if (now.get(field).empty()) return differs(fmt::format("no {}", field));
  return now.get(field);
}

Result<CredentialText> parse_context(std::string_view bytes) {
  CredentialText text = TRY(parse_credential_text(bytes, kContextFormat));
  TRY(check_context(text));
  return text;
}

Result<std::string> format_context(const CredentialText& text) {
  TRY(check_context(text));
  return format_credential_text(text, kContextFormat);
}

Contexts::Contexts(const Variables& variables) : variable_(variables("WITAN_CONTEXT").value_or("")) {
  const std::string settings = variables("XDG_CONFIG_HOME").value_or("");
  const std::string home = variables("HOME").value_or("");
  if (!settings.empty() || !home.empty())
    folder_ = absolute_path(settings.empty() ? home + "/.config" : settings) + "/witan";
}

Contexts Contexts::of_process() {
  return Contexts([](const std::string& name) -> std::optional<std::string> {
    const char* const value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): Witan sets no variable
    return value == nullptr ? "" : value;
  });
}

Result<std::string> Contexts::path_of(const std::string& name) const {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:@";
  if (name.empty() || name.find_first_not_of(kLetters) != std::string::npos || name.ends_with(kContextEnding)) {
    return fail(Code::Invalid, fmt::format("'{}' is no name for a context: use letters, digits and -_.:@", name));
  }
  if (folder_.empty()) return fail(Code::Invalid, "contexts need a folder: set HOME or XDG_CONFIG_HOME");
  return fmt::format("{}/{}{}", folder_, name, kContextEnding);
}

Result<Context> Contexts::read(const std::string& reference) const {
  const bool is_path = reference.contains('/') || reference.ends_with(kContextEnding);
  std::string path = absolute_path(reference);
  if (!is_path) path = TRY(path_of(reference));
  if (!is_path && std::ranges::count(names(), reference) == 0) {
    return fail(Code::NotFound,
                fmt::format("there is no context {}: see `witan context list`, or write ./{} for a file", reference,
                            reference));
  }
  CredentialText text = TRY(read_context_file(path));
  const bool has_secret = !text.get("password").empty() || !text.get("token").empty() || !text.keys.empty();
  if (has_secret) TRY(check_private(path, "the context"));
  return Context{reference, path, std::move(text)};
}

Result<std::string> Contexts::selected() const {
  if (!variable_.empty()) return variable_;
  const std::string path = folder_ + "/selected";
  std::error_code unreachable;
  if (folder_.empty() || !std::filesystem::exists(path, unreachable)) return "";
  const Result<std::string> text = read_text_file(path);
  if (!text)
    return fail(Code::Io,
                fmt::format("cannot read {}: {}; `witan context use` replaces it", path, text.error().message));
  return std::string(witan::trimmed(without_last_line_ends(*text)));
}

std::vector<std::string> Contexts::names() const {
  std::vector<std::string> out;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder_, error), end; entry != end; entry.increment(error)) {
    if (entry->path().extension() == kContextEnding) out.push_back(entry->path().stem());
  }
  std::ranges::sort(out);
  return out;
}

// A failure shows in the write that follows.
Result<> Contexts::make_folder() const {
  TRY(path_of("any"));
  std::error_code ignored;
  std::filesystem::create_directories(std::filesystem::path(folder_).parent_path(), ignored);
  ::mkdir(folder_.c_str(), 0700);
  return {};
}

Result<> Contexts::write(const std::string& name, const CredentialText& text) const {
  const std::string path = TRY(path_of(name));
  const std::string bytes = TRY(format_context(text));
  TRY(make_folder());
  return replace_file(path, bytes, 0600);
}

Result<> Contexts::select(const std::string& name) const {
  TRY(make_folder());
  return replace_file(folder_ + "/selected", name.empty() ? "" : name + '\n', 0600);
}

}  // namespace witan::os
