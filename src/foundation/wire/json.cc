#include "foundation/wire/json.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <fmt/format.h>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parser.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "foundation/base/json.h"
#include "foundation/base/text_input.h"

namespace witan::wire {
namespace {

constexpr Duration kLongestDuration = std::chrono::years(100);

bool same_field_name(std::string_view a, std::string_view b) {
  for (;; a.remove_prefix(1), b.remove_prefix(1)) {
    while (a.starts_with('_')) a.remove_prefix(1);
    while (b.starts_with('_')) b.remove_prefix(1);
    if (a.empty() || b.empty()) return a.empty() && b.empty();
    if (absl::ascii_tolower(a[0]) != absl::ascii_tolower(b[0])) return false;
  }
}

}  // namespace

struct JsonDocument::State {
  void report(std::string message) {
    if (error.empty()) error = std::move(message);
  }

  boost::json::monotonic_resource memory;
  boost::json::value root = boost::json::value(boost::json::storage_ptr(&memory));
  std::string error;
  bool refuse_unknown = false;
  // Only with `refuse_unknown`: the objects whose fields were requested by name, and these fields.
  std::vector<const boost::json::object*> objects;
  std::vector<const boost::json::value*> known;
};

JsonDocument::JsonDocument(std::string_view text, UnknownFields unknown) : state_(std::make_unique<State>()) {
  state_->refuse_unknown = unknown == UnknownFields::Refuse;
  boost::json::error_code error;
  unsigned char stack[BOOST_JSON_STACK_BUFFER_SIZE];
  boost::json::parser parser({}, {}, stack);
  parser.reset(&state_->memory);
  const std::string_view read = text.substr(0, parser.write(text, error));
  if (!error) {
    state_->root = parser.release();
    return;
  }
  if (const std::string problem = encoding_problem(text); !problem.empty()) state_->report("invalid JSON: " + problem);
  const auto line = std::ranges::count(read, '\n') + 1;
  state_->report(text.empty() ? "EOF" : fmt::format("invalid JSON: {} in line {}", error.message(), line));
}

JsonDocument::~JsonDocument() = default;

Json JsonDocument::root() const { return {*state_, &state_->root, ""}; }

Result<> JsonDocument::check() const {
  if (!state_->error.empty()) return fail(Code::Invalid, state_->error);
  std::ranges::sort(state_->known);
  for (const boost::json::object* object : state_->objects) {
    for (const auto& field : *object) {
      if (std::ranges::binary_search(state_->known, &field.value())) continue;
      return fail(Code::Invalid, "json: unknown field " + json_string(field.key()));
    }
  }
  return {};
}

Json::Json(JsonDocument::State& state, const boost::json::value* value, std::string_view name)
    : state_(&state), value_(value == nullptr || value->is_null() ? nullptr : value), name_(name) {}

bool Json::is_text() const { return value_ != nullptr && value_->is_string(); }
bool Json::is_list() const { return value_ != nullptr && value_->is_array(); }
bool Json::is_object() const { return value_ != nullptr && value_->is_object(); }

bool Json::is_blank() const {
  if (is_list()) return std::ranges::all_of(items(), &Json::is_blank);
  if (is_object()) return std::ranges::all_of(fields(), [](const auto& field) { return field.second.is_blank(); });
  const std::string json = encoded();
  return json == "null" || json == "false" || json == "0" || json == R"("")";
}

// Returns `matches`. A present value that does not match is an error of the document.
bool Json::expect(bool matches, std::string_view type) const {
  if (value_ != nullptr && !matches) {
    state_->report(fmt::format("json: {} must be {}", name_.empty() ? "the value" : json_string(name_), type));
  }
  return matches;
}

Json Json::operator[](std::string_view name) const {
  Json found(*state_, nullptr, "");
  if (!expect(is_object(), "an object")) return found;
  const boost::json::object& object = value_->get_object();
  const bool tracks = state_->refuse_unknown;
  if (tracks && (state_->objects.empty() || state_->objects.back() != &object)) state_->objects.push_back(&object);
  for (const auto& field : object) {
    if (!same_field_name(field.key(), name)) continue;
    if (tracks) state_->known.push_back(&field.value());
    found = Json(*state_, &field.value(), field.key());
  }
  return found;
}

void Json::ignore(std::initializer_list<std::string_view> names) const {
  for (const std::string_view name : names) (*this)[name];
}

std::vector<std::pair<std::string_view, Json>> Json::fields() const {
  std::vector<std::pair<std::string_view, Json>> out;
  if (!expect(is_object(), "an object")) return out;
  for (const auto& field : value_->get_object()) {
    out.emplace_back(field.key(), Json(*state_, &field.value(), field.key()));
  }
  return out;
}

std::vector<Json> Json::items() const {
  std::vector<Json> out;
  if (!expect(is_list(), "a list")) return out;
  for (const boost::json::value& item : value_->get_array()) out.push_back(Json(*state_, &item, name_));
  return out;
}

std::string Json::text(std::string_view fallback) const {
  return std::string(expect(is_text(), "a string") ? std::string_view(value_->get_string()) : fallback);
}

Texts Json::texts() const {
  Texts out;
  for (const Json& item : items()) out.push_back(item.text());
  return out;
}

TextMap Json::text_map() const {
  TextMap out;
  for (const auto& [name, field] : fields()) out.emplace(name, field.text());
  return out;
}

bool Json::flag(bool fallback) const {
  return expect(value_ != nullptr && value_->is_bool(), "true or false") ? value_->get_bool() : fallback;
}

std::optional<uint64_t> Json::number_up_to(uint64_t most) const {
  if (value_ == nullptr) return std::nullopt;
  std::optional<uint64_t> number;
  if (value_->is_uint64()) number = value_->get_uint64();
  if (value_->is_int64() && value_->get_int64() >= 0) number = value_->get_int64();
  if (number && *number <= most) return number;
  expect(false, fmt::format("a whole number from 0 to {}", most));
  return std::nullopt;
}

Duration Json::duration(Duration fallback) const {
  if (value_ != nullptr && value_->is_double()) {
    const std::chrono::duration<double, std::nano> time(value_->get_double());
    if (time.count() >= 0 && time <= kLongestDuration) return std::chrono::duration_cast<Duration>(time);
  }
  if (!is_text()) return Duration(number_up_to(kLongestDuration.count()).value_or(fallback.count()));
  const std::string written = text();
  const std::optional<Duration> parsed = written.empty() ? fallback : parse_duration(written);
  if (!parsed) state_->report("time: invalid duration " + json_string(written));
  return parsed.value_or(fallback);
}

std::string Json::encoded() const { return value_ == nullptr ? "null" : boost::json::serialize(*value_); }

void JsonWriter::separate() {
  if (!text_.empty() && text_.back() != '{' && text_.back() != '[' && text_.back() != ':') text_ += ',';
}

JsonWriter& JsonWriter::open(char bracket) { return raw({&bracket, 1}); }

JsonWriter& JsonWriter::close(char bracket) {
  text_ += bracket;
  return *this;
}

JsonWriter& JsonWriter::key(std::string_view name) { return value(name).close(':'); }

JsonWriter& JsonWriter::raw(std::string_view json) {
  separate();
  text_ += json;
  return *this;
}

JsonWriter& JsonWriter::value(std::string_view text) {
  // Go escapes these characters, so that a browser cannot take the text for HTML.
  const auto is_html = [](char c) { return c == '<' || c == '>' || c == '&'; };
  const auto is_plain = [&](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\' && !is_html(c); };
  separate();
  if (std::ranges::all_of(text, is_plain)) {
    text_.append(1, '"').append(text).append(1, '"');
    return *this;
  }
  for (const char c : json_string(text)) {
    if (is_html(c)) {
      text_ += fmt::format("\\u{:04x}", int{c});
    } else {
      text_ += c;
    }
  }
  return *this;
}

JsonWriter& JsonWriter::value(const Texts& texts) {
  open('[');
  for (const std::string& text : texts) value(text);
  return close(']');
}

JsonWriter& JsonWriter::value(const TextMap& texts) {
  open('{');
  for (const auto& [name, text] : texts) field(name, text);
  return close('}');
}

JsonWriter& JsonWriter::value(Duration duration) { return value(duration_text(duration)); }

std::string indent_json(std::string_view json, size_t& depth) {
  std::string out;
  const auto new_line = [&] { out.append(1, '\n').append(4 * depth, ' '); };
  bool quoted = false;
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    const std::string_view pair = json.substr(i, 2);
    if (quoted ? c == '\\' : pair == "{}" || pair == "[]") {
      out += pair;
      ++i;
      continue;
    }
    if (c == '"') quoted = !quoted;
    if (!quoted && (c == '}' || c == ']') && depth > 0) {
      --depth;
      new_line();
    }
    out += c;
    if (quoted) continue;
    if (c == ':') out += ' ';
    if (c == '{' || c == '[') ++depth;
    if (c == '{' || c == '[' || c == ',') new_line();
  }
  return out;
}

std::optional<Duration> parse_duration(std::string_view text) {
  std::string ascii(text);
  if (const size_t micro = ascii.find("µ"); micro != std::string::npos) ascii.replace(micro, 2, "u");
  absl::Duration parsed;
  if (!absl::ParseDuration(ascii, &parsed)) return std::nullopt;
  if (parsed < absl::ZeroDuration() || parsed > absl::FromChrono(kLongestDuration)) return std::nullopt;
  return absl::ToChronoNanoseconds(parsed);
}

std::string time_text(WallTime time) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(time.ms), absl::UTCTimeZone());
}

std::string exact_time_text(WallTime time) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time.ms), absl::UTCTimeZone());
}

std::string duration_text(Duration duration) {
  const auto minutes = duration / seconds(60);
  const Duration rest = duration % seconds(60);
  if (minutes == 0) return rest == Duration::zero() ? "0s" : absl::FormatDuration(absl::FromChrono(rest));
  std::string fraction = fmt::format(".{:09}", (rest % seconds(1)).count());
  fraction.erase(fraction.find_last_not_of(".0") + 1);
  const std::string hours = minutes < 60 ? "" : fmt::format("{}h", minutes / 60);
  return fmt::format("{}{}m{}{}s", hours, minutes % 60, rest / seconds(1), fraction);
}

}  // namespace witan::wire
