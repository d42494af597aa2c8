// The holders and epochs on the page Placements: who has the data of a partition, and which partitions wait for it.
import { asText, type Bytes, quoted, show, visible } from "../bytes";
import { counted } from "../format";
import { Notice, Table } from "../parts";
import type { Holder, PartitionData, Placement } from "./placement_keys";

const NAMED = 10; // partitions in one notice

type Presence = "online" | "not online" | "failed" | "stopping" | "absent" | "storage replaced";

/**
 * A holder is a participant together with the storage that has the data. A participant that returns with another
 * storage therefore does not count as the holder, even if its replica is online.
 */
function presenceOf(placement: Placement, partition: number, holder: Holder): Presence {
  const participant = placement.byId.get(holder.id);
  if (participant?.incarnation === undefined) return "absent";
  if (holder.storage !== "" && holder.storage !== asText(participant.profile.storage)) return "storage replaced";
  const state = participant.replicas.get(partition)?.state ?? "";
  if (placement.serving.includes(state)) return "online";
  if (state === "error") return "failed";
  return participant.profile.leaving === true ? "stopping" : "not online";
}

/** "2 partitions (3, 7)" */
function named(partitions: number[]): string {
  const first = [...partitions].sort((a, b) => a - b).slice(0, NAMED);
  return `${counted(partitions.length, "partition")} (${first.join(", ")}${partitions.length > NAMED ? ", …" : ""})`;
}

/**
 * No key says why a partition has no primary, so the page derives the reason from the holders and their presence.
 * `served` has the partitions with a primary.
 */
export function HolderNotices(props: { placement: Placement; name: Bytes; served: Set<number> }): JSX.Element {
  const { placement, name, served } = props;
  // A strict partition that has lost its record cannot tell which participant has the data, so the partition waits.
  const waiting = placement.strict ? placement.unrecorded.filter((partition) => !served.has(partition)) : [];
  const lacking: number[] = [];
  const restarted: number[] = [];
  const stopped: number[] = [];
  const skipping: number[] = [];
  for (const [partition, { epoch, holders, comparesVersions, skipped }] of placement.data) {
    const presences = holders.map((holder) => presenceOf(placement, partition, holder));
    const online = presences.filter((presence) => presence === "online").length;
    // One present holder can start the partition. A comparison of versions needs all holders, because any holder may
    // have the newest data.
    const isPresent = (presence: Presence): boolean => presence === "not online";
    const hasEnough = comparesVersions ? presences.every(isPresent) : presences.some(isPresent);
    const canStart = holders.length === 0 || online > 0 || hasEnough;
    // A skipped holder has missed a comparison. If the holder returns with newer data, the primary lacks writes.
    if (skipped.some((each) => each.hasNewerData)) stopped.push(partition);
    else if (skipped.length > 0) skipping.push(partition);
    // Without declared data, a partition waits only during the delay of an absent holder, and not with one replica.
    const mayWait =
      placement.strict ||
      holders.some((holder) => holder.storage !== "") ||
      (placement.hasPrimaries && placement.replicas > 1 && presences.includes("absent"));
    if (mayWait && !served.has(partition) && !canStart) waiting.push(partition);
    else if (placement.strict && online < placement.minHolders) lacking.push(partition);
    // The first start makes epoch 1. Each later epoch began without the data of the epoch before.
    if (epoch > 1) restarted.push(partition);
  }
  return (
    <>
      {waiting.length > 0 && (
        <Notice tone="bad">
          Waiting for a holder: {named(waiting)}. Start or reset the holders below. If their data is gone for good, this
          command starts without it, and may lose acknowledged writes:{" "}
          <code>witan placement set {quoted(name)} --accept-data-loss all</code>
        </Notice>
      )}
      {stopped.length > 0 && (
        <Notice tone="bad">
          Stopped, because a holder has newer data than the primary: {named(stopped)}. See{" "}
          <code>witan placement versions {quoted(name)}</code>
        </Notice>
      )}
      {skipping.length > 0 && (
        <Notice tone="warn">A timeout has skipped holders of {named(skipping)}, so writes may be missing.</Notice>
      )}
      {lacking.length > 0 && <Notice tone="bad">Too few holders are online for writes in {named(lacking)}.</Notice>}
      {restarted.length > 0 && (
        <Notice tone="warn">A new epoch began without a holder in {named(restarted)}, so writes may be lost.</Notice>
      )}
    </>
  );
}

export function HolderTable({ placement, shown }: { placement: Placement; shown: number[] }): JSX.Element {
  const row = (partition: number, data?: PartitionData): JSX.Element => {
    const holderText = (holder: Holder): string => {
      const presence = presenceOf(placement, partition, holder);
      return presence === "online" ? show(holder.id) : `${show(holder.id)} (${presence})`;
    };
    const formerText = ({ id, storage, epoch }: Holder): string =>
      `${show(id)} (epoch ${epoch}${storage && `, storage ${visible(storage)}`})`;
    return (
      <tr key={partition}>
        <th scope="row">{partition}</th>
        <td className="n">{data?.epoch === 0 ? "new" : data?.epoch}</td>
        <td>{data ? data.holders.map(holderText).join(", ") : "not recorded"}</td>
        <td>{data?.former.map(formerText).join(", ")}</td>
      </tr>
    );
  };
  return (
    <Table columns={["Partition", "#Epoch", "Holders", "Former holders"]} className="holders">
      {shown.map((partition) => row(partition, placement.data.get(partition)))}
    </Table>
  );
}
