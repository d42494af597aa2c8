// /v1/kv
#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>

#include "api/consul/codec.h"
#include "api/consul/protected_entry.h"
#include "api/consul/routes.h"
#include "foundation/base/json.h"
#include "foundation/base/planted.h"

namespace witan::api::consul {
namespace {

bool reads_many(const Request& request) { return request.target.has("recurse") || request.target.has("keys"); }

Scope kv_scope(const Request& request, const View& view) {
  const std::string key = view.kv_root() + request.argument;
  return reads_many(request) ? Scope{prefix_range(topic_of(key))} : Scope{store::KeyRange::single(topic_of(key)), key};
}

Result<Reply> list_keys(const Request& request, const View& view, const std::string& prefix) {
  // Consul accepts the misspelling, too.
  std::string separator(request.target.get(request.target.has("separator") ? "separator" : "seperator"));
  View::Keys::Cursor keys = view.keys().below(prefix);
  EntryFilter filter(request.clearance, view);
  filter.skip_hidden(keys, prefix);
  const size_t rows = keys.size();
  if (rows == 0 && !request.argument.empty()) return empty_reply(404);
  auto row = [keys = std::move(keys), filter = std::move(filter), separator = std::move(separator), rows,
              from = prefix.size(), root = view.kv_root().size()](size_t& i) mutable {
    std::string_view name = keys.front().first;
    if (!filter.shows(name)) {
      keys.take();
      return std::string();
    }
    if (const size_t at = separator.empty() ? name.npos : name.find(separator, from); at != name.npos) {
      name = name.substr(0, at + separator.size());
      keys.skip(name);
      i = rows - keys.size() - 1;
    } else {
      keys.take();
    }
    return wire::JsonWriter().value(name.substr(root)).take();
  };
  return Reply{.head = "[", .rows = rows, .row = std::move(row), .tail = "]"};
}

std::string stored_entry_json(const View::Keys& keys, const View::Keys::Item& item, size_t root) {
  const auto found = keys.find(below(kAttributes, item.first));
  const Cell attributes = found == keys.end() ? Cell() : cell_of(found->second);
  return entry_json(make_entry(std::string(item.first.view()), cell_of(item.second), attributes), root);
}

Result<Reply> list_entries(const Request& request, const View& view, const std::string& prefix) {
  View::Keys::Cursor entries = view.keys().below(prefix);
  EntryFilter filter(request.clearance, view);
  filter.skip_hidden(entries, prefix);
  const size_t rows = entries.size();
  if (rows == 0) return empty_reply(404);
  return collection_reply(rows, "",
                          [keys = view.keys(), entries = std::move(entries), filter = std::move(filter),
                           root = view.kv_root().size()](size_t) mutable {
                            const View::Keys::Item& item = entries.take();
                            return filter.shows(item.first) ? stored_entry_json(keys, item, root) : "";
                          });
}

Result<Reply> get_kv(const Request& request, const View& view) {
  const std::string key = view.kv_root() + request.argument;
  if (request.target.has("keys")) return list_keys(request, view, key);
  if (request.target.has("recurse")) return list_entries(request, view, key);
  if (request.argument.empty()) return fail(Code::Invalid, "Missing key name");
  const auto found = view.keys().find(key);
  if (found == view.keys().end()) return empty_reply(404);
  TRY(check_open_read(request.clearance, view, key));
  if (request.target.has("raw")) {
    return Reply{.content_type = "text/plain",
                 .headers = "X-Content-Type-Options: nosniff\r\nContent-Security-Policy: sandbox\r\n",
                 .head = std::string(found->second->value.view())};
  }
  return json_reply('[' + stored_entry_json(view.keys(), *found, view.kv_root().size()) + ']');
}

Result<> refuse_conflicts(const wire::Target& target, std::initializer_list<std::string_view> names) {
  if (std::ranges::count_if(names, [&](std::string_view name) { return target.has(name); }) < 2) return {};
  wire::Texts parameters;
  for (const auto& [name, value] : target.parameters) parameters.push_back(name + '=' + wire::url_encode(value));
  std::ranges::sort(parameters);
  return fail(Code::Invalid, fmt::format("Conflicting flags: {}", fmt::join(parameters, "&")));
}

// A missing parameter is 0. Consul answers a bad number with status 500.
Result<uint64_t> kv_number(const wire::Target& target, std::string_view name) {
  if (const auto number = parse_number(target.has(name) ? target.get(name) : "0", "")) return number;
  return fail(Code::Refused,
              fmt::format("strconv.ParseUint: parsing {}: invalid syntax", json_string(target.get(name))));
}

Result<Reply> put_kv(const Request& request, Draft& draft) {
  const wire::Target& target = request.target;
  TRY(refuse_conflicts(target, {"cas", "acquire", "release"}));
  const Content content{request.body, TRY(kv_number(target, "flags"))};
  const uint64_t expected = TRY(kv_number(target, "cas"));
  const std::string key = draft.view().kv_root() + request.argument;
  if (target.has("acquire")) {
    return flag_reply(TRY(acquire(draft, read_entry(draft, key), target.get("acquire"), content)) == Acquired::Yes);
  }
  if (target.has("release")) {
    return flag_reply(TRY(release(draft, read_entry(draft, key), target.get("release"), content)));
  }
  if (target.has("cas") && std::cmp_not_equal(draft.get(key).modified, expected)) return flag_reply(false);
  // A plain put does not read the entry, so that concurrent writers of one key do not conflict.
  if (content.flags == 0 && !draft.get(below(kAttributes, key))) {
    draft.put_if_different(key, content.value);
  } else {
    set_entry(draft, read_entry(draft, key), content);
  }
  return flag_reply(true);
}

Result<Reply> delete_kv(const Request& request, Draft& draft) {
  const wire::Target& target = request.target;
  TRY(refuse_conflicts(target, {"cas", "recurse"}));
  if (!target.has("recurse") && request.argument.empty()) return fail(Code::Invalid, "Missing key name");
  const std::string key = draft.view().kv_root() + request.argument;
  if (target.has("cas")) {
    const uint64_t expected = TRY(kv_number(target, "cas"));
    if (const Cell cell = draft.get(key); cell && std::cmp_not_equal(cell.modified, expected)) return flag_reply(false);
  }
  target.has("recurse") ? delete_tree(draft, key) : delete_entry(draft, key);
  return flag_reply(true);
}

constexpr Route kKvRoutes[] = {
    {.method = "GET", .path = "/v1/kv/", .read = get_kv, .scope = kv_scope},
    {.method = "PUT", .path = "/v1/kv/", .write = put_kv, .missing = "Missing key name"},
    {.method = "DELETE", .path = "/v1/kv/", .write = delete_kv},
    {.method = "PUT", .path = "/v1/kv-forecast", .call = forecast_entries, .repeatable = true},
};

}  // namespace

std::span<const Route> kv_routes() { return kKvRoutes; }

}  // namespace witan::api::consul
