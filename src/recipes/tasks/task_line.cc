#include "recipes/tasks/task_line.h"

#include <chrono>
#include <optional>

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::tasks {
namespace {

// The largest data with an escape of six bytes for each byte, and the other fields.
constexpr size_t kLongestTaskLine = 7 * kMaxData;

// A number is refused, because its unit would be a guess.
Result<> read_line_span(const wire::Json& root, std::string_view name, milliseconds& span) {
  const wire::Json field = root[name];
  if (!field) return {};
  const std::optional<Duration> parsed = field.is_text() ? wire::parse_duration(field.text()) : std::nullopt;
  if (!parsed) return fail(Code::Invalid, fmt::format("the {} must be a text such as \"90s\"", name));
  span = std::chrono::ceil<milliseconds>(*parsed);
  return {};
}

Result<> read_line_data(const wire::Json& root, std::string& data) {
  const wire::Json plain = root["data"];
  const wire::Json base64 = root["data_base64"];
  if (plain && base64) return fail(Code::Invalid, "a task has either data or data_base64");
  // Other values would reach the worker with other spellings of their numbers.
  if (plain && !plain.is_text()) return fail(Code::Invalid, "the data must be a text: quote it, as jq's tojson does");
  if (plain) data = plain.text();
  if (!base64) return {};
  const bool is_decoded = absl::Base64Unescape(base64.text(), &data);
  if (!is_decoded) return fail(Code::Invalid, "data_base64 is not base64");
  return {};
}

}  // namespace

Result<Submission> parse_task_line(std::string_view line, Submission task) {
  if (line.size() > kLongestTaskLine) return fail(Code::Invalid, "the line has more than 7 MiB");
  const wire::JsonDocument document(line, wire::JsonDocument::UnknownFields::Refuse);
  const wire::Json root = document.root();
  if (!root.is_object()) return fail(Code::Invalid, R"(the line is no object of JSON, such as {"id":"a","data":"b"})");
  Policy& policy = task.policy;
  task.id = root["id"].text(task.id);
  TRY(read_line_data(root, task.data));
  if (const wire::Json after = root["after"]) task.after = after.texts();
  if (const wire::Json tags = root["tags"]) policy.tags = tags.texts();
  if (const wire::Json priority = root["priority"]) {
    const bool is_number = absl::SimpleAtoi(priority.encoded(), &policy.priority);
    if (!is_number) return fail(Code::Invalid, "the priority is not a whole number of 32 bits");
  }
  policy.max_attempts = root["max_attempts"].number(static_cast<uint32_t>(policy.max_attempts));
  TRY(read_line_span(root, "delay", task.delay));
  TRY(read_line_span(root, "timeout", policy.timeout));
  TRY(read_line_span(root, "backoff", policy.backoff));
  TRY(read_line_span(root, "retention", policy.retention));
  TRY(document.check());
  return task;
}

}  // namespace witan::tasks
