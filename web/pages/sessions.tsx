// The page Sessions: etcd's leases, and the sessions of ZooKeeper and Consul.
import type { ReactNode } from "react";
import { call } from "../api";
import { decode, visible } from "../bytes";
import { duration, number } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, KeyLink, Loaded, Shown, Table } from "../parts";
import { go, type Query } from "../route";
import { EndButton, type Holder, type Holders, HolderText } from "./holders";

/** Each API has some of the fields. */
interface Session {
  id: string;
  ttl_ms?: number;
  remaining_ms?: number;
  keys?: number;
  first_key?: string;
  name?: string;
  node?: string;
  ttl?: string;
  checks?: string[];
}

interface SessionList {
  found: Session[];
  total: number;
  holders: Holders;
}

const COLUMNS: Record<string, (session: Session) => ReactNode> = {
  Id: ({ id }) => <code className="id">{visible(id)}</code>,
  "#TTL": ({ ttl, ttl_ms }) => (ttl_ms === undefined ? visible(ttl || "none") : duration(ttl_ms)),
  "#Remaining": ({ remaining_ms }) => duration(remaining_ms ?? 0),
  "#Keys": ({ keys }) => (keys === undefined ? "?" : number(keys)),
  "First key": ({ first_key }) => first_key && <KeyLink name={atob(first_key)} />,
  Name: ({ name }) => visible(name ?? ""),
  Node: ({ node }) => visible(node ?? ""),
  Checks: ({ checks }) => visible(checks?.join(", ") ?? ""),
};

/**
 * Clients renew a lease after a third or a half of its TTL, so less than a third remains only if a renewal is missing.
 * The remaining time is known only for etcd's leases.
 */
function SessionState({ session, holder }: { session: Session; holder?: Holder }): JSX.Element {
  if (!holder) return <Badge tone="plain">ended</Badge>;
  const { remaining_ms, ttl_ms = 0 } = session;
  const isExpiring = remaining_ms !== undefined && remaining_ms < ttl_ms / 3;
  return isExpiring ? <Badge tone="warn">expiring</Badge> : <Badge tone="good">live</Badge>;
}

const KINDS = [
  {
    kind: "etcd",
    title: "Leases of etcd and of the library",
    columns: ["Id", "#TTL", "#Remaining", "#Keys", "First key"],
    command: "witan lock /locks/example -- sleep 60",
  },
  {
    kind: "zookeeper",
    title: "Sessions of ZooKeeper",
    columns: ["Id", "#TTL", "#Keys", "First key"],
    command: "zkCli.sh -server 127.0.0.1:2181",
  },
  {
    kind: "consul",
    title: "Sessions of Consul",
    columns: ["Id", "Name", "Node", "#TTL", "Checks"],
    command: "witan consul lock example sleep 60",
  },
];

function Sessions({ kind, title, columns, command, filter }: (typeof KINDS)[number] & { filter: string }): JSX.Element {
  const live = useLive(filter, () => call<SessionList>("sessions", { kind, filter }));
  return (
    <section>
      <h2>{title}</h2>
      <Loaded live={live}>
        {({ found, total, holders }) =>
          total === 0 ? (
            <Empty command={command}>{filter ? "None matches." : "There are none that you may read."}</Empty>
          ) : (
            <>
              <Table columns={["State", ...columns, "Client", "Action"]}>
                {found.map((session) => (
                  <tr key={session.id}>
                    <td>
                      <SessionState session={session} holder={holders[session.id]} />
                    </td>
                    {columns.map((column) => (
                      <td key={column} className={column.startsWith("#") ? "n" : undefined}>
                        {COLUMNS[column]?.(session)}
                      </td>
                    ))}
                    <td>
                      <HolderText holder={holders[session.id]} />
                    </td>
                    <td>
                      <EndButton id={session.id} holder={holders[session.id]} onEnded={live.refresh} />
                    </td>
                  </tr>
                ))}
              </Table>
              <Shown shown={found.length} total={total} />
            </>
          )
        }
      </Loaded>
    </section>
  );
}

export const SessionsPage = ({ query }: { query: Query }): JSX.Element => (
  <>
    <h1>Sessions</h1>
    <Filter label="Id" value={query.filter} onChange={(filter) => go("sessions", { filter })} />
    {KINDS.map((kind) => (
      <Sessions key={kind.kind} {...kind} filter={decode(query.filter ?? "") ?? ""} />
    ))}
  </>
);
