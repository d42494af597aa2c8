#include "api/consul/connect/initial_entries.h"

#include <utility>

#include <fmt/format.h>

#include "api/consul/connect/stored_entries.h"
#include "foundation/base/printable.h"

namespace witan::api::consul {
namespace {

constexpr Duration kInitialEntryRetry = seconds(1);

// Errors: Exists if the entry exists with other contents; OutOfRange above a limit.
Result<> create_if_missing(Draft& draft, std::string_view json) {
  mesh::ConfigEntry entry = TRY(mesh::parse_config_entry(json));
  const std::string key = mesh::entry_key(entry.kind, entry.name);
  const std::string name = printable(fmt::format("{}/{}", entry.kind, entry.name));
  if (const Cell cell = draft.get(key)) {
    const Result<mesh::ConfigEntry> stored = mesh::decode_config_entry(key, cell.value);
    if (stored && config_entry_json(*stored) == config_entry_json(entry)) return {};
    return fail(Code::Exists, name + " exists with other contents; `consul config write` replaces an entry");
  }
  if (const Result<> put = put_config_entry(draft, std::move(entry)); !put) {
    return fail(put.error().code, fmt::format("{}: {}", name, put.error().message));
  }
  // An intention that denies must also be created at the memory quota. The files limit the size of these entries.
  draft.keep_health();
  draft.note(fmt::format("created the config entry {} of config_entries.bootstrap", name));
  return {};
}

}  // namespace

InitialEntries::InitialEntries(Context& context, std::span<const std::string> entries)
    : context_(context), waiting_(entries), timer_(context.loop) {
  create_next();
}

void InitialEntries::create_next() {
  if (waiting_.empty()) return;
  context_.committer.run([this](Draft& draft) { return create_if_missing(draft, waiting_.front()); },
                         guard_.wrap([this](const Result<>& created) { finish(created); }));
}

void InitialEntries::finish(const Result<>& created) {
  // A cluster often has no leader yet when a member starts.
  const Code code = created ? Code::Unavailable : created.error().code;
  // An entry that cannot be created must not hold up the later entries.
  const bool is_done = created || code == Code::Exists || code == Code::OutOfRange;
  if (code != Code::Unavailable)
    failure_.raise("an entry of config_entries.bootstrap was not created: {}", created.error().message);
  if (is_done) failure_.end();
  // An existing entry is one that an operator has changed, but one beyond a limit stays missing.
  if (code == Code::OutOfRange) skipped_.set_raised(true);
  if (is_done) waiting_ = waiting_.subspan(1);
  timer_.start(is_done ? Duration::zero() : kInitialEntryRetry, [this] { create_next(); });
}

}  // namespace witan::api::consul
