// The endpoints that list deleted keys and restore them, by the rules of an undo.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include "api/console/call.h"
#include "core/auth/rights.h"
#include "services/undo/changes.h"
#include "services/undo/forecast.h"
#include "services/undo/run.h"

namespace witan::console {

namespace {

void write_deleted(wire::JsonWriter& out, const undo::DeletedKeys& page) {
  out.key("keys").open('[');
  for (const undo::Change& key : page.keys) {
    out.open('{').field("key", base64_of(key.key)).field("value", base64_of(key.value)).field("size", key.size);
    out.field("deleted", key.revision.value).field("deleted_ms", key.time_ms).close('}');
  }
  out.close(']').optional("next", base64_of(page.next));
}

void write_restored(wire::JsonWriter& out, const undo::UndoPage& page) {
  out.field("restored", std::ranges::count_if(page.steps, undo::writes, &undo::Step::effect)).key("left_out").open('[');
  for (const undo::Step& step : page.steps) {
    if (undo::writes(step.effect)) continue;
    const std::string_view reason =
        step.effect == undo::Effect::Newer ? "written again since then" : undo::reason_of(step.effect);
    out.open('{').field("key", base64_of(step.key)).field("reason", reason).close('}');
  }
  for (const undo::ParentNote& note : page.parents) {
    if (note.kind == undo::ParentNote::Kind::AclReturns) continue;
    out.open('{').field("key", base64_of(note.path)).field("reason", undo::reason_of(note.kind)).close('}');
  }
  out.close(']');
  if (page.next) out.field("next", base64_of(page.next->key));
}

// After the last page of a preview, returns the verdict on the whole restore.
Result<> write_forecast(wire::JsonWriter& out, const undo::UndoPage& page) {
  const undo::Forecast& forecast = page.forecast.value();
  if (page.next) {
    out.field("next", base64_of(page.next->key)).field("forecast", base64_of(undo::encode(forecast).view()));
    return {};
  }
  TRY(undo::judge(forecast));
  if (!forecast.drops_history) return {};
  return fail(
      Code::Exhausted,
      "memory is short, so the restore would drop the history that it reads: run `witan undo` as an administrator");
}

}  // namespace

Result<> list_deleted_keys(const CallPtr& call) {
  const std::string prefix = TRY(bytes_of(call->in("prefix")));
  const std::string from = TRY(bytes_of(call->in("from")));
  TRY(call->document.check());
  if (!call->visitor.may(auth::Verb::Read, {prefix, auth::end_of_prefix(prefix)}))
    return denied("read all keys of this folder");
  const auto list = [prefix, from](const store::Past& past) { return undo::list_deleted(past, prefix, from); };
  undo::read_past<undo::DeletedKeys>(call->context.client, call->visitor.caller(), list, [call](const auto& page) {
    if (!page) return call->finish(page.error());
    write_deleted(call->out, *page);
    call->finish({});
  });
  return {};
}

// The deletion serves as the preview, so a key that was written after its deletion stays as it is. A call with
// "forecast" only judges its page.
Result<> restore_keys(const CallPtr& call) {
  const bool is_single = static_cast<bool>(call->in("key"));
  const std::string name = TRY(bytes_of(call->in(is_single ? "key" : "prefix")));
  const store::Revision deleted(
      static_cast<int64_t>(std::min<uint64_t>(call->in("deleted").number<uint64_t>(), INT64_MAX)));
  undo::UndoRequest request{.prefix = name, .to = deleted - 1, .seen = deleted, .applies = true, .only_deleted = true};
  request.cursor.key = TRY(bytes_of(call->in("from")));
  if (is_single) request.keys = {name};
  if (call->in("forecast")) {
    const std::string forecast = TRY(bytes_of(call->in("forecast")));
    request.forecast = TRY(undo::decode<undo::Forecast>(forecast));
    request.applies = false;
  }
  TRY(call->document.check());
  call->target = name;
  const store::KeyRange range =
      is_single ? store::KeyRange::single(name) : store::KeyRange{name, auth::end_of_prefix(name)};
  if (!call->visitor.may(auth::Verb::Write, range)) return denied("write these keys");
  undo::run_page(call->context.client, call->visitor.caller(), std::move(request), [call](const auto& page) {
    if (!page) return call->finish(page.error());
    if (page->forecast) return call->finish(write_forecast(call->out, *page));
    write_restored(call->out, *page);
    call->finish({});
  });
  return {};
}

}  // namespace witan::console
