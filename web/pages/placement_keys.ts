// Reads the keys of a placement (docs/internals/formats/placement.md).
import { type Key, listKeys } from "../api";
import { asFields, asList, asNumber, asText, type Bytes, type Fields, recordOf, utf8 } from "../bytes";
import { PLACEMENT } from "../recipe_keys";

export interface Replica {
  state: string; // "error" after a failed transition
  next?: string; // the state of an order that is not carried out yet
  error?: string;
}

export interface Participant {
  id: Bytes;
  profile: Fields;
  incarnation?: number; // undefined: absent
  drain?: Key;
  replicas: Map<number, Replica>; // by partition
}

export interface Holder {
  id: Bytes;
  storage: string;
  epoch: number; // only of a former holder
}

export interface PartitionData {
  epoch: number;
  holders: Holder[];
  former: Holder[];
  comparesVersions: boolean;
  skipped: { hasNewerData: boolean }[];
}

export interface Placement {
  definition: Key;
  partitions: number;
  replicas: number;
  states: string[]; // the one of a primary first, and "offline" last
  serving: string[]; // the states that count as a replica
  hasPrimaries: boolean;
  strict: boolean;
  minHolders: number;
  data: Map<number, PartitionData>; // by partition; only those with a valid record
  unrecorded: number[]; // the partitions that have started, but have no valid record
  maintenance: boolean;
  maxAbsentPercent: number;
  controller?: Fields;
  participants: Participant[];
  byId: Map<Bytes, Participant>;
  complete: boolean;
}

/** The key with the lowest create revision counts, so this order lets it overwrite the others. */
const newestFirst = (a: Key, b: Key): number => b.created - a.created;

const STRICT_FORMAT = 2; // of the definition
const EXTENDED_FORMAT = 3; // with versions or weights

const isStrict = (spec: Fields): boolean =>
  spec.format === STRICT_FORMAT || (spec.format === EXTENDED_FORMAT && spec.strict === true);

interface Stored {
  key: Key;
  path: string[]; // below the folder
  record: Fields; // empty if the value is unreadable
}

function holderOf(entry: unknown): Holder {
  const { id, storage, epoch } = asFields(entry);
  return { id: utf8(asText(id)), storage: asText(storage), epoch: asNumber(epoch) };
}

/** Leaves out the holders that are outdated, because a controller that knows no holders has changed the partition. */
function dataOf(spec: Fields, holders: Stored[], owners: Stored[]): Map<number, PartitionData> {
  const tracked = new Set(owners.filter(({ record }) => record.tracks_holders === true).map(({ path }) => path[0]));
  const data = new Map<number, PartitionData>();
  for (const { path, record } of holders) {
    const isCurrent = isStrict(spec) || tracked.has(path[0]);
    if (!isCurrent || record.format === undefined) continue;
    data.set(Number(path[0]), {
      epoch: asNumber(record.epoch),
      holders: asList(record.holders).map(holderOf),
      former: asList(record.former).map(holderOf),
      comparesVersions: record.versions !== undefined,
      skipped: asList(asFields(record.versions).skipped).map((each) => ({ hasNewerData: "newer" in asFields(each) })),
    });
  }
  return data;
}

/** Returns undefined if there is no readable definition. */
export async function readPlacement(name: Bytes): Promise<Placement | undefined> {
  const lists = await Promise.all(
    [PLACEMENT.view, PLACEMENT.control, PLACEMENT.orders].map((part) => listKeys(name + part)),
  );
  const keys = lists.flatMap((list) => list.keys);
  const below = (folder: string): Stored[] =>
    keys
      .filter(({ key }) => key.startsWith(name + folder))
      .sort(newestFirst)
      .map((key) => ({
        key,
        path: key.key.slice(name.length + folder.length).split("/"),
        record: recordOf(key.value) ?? {},
      }));
  const definition = keys.find(({ key }) => key === name + PLACEMENT.definition);
  const spec = definition && recordOf(definition.value, [1, STRICT_FORMAT, EXTENDED_FORMAT]);
  if (!definition || !spec) return undefined;
  const states = asList(spec.states).map((state) => asText(asFields(state).name));
  const bounded = asList(spec.states).filter((state) => asNumber(asFields(state).bound) > 0).length;

  const byId = new Map<Bytes, Participant>();
  const participant = (id = ""): Participant => {
    const found = byId.get(id) ?? { id, profile: {}, replicas: new Map() };
    byId.set(id, found);
    return found;
  };
  for (const { path, record } of below(PLACEMENT.members)) participant(path[0]).profile = record;
  for (const { key, path, record } of below(PLACEMENT.live)) {
    Object.assign(participant(path[0]), { profile: record, incarnation: key.created });
  }
  for (const { key, path } of below(PLACEMENT.drains)) participant(path[0]).drain = key;

  const replicasOf = ([id = "", incarnation]: string[]): Map<number, Replica> | undefined =>
    String(byId.get(id)?.incarnation) === incarnation ? byId.get(id)?.replicas : undefined;
  const carriedOut = new Map<string, number>();
  for (const { path, record } of below(PLACEMENT.replicas)) {
    const error = asText(record.error) || undefined;
    replicasOf(path)?.set(Number(path[2]), { state: asText(record.state) || "error", error });
    carriedOut.set(path.join("/"), asNumber(record.order));
  }
  for (const { key, path, record } of below(PLACEMENT.orders)) {
    if (`${path[2]}/` === PLACEMENT.inquiries) continue;
    if ((carriedOut.get(path.join("/")) ?? 0) >= key.modified) continue;
    const replica = replicasOf(path)?.get(Number(path[2])) ?? { state: states[states.length - 1] ?? "" };
    replicasOf(path)?.set(Number(path[2]), { ...replica, next: asText(record.state) });
  }
  const isPartition = ({ path }: Stored): boolean =>
    /^(0|[1-9]\d*)$/.test(path.join("/")) && Number(path[0]) < asNumber(spec.partitions);
  const owners = below(PLACEMENT.owners).filter(isPartition);
  const data = dataOf(spec, below(PLACEMENT.holders).filter(isPartition), owners);
  return {
    definition,
    partitions: asNumber(spec.partitions),
    replicas: asNumber(spec.replicas, 1),
    states,
    serving: states.slice(0, Math.min(bounded + 1, states.length - 1)),
    hasPrimaries: bounded > 0,
    strict: isStrict(spec),
    minHolders: asNumber(spec.min_holders, 1),
    data,
    unrecorded: owners.map(({ path }) => Number(path[0])).filter((partition) => !data.has(partition)),
    maxAbsentPercent: asNumber(spec.max_absent_percent, 50),
    maintenance: spec.maintenance === true,
    controller: below(PLACEMENT.controllers).pop()?.record,
    participants: [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
    byId,
    complete: lists.every((list) => list.complete),
  };
}
