// The page Load: slow requests, slowed clients, quotas, and the clients and prefixes with the most requests and data.
import type { ReactNode } from "react";
import { call } from "../api";
import { type Bytes, show, visible } from "../bytes";
import { duration, number, size, time } from "../format";
import { useLive } from "../live";
import { Badge, Empty, KeyLink, Loaded, Notice, Table } from "../parts";
import { href } from "../route";

interface Load {
  name: string;
  requests: number;
  bytes: number;
}
interface Slow {
  ended_ms: number;
  what: string;
  ms: number;
  phase: string;
  phase_ms: number;
}
interface Quota {
  name: string;
  bytes: number;
  keys: number;
  max_bytes: number;
  max_keys: number;
  memory?: number;
  history?: number;
  max_memory?: number;
}
type List = "clients" | "reads" | "writes" | "users" | "slowed";
interface Loads {
  members: Record<string, (Record<List, Load[]> & { slow: Slow[] }) | null>;
  quotas: Quota[];
  data: { name: string; keys: number; bytes: number }[];
}

const PHASES: Record<string, string> = {
  queue: "the state was busy with other requests",
  election: "there was no leader",
  disk: "this member's disk",
  quorum: "the other members, their disks or the network",
  apply: "this or earlier writes were large",
  scan: "the read has many keys",
};
const ROWS = 10;

/** The names with the most requests, and those with the most bytes. */
function heaviest(loads: Load[], combine: (a: number, b: number) => number): Load[] {
  const byName = new Map<string, Load>();
  for (const { name, requests, bytes } of loads) {
    const old = byName.get(name) ?? { requests: 0, bytes: 0 };
    byName.set(name, { name, requests: combine(old.requests, requests), bytes: combine(old.bytes, bytes) });
  }
  const all = [...byName.values()].sort((a, b) => b.requests - a.requests);
  const large = [...all].sort((a, b) => b.bytes - a.bytes).slice(0, ROWS / 2);
  return all.filter((load, rank) => rank < ROWS || large.includes(load));
}

function Prefix({ name }: { name: Bytes }): JSX.Element {
  if (name === "") return <span className="dim">from the first key</span>;
  if (!name.endsWith("/")) return <KeyLink name={name} />;
  return (
    <a className="code" href={href("keys", { prefix: name })}>
      {show(name)}
    </a>
  );
}

const Rates = (props: {
  title: string;
  columns: string[];
  loads: Load[];
  name: (name: Bytes) => ReactNode;
}): JSX.Element => (
  <section>
    <h2>{props.title}</h2>
    <Table columns={props.columns}>
      {props.loads.map((load) => (
        <tr key={load.name}>
          <td>{props.name(atob(load.name))}</td>
          <td className="n">{number(load.requests)}</td>
          {props.columns.length > 2 && <td className="n">{size(load.bytes)}</td>}
        </tr>
      ))}
    </Table>
  </section>
);

function SlowRequests({ members }: Loads): JSX.Element {
  const all = Object.entries(members).flatMap(([member, own]) =>
    (own?.slow ?? []).map((slow, place) => ({ ...slow, member, id: `${member} ${place}` })),
  );
  if (all.length === 0) return <p className="dim">No request has taken longer than the setting slow-request.</p>;
  all.sort((a, b) => b.ended_ms - a.ended_ms);
  return (
    <Table className="short" columns={["Time", "Member", "Request", "#Took", "Longest phase"]}>
      {all.slice(0, 50).map((slow) => (
        <tr key={slow.id}>
          <td className="whole">{time(slow.ended_ms)}</td>
          <td>{visible(slow.member)}</td>
          <td className="code">{visible(slow.what)}</td>
          <td className="n">{duration(slow.ms)}</td>
          <td>
            <Badge tone="warn">{slow.phase}</Badge> {duration(slow.phase_ms)}: {PHASES[slow.phase]}
          </td>
        </tr>
      ))}
    </Table>
  );
}

const listOf = ({ members }: Loads, list: List): Load[] => Object.values(members).flatMap((own) => own?.[list] ?? []);
const sum = (a: number, b: number): number => a + b;

/** In this list, the bytes of a Load are milliseconds of waiting. */
function Slowed(loads: Loads): JSX.Element {
  const slowed = heaviest(listOf(loads, "slowed"), sum);
  if (slowed.length === 0) return <p className="dim">No client has had to wait for its turn or for memory.</p>;
  return (
    <Table className="short" columns={["User or connection", "#Slowed requests/s", "#Average wait"]}>
      {slowed.map((load) => (
        <tr key={load.name}>
          <td>{show(atob(load.name))}</td>
          <td className="n">{number(load.requests)}</td>
          <td className="n">{duration(Math.round(load.bytes / load.requests))}</td>
        </tr>
      ))}
    </Table>
  );
}

function Usage(props: { used: number | undefined; limit: number; format: (amount: number) => string }): JSX.Element {
  const { used, limit, format } = props;
  if (used === undefined) return <td />;
  if (limit < 0) return <td className="n">{format(used)}</td>;
  const text = `${format(used)} of ${format(limit)}`;
  return <td className="n">{used >= 0.9 * limit ? <Badge tone="warn">{text}</Badge> : text}</td>;
}

function Quotas({ quotas }: Loads): JSX.Element {
  if (quotas.length === 0) return <p className="dim">No prefix has a quota. The command witan quota sets one.</p>;
  return (
    <Table className="short" columns={["Prefix", "#Keys", "#Size", "#Memory", "#History"]}>
      {quotas.map((quota) => (
        <tr key={quota.name}>
          <td className="code">{show(atob(quota.name))}</td>
          <Usage used={quota.keys} limit={quota.max_keys} format={number} />
          <Usage used={quota.bytes} limit={quota.max_bytes} format={size} />
          <Usage used={quota.memory} limit={quota.max_memory ?? -1} format={size} />
          <Usage used={quota.history} limit={-1} format={size} />
        </tr>
      ))}
    </Table>
  );
}

function LoadTables(loads: Loads): JSX.Element {
  const all = (list: List): Load[] => listOf(loads, list);
  const users = heaviest(all("users"), sum);
  const prefix = (name: Bytes): ReactNode => <Prefix name={name} />;
  if (loads.data.length + all("clients").length === 0) {
    return <Empty command="witan put /app/greeting hello">The cluster has no keys and no clients.</Empty>;
  }
  // Each member applies all writes, so their rates are not added.
  return (
    <div className="columns">
      <Rates
        title="Clients"
        columns={["API and host", "#Requests/s", "#Sent/s"]}
        loads={heaviest(all("clients"), sum)}
        name={show}
      />
      {users.length > 0 && <Rates title="Users" columns={["User", "#Requests/s"]} loads={users} name={show} />}
      <Rates
        title="Writes"
        columns={["Prefix", "#Keys/s", "#Written/s"]}
        loads={heaviest(all("writes"), Math.max)}
        name={prefix}
      />
      <Rates title="Reads" columns={["Prefix", "#Reads/s"]} loads={heaviest(all("reads"), sum)} name={prefix} />
      <section>
        <h2>Data</h2>
        <Table columns={["Prefix", "#Keys", "#Size"]}>
          {loads.data.map((one) => (
            <tr key={one.name}>
              <td>{prefix(atob(one.name))}</td>
              <td className="n">{number(one.keys)}</td>
              <td className="n">{size(one.bytes)}</td>
            </tr>
          ))}
        </Table>
      </section>
    </div>
  );
}

export function LoadPage(): JSX.Element {
  const live = useLive("load", () => call<Loads>("load"), 3000);
  return (
    <>
      <h1>Load</h1>
      <Loaded live={live}>
        {(loads) => (
          <>
            {Object.keys(loads.members)
              .filter((member) => loads.members[member] === null)
              .map((member) => (
                <Notice key={member} tone="warn">
                  {visible(member)} has not reported, so its requests are missing here.
                </Notice>
              ))}
            <h2>Slow requests</h2>
            <SlowRequests {...loads} />
            <h2>Slowed clients</h2>
            <Slowed {...loads} />
            <h2>Quotas</h2>
            <Quotas {...loads} />
            <LoadTables {...loads} />
            <p className="dim">The rates are those of the last minute, over all members.</p>
          </>
        )}
      </Loaded>
    </>
  );
}
