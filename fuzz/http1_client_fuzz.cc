// Sends hostile responses to the decoder of HTTP checks. Checks that the answer is bounded and does not depend on how
// the stream is cut, and that a redirect cannot add lines to the next request.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/check.h"
#include "foundation/wire/http1_client.h"
#include "foundation/wire/testing/expand.h"

namespace witan::wire {
namespace {

constexpr size_t kKeptBody = 16;

Http1Answer decode(std::string_view method, std::string_view bytes, size_t step) {
  Http1AnswerDecoder decoder(method, kKeptBody);
  for (size_t at = 0; at < bytes.size(); at += step) {
    const Result<bool> complete = decoder.feed(std::string(bytes.substr(at, step)));
    if (!complete || *complete) break;
  }
  CHECK(decoder.answer().body.size() <= kKeptBody);
  return decoder.answer();
}

void run(uint8_t choice, std::string_view input) {
  const std::string_view method = choice < 128 ? "GET" : "HEAD";
  const Http1Answer whole = decode(method, input, input.size());
  const Http1Answer cut = decode(method, input, 1 + choice % 64);
  CHECK(whole.status == cut.status && whole.location == cut.location);
  // The decoder may hold back the last bytes of an incomplete body.
  CHECK(whole.body.starts_with(cut.body) || cut.body.starts_with(whole.body));
  const Result<HttpUrl> url = resolve_http_url(*parse_http_url("http://host/a/b?c"), whole.location);
  if (!url) return;
  const std::string request = *encode_http1_call({"GET", *url});
  CHECK(std::ranges::count(request, '\n') == (url->credentials.empty() ? 4 : 5) && !url->target.contains(' '));
}

}  // namespace
}  // namespace witan::wire

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > 0)
    witan::wire::run(data[0],
                     witan::wire::testing::expand({reinterpret_cast<const char*>(data) + 1, size - 1}, 160 << 10));
  return 0;
}
