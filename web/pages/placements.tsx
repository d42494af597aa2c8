// The page Placements: the grid of participants and partitions, with drain and enable.
import { useState } from "react";
import { write } from "../api";
import { asText, type Bytes, quoted, show, visible } from "../bytes";
import { counted, number } from "../format";
import { useLive } from "../live";
import { Badge, Confirm, Empty, Loaded, Notice, Table, type Tone, useAction } from "../parts";
import { PLACEMENT } from "../recipe_keys";
import { href, type Query } from "../route";
import { HolderNotices, HolderTable } from "./placement_holders";
import { type Participant, type Placement, type Replica, readPlacement } from "./placement_keys";
import { Heading, Names } from "./recipes";

const COLUMNS = 32; // partitions of one grid
const ROWS = 200;

/** The ids of the holders that have named their storage. Such a holder has data even while it has no replica. */
function holdersWithData({ data, strict }: Placement): Set<Bytes> {
  const holders = [...data.values()].flatMap((each) => each.holders);
  return new Set(holders.filter(({ storage }) => strict || storage !== "").map(({ id }) => id));
}

/** A drain is complete when the participant has no replica and no data left. The drain stays during an absence. */
function stateOf({ id, incarnation, profile, drain, replicas }: Participant, holders: Set<Bytes>): [Tone, string] {
  const hasData = holders.has(id);
  if (incarnation === undefined) return ["bad", drain ? `absent, ${hasData ? "draining" : "drained"}` : "absent"];
  if (drain) return ["warn", replicas.size > 0 || hasData ? "draining" : "drained"];
  return profile.leaving === true ? ["warn", "leaving"] : ["good", "live"];
}

/** The first state has a capital letter, so that the grid needs no colours. */
function letterOf(state: string, states: string[]): string {
  const letter = visible([...state][0] ?? "?");
  return state === states[0] ? letter.toUpperCase() : letter.toLowerCase();
}

function Cell({ replica, states }: { replica?: Replica; states: string[] }): JSX.Element {
  if (replica === undefined) return <td />;
  const { state, next, error } = replica;
  const title = visible(state + (next ? ` → ${next}` : "") + (error ? `: ${error}` : ""));
  const [tone, mark] = next
    ? ["moving", "→"]
    : state === "error"
      ? ["failed", "!"]
      : [state === states[0] ? "first" : "other", letterOf(state, states)];
  return (
    <td className={tone} title={title} aria-label={title}>
      {mark}
    </td>
  );
}

/** The partitions of one page. */
const partitionsFrom = (first: number, { partitions }: Placement): number[] =>
  Array.from({ length: Math.max(Math.min(COLUMNS, partitions - first), 0) }, (_, place) => first + place);

function Grid({ placement, name, first }: { placement: Placement; name: Bytes; first: number }): JSX.Element {
  const { partitions, states } = placement;
  const shown = partitionsFrom(first, placement);
  const from = (partition: number): string => href("placements", { name, first: String(partition) });
  // A large placement shows only the participants with a replica on this page, because most rows would be empty.
  const involved = placement.participants.filter(({ replicas }) => shown.some((partition) => replicas.has(partition)));
  const rows = placement.participants.length <= ROWS ? placement.participants : involved;
  return (
    <>
      <div className="scroll">
        <table className={shown.some((partition) => partition >= 100) ? "grid upright" : "grid"}>
          <thead>
            <tr>
              <th scope="col">Partition</th>
              {shown.map((partition) => (
                <th key={partition} scope="col">
                  {partition}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(({ id, replicas }) => (
              <tr key={id}>
                <th scope="row">{show(id)}</th>
                {shown.map((partition) => (
                  <Cell key={partition} replica={replicas.get(partition)} states={states} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p className="bar dim">
        {states.slice(0, -1).map((state) => `${letterOf(state, states)} ${visible(state)}, `)}→ in a transition, !
        failed
        {first > 0 && <a href={from(Math.max(first - COLUMNS, 0))}>Previous partitions</a>}
        {first + COLUMNS < partitions && <a href={from(first + COLUMNS)}>Next partitions</a>}
      </p>
    </>
  );
}

/** The notices that count replicas need a complete read, because an unread replica would seem to be missing. */
function Problems({ placement, name }: { placement: Placement; name: Bytes }): JSX.Element {
  const { controller, participants, partitions, states } = placement;
  const all = participants.flatMap(({ id, replicas }) =>
    [...replicas].map(([partition, one]) => ({ id, partition, ...one })),
  );
  // The first state is that of a primary, and the last state is offline. Failed and offline replicas are no copies.
  const served = new Set(all.filter(({ state }) => state === states[0]).map(({ partition }) => partition));
  const copies = new Map<number, number>();
  for (const { partition, state } of all) {
    if (state !== "error" && state !== states[states.length - 1])
      copies.set(partition, (copies.get(partition) ?? 0) + 1);
  }
  const short = partitions - [...copies.values()].filter((count) => count >= placement.replicas).length;
  // A participant that was drained and then stopped is absent on purpose, so it does not count towards a freeze.
  const expected = participants.filter(({ incarnation, drain }) => incarnation !== undefined || !drain);
  const absent = expected.filter(({ incarnation }) => incarnation === undefined).length;
  const failed = all.filter(({ state }) => state === "error");
  return (
    <>
      {!placement.complete && <Notice tone="warn">The placement is too large, so replicas are left out.</Notice>}
      {placement.maintenance && <Notice tone="warn">The placement is in maintenance, so no data moves.</Notice>}
      {!controller && participants.length > 0 && <Notice tone="bad">No controller runs, so nothing moves.</Notice>}
      {asText(controller?.problem) && <Notice tone="bad">{visible(asText(controller?.problem))}</Notice>}
      {placement.complete && <HolderNotices placement={placement} name={name} served={served} />}
      {placement.complete && served.size < partitions && participants.length > 0 && (
        <Notice tone="warn">
          No replica is {visible(states[0] ?? "")} in {counted(partitions - served.size, "partition")}.
        </Notice>
      )}
      {placement.complete && short > 0 && participants.length > 0 && (
        <Notice tone="warn">Too few replicas exist in {counted(short, "partition")}.</Notice>
      )}
      {100 * absent > placement.maxAbsentPercent * expected.length && (
        <Notice tone="bad">
          More than {placement.maxAbsentPercent} % of the participants are absent, so the placement is frozen.{" "}
          <code>witan placement show</code> says what to do.
        </Notice>
      )}
      {failed.slice(0, 5).map(({ id, partition, error = "" }) => (
        <Notice key={`${partition} ${id}`} tone="bad">
          Partition {partition} on {show(id)} has failed: <code>{visible(error)}</code>. After the repair, run{" "}
          <code>witan placement reset {quoted(name)}</code>
        </Notice>
      ))}
    </>
  );
}

function Drain(props: { name: Bytes; placement: Placement; of: Participant; onClose: () => void }): JSX.Element {
  const [evacuate, setEvacuate] = useState(true);
  const drain = async (): Promise<void> => {
    const key = props.name + PLACEMENT.drains + props.of.id;
    // The conditions keep a drain out of a deleted placement, and keep the choice of another operator who was faster.
    const conditions = [
      { key: props.placement.definition.key, modified: props.placement.definition.modified },
      { key, modified: 0 },
    ];
    if (!(await write(conditions, [{ key, value: JSON.stringify({ format: 1, evacuate }) }]))) {
      throw new Error("nothing was drained, because the placement has changed meanwhile");
    }
  };
  return (
    <Confirm verb="Drain" work={drain} onClose={props.onClose}>
      <p>
        This takes {counted(props.of.replicas.size, "replica")} from <code>{show(props.of.id)}</code>. It can stop when
        it is shown as drained, and gets no replicas until it is enabled.
      </p>
      <label>
        <input type="checkbox" onChange={(event) => setEvacuate(!event.target.checked)} /> Only for a restart: its
        replicas wait for it during the delay
      </label>
    </Confirm>
  );
}

function PlacementPage({ name, first }: { name: Bytes; first: number }): JSX.Element {
  const live = useLive(name, async () => ({ placement: await readPlacement(name) }));
  const [drained, setDrained] = useState<Participant>();
  const action = useAction();
  const enable = ({ key, modified }: { key: Bytes; modified: number }): void =>
    action.run(async () => {
      const done = await write([{ key, modified }], [{ key, delete: true }]).finally(live.refresh);
      if (!done) throw new Error("nothing was enabled, because the drain has changed meanwhile");
    });
  const row = (one: Participant, { states }: Placement, holders: Set<Bytes>): JSX.Element => (
    <tr key={one.id}>
      <th scope="row">{show(one.id)}</th>
      <td>
        <Badge tone={stateOf(one, holders)[0]}>{stateOf(one, holders)[1]}</Badge>
      </td>
      <td>{visible(asText(one.profile.zone))}</td>
      <td className="code">{visible(asText(one.profile.address))}</td>
      <td className="n">{number(one.replicas.size)}</td>
      <td className="n">{number([...one.replicas.values()].filter(({ state }) => state === states[0]).length)}</td>
      <td>
        <button
          type="button"
          aria-label={`${one.drain ? "Enable" : "Drain"} ${show(one.id)}`}
          onClick={() => (one.drain ? enable(one.drain) : setDrained(one))}
        >
          {one.drain ? "Enable" : "Drain…"}
        </button>
      </td>
    </tr>
  );
  const rows = (placement: Placement): JSX.Element[] => {
    const holders = holdersWithData(placement);
    return placement.participants.map((one) => row(one, placement, holders));
  };
  const closeDrain = (): void => {
    setDrained(undefined);
    live.refresh();
  };
  const body = (placement: Placement): JSX.Element => (
    <>
      <p className="dim">
        {counted(placement.partitions, "partition")} with {counted(placement.replicas, "replica")} each.{" "}
        {placement.strict && `Strict: a write needs ${counted(placement.minHolders, "holder")}. `}
        {placement.controller && `The controller is ${visible(asText(placement.controller.name))}.`}
      </p>
      <Problems placement={placement} name={name} />
      {action.failure}
      {placement.participants.length === 0 ? (
        <Empty command={`witan placement join ${quoted(name)} --id db1 -- ./change-role`}>Nobody has joined.</Empty>
      ) : (
        <>
          <Grid placement={placement} name={name} first={first} />
          <h2>Participants</h2>
          <Table
            columns={[
              "Id",
              "State",
              "Zone",
              "Address",
              "#Replicas",
              `#As ${visible(placement.states[0] ?? "")}`,
              "Action",
            ]}
          >
            {rows(placement)}
          </Table>
        </>
      )}
      {placement.data.size > 0 && (
        <>
          <h2>Who has the data</h2>
          <HolderTable placement={placement} shown={partitionsFrom(first, placement)} />
        </>
      )}
      {drained && <Drain name={name} placement={placement} of={drained} onClose={closeDrain} />}
    </>
  );
  return (
    <>
      <Heading noun="Placement" name={name} />
      <Loaded live={live}>
        {({ placement }) =>
          placement ? (
            body(placement)
          ) : (
            <Empty command={create(name)}>There is no such placement that you may read.</Empty>
          )
        }
      </Loaded>
    </>
  );
}

const create = (name: Bytes): string => `witan placement create ${quoted(name)} --partitions 6 --replicas 2`;

export const PlacementsPage = ({ query }: { query: Query }): JSX.Element =>
  query.name === undefined ? (
    <Names page="placements" title="Placements" kind="placements" query={query} command={create("/placement/db")} />
  ) : (
    <PlacementPage name={query.name} first={Math.max(Number.parseInt(query.first ?? "", 10) || 0, 0)} />
  );
