#include "recipes/placement/commands/status_json.h"

#include "foundation/wire/json.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_text.h"

namespace witan::cli {
namespace {

void write_participant(wire::JsonWriter& out, const PlacementStatus::Member& member) {
  const ParticipantInfo& info = member.info;
  out.open('{').field("id", info.id).field("zone", info.zone).field("address", info.address);
  out.field("weight", info.weight).field("capacity", info.capacity).field("tags", info.tags);
  out.field("live", member.live).field("leaving", member.leaving).field("expired", member.expired);
  out.field("drain", member.drain == Drain::None ? "none" : member.drain == Drain::Restart ? "restart" : "evacuate");
  out.field("replicas", member.replicas).field("primaries", member.primaries).close('}');
}

// Writes the fields "epoch", "holders" and "former", unless they are empty.
void write_partition_data(wire::JsonWriter& out, const PartitionData& data) {
  out.optional("epoch", data.epoch);
  if (!data.holders.empty()) {
    out.key("holders").open('[');
    for (const Holder& holder : data.holders) {
      out.open('{').field("id", holder.id).optional("storage", holder.storage).field("present", holder.present);
      out.optional("address", holder.address).optional("state", holder.state).close('}');
    }
    out.close(']');
  }
  if (!data.former.empty()) {
    out.key("former").open('[');
    for (const FormerHolder& former : data.former) {
      out.open('{').field("id", former.id).optional("storage", former.storage).field("epoch", former.epoch).close('}');
    }
    out.close(']');
  }
}

void write_partition(wire::JsonWriter& out, const DataStatus& data, size_t number, bool with_addresses) {
  const PlacementStatus& status = data.placement;
  const PlacementStatus::Partition& partition = status.partitions[number];
  out.open('{').field("partition", number).key("replicas").open('[');
  for (const PlacementStatus::Replica& replica : partition.replicas) {
    out.open('{').field("participant", replica.participant).field("state", replica.state);
    out.optional("next", replica.next).optional("fencing_token", replica.fencing_token);
    if (with_addresses) out.optional("address", address_of(status, replica.participant));
    out.optional("error", replica.error).close('}');
  }
  out.close(']').optional("preference", partition.preference);
  write_partition_data(out, data.partitions[number].data);
  out.optional("waiting", data.partitions[number].waiting).close('}');
}

}  // namespace

std::string placement_json(std::string_view name, const DataStatus& data) {
  const PlacementStatus& status = data.placement;
  wire::JsonWriter out = open_placement_json(name, {status.spec, data.durability});
  out.field("revision", status.revision).field("controller", status.controller).field("settled", status.settled);
  out.field("ready", is_placement_ready(data));
  out.field("frozen", status.frozen).field("problems", status.problems).key("participants").open('[');
  for (const PlacementStatus::Member& member : status.participants) write_participant(out, member);
  out.close(']').key("partitions").open('[');
  for (size_t number = 0; number < status.partitions.size(); ++number) write_partition(out, data, number, false);
  return out.close(']').close('}').take() + "\n";
}

std::string partition_json(const DataStatus& status, size_t partition) {
  wire::JsonWriter out;
  write_partition(out, status, partition, true);
  return out.take() + "\n";
}

wire::JsonWriter open_plan_json(const PlacementPlan& plan) {
  wire::JsonWriter out;
  out.open('{').key("moves").open('[');
  for (const PlacementPlan::Move& move : plan.moves) {
    out.open('{').field("partition", move.partition).field("primary", move.primary);
    out.optional("from", move.from).optional("to", move.to).field("why", move.why).close('}');
  }
  out.close(']').field("problems", plan.problems).field("frozen", plan.frozen);
  return out;
}

std::string holders_json(const PartitionData& data, const Durability& durability) {
  wire::JsonWriter out;
  out.open('{').field("min_holders", durability.min_holders);
  write_partition_data(out, data);
  return out.close('}').take() + "\n";
}

}  // namespace witan::cli
