#include "program/buckets/answers.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <pugixml.hpp>

#include "foundation/base/printable.h"

namespace witan::buckets {
namespace {

struct KnownFailure {
  std::string_view name;
  Code code;
  std::string_view advice{};
};

constexpr KnownFailure kKnownFailures[] = {
    {"NoSuchKey", Code::NotFound, "no file or archive has this name"},
    {"NoSuchUpload", Code::Unknown},
    {"NoSuchBucket", Code::Refused, "create the bucket, or correct its name"},
    {"InvalidAccessKeyId", Code::Refused, "check AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL, or the profile"},
    {"SignatureDoesNotMatch", Code::Refused, "check AWS_SECRET_ACCESS_KEY, or the profile"},
    {"AccessDenied", Code::Refused, "check the rights of these credentials"},
    {"ExpiredToken", Code::Refused, "renew the credentials"},
    {"InvalidToken", Code::Refused},
    {"TokenRefreshRequired", Code::Refused},
    {"RequestTimeTooSkewed", Code::Refused, "correct the clock of this machine"},
    {"PermanentRedirect", Code::Refused, "set AWS_REGION to the region of the bucket"},
    {"TemporaryRedirect", Code::Refused, "set AWS_REGION to the region of the bucket"},
    {"AuthorizationHeaderMalformed", Code::Refused, "set AWS_REGION to the region of the bucket"},
    {"QuotaExceeded", Code::Io},
    {"XMinioAdminBucketQuotaExceeded", Code::Io},
    {"BadDigest", Code::Unavailable},
    {"ConditionalRequestConflict", Code::Unavailable},
    {"IDPCommunicationError", Code::Unavailable},
    {"RequestTimeout", Code::Unavailable},
};

// Status 404 alone is not NotFound, because a proxy without a route would then make a whole archive look damaged.
Code code_of_status(long status) {
  switch (status) {
    case 412: return Code::Exists;
    case 416: return Code::OutOfRange;
    case 501: return Code::Invalid;
    case 507: return Code::Io;
    default: return status == 408 || status == 429 || status >= 500 ? Code::Unavailable : Code::Refused;
  }
}

}  // namespace

std::vector<std::string> texts_in(std::string_view xml, const char* path) {
  pugi::xml_document document;
  const pugi::xml_parse_result parsed = document.load_buffer(xml.data(), xml.size());
  if (!parsed) return {};
  std::vector<std::string> texts;
  for (const pugi::xpath_node& found : document.select_nodes(path)) texts.emplace_back(found.node().child_value());
  return texts;
}

std::string text_in(std::string_view xml, const char* path) {
  const std::vector<std::string> texts = texts_in(xml, path);
  return texts.empty() ? "" : texts.front();
}

Result<> check_response(const Response& response, bool is_conditional) {
  constexpr size_t kLongestMessage = 300;
  if (response.status / 100 == 2) return {};
  const std::string name = text_in(response.body, "/Error/Code | /*/Error/Code");
  const std::string message = text_in(response.body, "/Error/Message | /*/Error/Message");
  std::string text = fmt::format("the server answers {}", response.status);
  if (!name.empty()) text += printable(fmt::format(" {} ({})", name, message).substr(0, kLongestMessage));
  const auto* const known = std::ranges::find(kKnownFailures, name, &KnownFailure::name);
  if (known != std::end(kKnownFailures))
    return fail(known->code, known->advice.empty() ? text : fmt::format("{}: {}", text, known->advice));
  // Amazon does not limit the versions of an object, so this error has no standard name. MinIO: MaxVersionsExceeded.
  const Code code = code_of_status(response.status);
  const bool limits_versions = code == Code::Refused && absl::AsciiStrToLower(text).contains("versions");
  if (limits_versions) return fail(Code::Exhausted, text);
  return fail(is_conditional && response.status == 400 ? Code::Invalid : code, text);
}

bool is_denial(const Error& error) { return error.message.contains("the server answers 403"); }

}  // namespace witan::buckets
