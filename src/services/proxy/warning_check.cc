#include "services/proxy/warning_check.h"

#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/wire/json_object.h"
#include "foundation/wire/report_keys.h"
#include "foundation/wire/url.h"

namespace witan::proxy {
namespace {

// Most warnings of a restart of the agent end within this time.
constexpr Duration kWarningInterval = seconds(5);
constexpr Duration kWarningTimeout = seconds(4);  // ends before the next update, which would cancel the request
// A registration sets no output. This text differs from every wanted one, so that an update follows.
constexpr const char* kOutputOfNewCheck = "new";

}  // namespace

WarningCheck::WarningCheck(Context& context, std::string instance)
    : context_(context), instance_(std::move(instance)), timer_(context.loop) {
  timer_.start(kWarningInterval, [this] { update(); });
}

void WarningCheck::update() {
  timer_.start(kWarningInterval, [this] { update(); });
  const std::set<std::string> names = context_.log.lasting_warnings();
  const std::string wanted = names.empty() ? "" : fmt::format("{}{}", wire::kWarningsInOutput, fmt::join(names, ", "));
  if (output_ == wanted) return;
  const std::string id = "warnings:" + instance_;
  if (wanted.empty()) return put("/v1/agent/check/deregister/" + wire::url_encode(id), /*body=*/"", wanted);
  wire::JsonObject check;
  check.field("Status", "passing");
  const bool check_exists = output_ && !output_->empty();
  if (check_exists)
    return put("/v1/agent/check/update/" + wire::url_encode(id), check.field("Output", wanted).text(), wanted);
  // Consul's API has no check without a probe or a TTL, and this TTL must not end.
  check.field("ID", id).field("Name", "Proxy Warnings").field("ServiceID", instance_).field("TTL", "8760h");
  put("/v1/agent/check/register", check.text(), kOutputOfNewCheck);
}

void WarningCheck::put(const std::string& target, std::string body, std::string result) {
  const env::Address& server = context_.servers[server_];
  wire::Http1Call call{.method = "PUT", .url = {.authority = server.text(), .target = target}};
  call.body = std::move(body);
  if (!context_.token.empty()) call.set_default("X-Consul-Token", context_.token);
  context_.machine.describe_in(call);
  const Result<std::string> request = wire::encode_http1_call(std::move(call));
  if (!request) return;
  auto answered = [this, result = std::move(result)](const Result<wire::Http1Answer>& answer) {
    const bool is_absent = answer && answer->status == 404 && result.empty();
    if (is_absent || (answer && answer->status == 200)) {
      output_ = result;
      return timer_.start({}, [this] { update(); });
    }
    output_.reset();
    server_ = (server_ + 1) % context_.servers.size();
  };
  exchange_.emplace(context_.loop, http::ExchangeOptions{.request = Blob(*request), .timeout = kWarningTimeout},
                    std::move(answered));
  context_.api.connect(context_.loop, server, kWarningTimeout, exchange_->send_when_connected());
}

}  // namespace witan::proxy
