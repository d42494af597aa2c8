#include "api/consul/federation/receipt.h"

#include <utility>

#include <fmt/format.h>

#include "api/consul/acl/gate.h"
#include "api/consul/operators/restoration.h"
#include "core/auth/judge.h"

namespace witan::api::consul {

TablesPosition TablesPosition::of(const Context& context) {
  const View& view = context.live.view();
  // Two restores of one backup have the same cluster id, but jump to different revisions.
  const store::Revision last_jump = context.member->view().skipped.spans.front().before;
  TablesPosition position{fmt::format("{:x}-{:x}", context.member->cluster_id(), last_jump.value),
                          context.gate.access().judge().tables().revision};
  if (const store::VersionRef restored = view.find(kRestoredTokensKey)) {
    position.lineage += fmt::format("-{}", restored->value.view());
  }
  // While a snapshot is being restored, each change of the tables may be a step back.
  if (view.find(kRestoreMark)) position.lineage += fmt::format("-restoring-{}", position.revision);
  return position;
}

TablesPosition TablesPosition::read(const wire::Json& object) {
  return {object["lineage"].text(), object["revision"].number<uint32_t>()};
}

void TablesPosition::write(wire::JsonWriter& out) const { out.field("lineage", lineage).field("revision", revision); }

// Members that return from snapshots of their disks keep their lineage, so only the revision shows that restore.
bool TablesPosition::follows(const TablesPosition& earlier) const {
  return lineage.empty() || earlier.lineage.empty() || (lineage == earlier.lineage && revision >= earlier.revision);
}

Receipt Receipt::decode(std::string_view text) {
  const wire::JsonDocument document(text);
  const Receipt receipt{document.root()["token"].text(), TablesPosition::read(document.root())};
  return document.check() ? receipt : Receipt();
}

Receipt Receipt::stored_in(const View& view) {
  const store::VersionRef stored = view.find(kReceiptKey);
  return stored ? decode(stored->value.view()) : Receipt();
}

bool Receipt::is_for(std::string_view secret) const { return !secret.empty() && token == auth::hashed_secret(secret); }

std::string encode(const Receipt& receipt) {
  wire::JsonWriter out;
  receipt.position.write(out.open('{').field("token", receipt.token));
  return out.close('}').take();
}

// A member that is behind would look like a restored one.
void serve_position(const Request& /*request*/, Context& context, Respond respond) {
  context.live.sync(context.guard.wrap([&context, respond = std::move(respond)](const Result<>& synced) mutable {
    if (!synced) return respond(synced.error());
    wire::JsonWriter out;
    TablesPosition::of(context).write(out.open('{'));
    respond(json_reply(out.close('}').take()));
  }));
}

}  // namespace witan::api::consul
