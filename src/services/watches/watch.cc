#include "services/watches/watch.h"

#include <fmt/format.h>

#include "foundation/wire/http1_client.h"
#include "foundation/wire/json.h"
#include "services/discovery/filter.h"

namespace witan::watches {
namespace {

void add_watch_parameter(Watch& watch, const wire::Json& in, std::string_view name) {
  if (std::string value = in[name].text(); !value.empty()) watch.parameters.emplace_back(name, std::move(value));
}

Result<> read_kv_watch(const wire::Json& in, Watch& watch) {
  const bool single = watch.type == "key";
  const std::string key = in[single ? "key" : "prefix"].text();
  if (key.empty())
    return fail(Code::Invalid, fmt::format("Must specify a single {} to watch", single ? "key" : "prefix"));
  watch.path = "kv/" + key.substr(key.starts_with('/') ? 1 : 0);
  if (!single) watch.parameters.emplace_back("recurse", "");
  return {};
}

Result<> read_service_watch(const wire::Json& in, Watch& watch) {
  const std::string service = in["service"].text();
  if (service.empty()) return fail(Code::Invalid, "Must specify a single service to watch");
  watch.path = "health/service/" + service;
  const wire::Json tags = in["tag"];
  for (std::string& tag : tags.is_text() ? wire::Texts{tags.text()} : tags.texts()) {
    if (!tag.empty()) watch.parameters.emplace_back("tag", std::move(tag));
  }
  if (in["passingonly"].flag()) watch.parameters.emplace_back("passing", "1");
  return {};
}

Result<> read_checks_watch(const wire::Json& in, Watch& watch) {
  const std::string service = in["service"].text();
  const std::string state = in["state"].text();
  if (!service.empty() && !state.empty()) return fail(Code::Invalid, "Cannot specify service and state");
  if (!state.empty() && state != "any" && state != "passing" && state != "warning" && state != "critical") {
    return fail(Code::Invalid, fmt::format("Unsupported state: {}; use any, passing, warning or critical", state));
  }
  watch.path = service.empty() ? "health/state/" + (state.empty() ? "any" : state) : "health/checks/" + service;
  return {};
}

Result<> read_catalog_watch(const wire::Json& in, Watch& watch) {
  TRY(discovery::Filter::parse(in["filter"].text()));
  add_watch_parameter(watch, in, "filter");
  if (watch.type == "service") return read_service_watch(in, watch);
  if (watch.type == "checks") return read_checks_watch(in, watch);
  watch.path = "catalog/" + watch.type;
  return {};
}

Result<Watch> read_watch_query(const wire::Json& in) {
  Watch watch;
  watch.type = in["type"].text();
  const std::string& type = watch.type;
  if (type.empty()) return fail(Code::Invalid, "Watch type must be specified");
  if (type == "key" || type == "keyprefix") {
    TRY(read_kv_watch(in, watch));
  } else if (type == "services" || type == "nodes" || type == "service" || type == "checks") {
    TRY(read_catalog_watch(in, watch));
  } else if (type == "event") {
    watch.path = "event/list";
    add_watch_parameter(watch, in, "name");
  } else {
    return fail(Code::Invalid, "Unsupported watch type: " + type);
  }
  if (in["stale"].flag()) watch.parameters.emplace_back("stale", "");
  if (std::string dc = in["datacenter"].text(); !dc.empty()) watch.parameters.emplace_back("dc", std::move(dc));
  watch.token = in["token"].text();
  if (watch.token.find_first_of("\r\n") != std::string::npos) return fail(Code::Invalid, "the token has a line break");
  return watch;
}

// HCL has a list of one object for a block.
wire::Json watch_block(const wire::Json& in) { return in.is_list() && in.items().size() == 1 ? in.items()[0] : in; }

Result<Watch::HttpHandler> read_http_handler(const wire::Json& in) {
  Watch::HttpHandler http{.url = in["path"].text(),
                          .method = in["method"].text(),
                          .headers = {},
                          .timeout = in["timeout"].duration(),
                          .tls_skip_verify = in["tls_skip_verify"].flag()};
  if (http.url.empty()) return fail(Code::Invalid, "Handler type 'http' requires 'path' in 'http_handler_config'");
  if (http.method.empty()) http.method = "POST";
  if (http.timeout == Duration::zero()) http.timeout = seconds(10);
  for (const auto& [name, values] : watch_block(in["header"]).fields()) {
    for (std::string& value : values.texts()) http.headers.emplace_back(name, std::move(value));
  }
  const wire::HttpUrl url = TRY(wire::parse_http_url(http.url));
  // Encodes a request only to validate the handler.
  TRY(wire::encode_http1_call({http.method, url, http.headers, ""}));
  return http;
}

Result<Watch> read_whole_watch(const wire::Json& in) {
  Watch watch = TRY(read_watch_query(in));
  watch.script = in["handler"].text();
  watch.args = in["args"].texts();
  const std::string handler_type = in["handler_type"].text();
  if (handler_type == "http") {
    watch.http = TRY(read_http_handler(watch_block(in["http_handler_config"])));
  } else if (!handler_type.empty() && handler_type != "script") {
    return fail(Code::Invalid, fmt::format("Handler type '{}' not recognized; use script or http", handler_type));
  }
  const int handlers = (watch.script.empty() ? 0 : 1) + (watch.args.empty() ? 0 : 1) + (watch.http.url.empty() ? 0 : 1);
  if (handlers == 0) return fail(Code::Invalid, "Must define a watch handler: args, handler or handler_type \"http\"");
  if (handlers > 1) return fail(Code::Invalid, "Only one watch handler allowed");
  return watch;
}

// Reads twice, because a reader that fails early leaves fields unread, which the strict pass would report as unknown.
Result<Watch> parse_watch_with(std::string_view json, Result<Watch> (*read)(const wire::Json&)) {
  // A value of a wrong type reads as absent, so the error of the type comes first.
  const wire::JsonDocument lenient(json);
  const Result<Watch> first = read(lenient.root());
  TRY(lenient.check());
  if (!first) return first.error();
  const wire::JsonDocument strict(json, wire::JsonDocument::UnknownFields::Refuse);
  Result<Watch> watch = read(strict.root());
  TRY(strict.check());
  return watch;
}

}  // namespace

Result<Watch> parse_watch(std::string_view json) { return parse_watch_with(json, read_whole_watch); }
Result<Watch> parse_watch_query(std::string_view json) { return parse_watch_with(json, read_watch_query); }

}  // namespace witan::watches
