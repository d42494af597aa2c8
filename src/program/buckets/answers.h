// The XML and the errors in the answers of S3 and of its token service.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "program/buckets/transport.h"

namespace witan::buckets {

// Both take a path of XPath, such as "/Error/Code". A document that is no XML has no texts.
std::vector<std::string> texts_in(std::string_view xml, const char* path);
std::string text_in(std::string_view xml, const char* path);

// Turns a response that reports a failure into an error with the next step.
//   NotFound     no such object            Unavailable  another attempt may succeed
//   Exists       a condition has failed    Io           the store is full
//   OutOfRange   no such range             Invalid      the store lacks a feature
//   Exhausted    too many versions         Unknown      an upload has ended, perhaps with success
//   Refused      all others
// Some stores reject a condition that they lack with status 400, so that status is Invalid if `is_conditional`.
Result<> check_response(const Response& response, bool is_conditional = false);
// True for an error of check_response() that reports a missing permission.
bool is_denial(const Error& error);

}  // namespace witan::buckets
