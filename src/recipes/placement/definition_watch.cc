#include "recipes/placement/definition_watch.h"

#include <utility>

#include <fmt/format.h>

namespace witan::placement {

DefinitionWatch::DefinitionWatch(client::Api& api, Keys keys, Function<void(const Result<Definition>&)> on_change)
    : api_(api), keys_(std::move(keys)), on_change_(std::move(on_change)),
      cache_(api, keys_.definition(), "", [this](const client::CacheUpdate& update) { on_update(update); }) {
  cache_.on_refusal([this](const Error& error) {
    if (!api_.resumption().waits(error, known_ ? client::Life::Running : client::Life::Starting)) end(error);
  });
}

void DefinitionWatch::on_update(const client::CacheUpdate& update) {
  const client::Item* item = cache_.table().find(keys_.definition());
  const bool is_restored = restores_ != api_.restores();
  restores_ = api_.restores();
  if (ended_ || (known_ && update.changes.empty())) return;
  if (known_ && (item == nullptr || item->create_revision() != created_)) {
    const char* const cause =
        is_restored ? " by a restore from an older backup: create it again, and restart this program" : "";
    return end({Code::NotFound, fmt::format("the placement {} was deleted{}", keys_.name(), cause)});
  }
  if (item == nullptr) return end(no_such_placement(keys_));
  const Result<Definition> definition = decode<Definition>(item->value());
  if (!known_ && !definition) return end(unreadable_definition(keys_, definition.error()));
  if (!definition || (known_ && !definition->continues(*known_))) return;
  known_ = *definition;
  created_ = item->create_revision();
  on_change_(definition);
}

void DefinitionWatch::end(const Error& error) {
  if (ended_) return;
  ended_ = true;
  on_change_(error);
}

}  // namespace witan::placement
