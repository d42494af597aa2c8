#include "core/node/state/client_snapshots.h"

#include <optional>
#include <string>
#include <utility>

namespace witan::node {

// The snapshot is measured first, in slices, because clients receive its size at the beginning. The first slice runs at
// once, because the snapshot must contain the present state.
void ClientSnapshots::open(store::Store& store, ClientId client, Function<void(Answer<OpenedSnapshot>)> done) {
  long_work_.answer<OpenedSnapshot>(
      client,
      [this, revision = store.revision(), keys = store.usage().keys,
       encoder = std::make_unique<store::SnapshotEncoder>(store)]() mutable -> std::optional<OpenedSnapshot> {
        constexpr size_t kSlice = size_t{128} << 10;
        if (!encoder->measure(kSlice)) return std::nullopt;
        const OpenedSnapshot opened{.id = ++last_id_, .bytes = encoder->size(), .revision = revision, .keys = keys};
        encoders_.emplace(opened.id, std::move(encoder));
        return opened;
      },
      std::move(done));
}

void ClientSnapshots::read(ClientId client, uint64_t id, size_t max_bytes, Function<void(Answer<Blob>)> done) {
  const auto reply = subscribers_.reply_to(client, std::move(done));
  if (!encoders_.contains(id)) return reply(std::unexpected(state_replaced()));
  long_work_.add(
      [this, id, max_bytes, reply] {
        const auto it = encoders_.find(id);
        if (it == encoders_.end()) return true;  // the client has closed the snapshot
        std::string bytes;
        const bool more = it->second->next(max_bytes, bytes);
        if (more && bytes.empty()) return false;
        reply(Blob(bytes));
        return true;
      },
      [reply] { reply(std::unexpected(state_replaced())); });
}

}  // namespace witan::node
