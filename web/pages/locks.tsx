// The pages Locks and Groups. docs/internals/formats/synchronization.md and messages.md have their keys.
import { type Key, keyOf, type RawKey } from "../api";
import { asText, recordOf, show, utf8, visible } from "../bytes";
import { counted, number, time } from "../format";
import { Badge, KeyLink, Preview, Table } from "../parts";
import { MESSAGING, PLACEMENT, SYNCHRONIZATION } from "../recipe_keys";
import { href, type Query } from "../route";
import { EndButton, type Holders, HolderText } from "./holders";
import { Recipes } from "./recipes";

interface Line {
  name: string;
  kind: string;
  count: number;
  limit?: number;
  keys?: RawKey[]; // the oldest first
  ids?: RawKey[];
  session?: string; // of Consul, with the next field
  since_ms?: number;
}

const KIND_NAMES: Record<string, string> = { zookeeper: "ZooKeeper", consul: "Consul" };

/** The read locks of Curator and kazoo have these marks. */
const isShared = (line: Line, { key }: Key): boolean =>
  line.kind === "shared lock"
    ? key.endsWith(`/${SYNCHRONIZATION.shared}`, key.lastIndexOf("/") + 1)
    : /(__READ__|__rlock__|\/read-)\d{10}$/.test(key);

function roleOf(line: Line, keys: Key[], place: number): string {
  const key = keys[place];
  if (line.kind === "barrier") return "closes";
  // The semaphores of kazoo and Curator have a lock in which their next holder waits.
  if (line.kind === "zookeeper" && atob(line.name).endsWith("-__lock__")) return "waits";
  if (line.kind === "zookeeper" && /-lease-\d{10}$/.test(key?.key ?? "")) return "holds or is next";
  if (line.kind === "double barrier") return ["waits", "inside", "has left"][(key?.version ?? 1) - 1] ?? "waits";
  if (line.kind === "semaphore") return place < (line.limit ?? 1) ? "holds" : "waits";
  if (line.kind === "election") return place === 0 ? "leads" : "waits";
  const shares = line.kind !== "lock" && keys.slice(0, place + 1).every((one) => isShared(line, one));
  return place === 0 || shares ? "holds" : "waits";
}

/** Explains the record of a placement's controller. */
function controllerText(line: Line, { value }: Key): string | undefined {
  const folder = `${atob(line.name)}/`;
  const name = folder.endsWith(PLACEMENT.controllers) && asText(recordOf(value)?.name);
  return name ? `controller of ${show(folder.slice(0, -PLACEMENT.controllers.length))}: ${visible(name)}` : undefined;
}

const SessionLink = ({ id }: { id: string }): JSX.Element => (
  <a className="code id" href={href("sessions", { filter: utf8(id) })}>
    {visible(id)}
  </a>
);

/** The holders are newer than the survey, so the page leaves out the sessions that have ended since. */
function Lock({ line, holders, refresh }: { line: Line; holders: Holders; refresh: () => void }): JSX.Element | null {
  const keys = (line.keys ?? []).filter(({ lease = "" }) => holders[lease]).map(keyOf);
  const unlisted = line.keys ? line.count - line.keys.length : 0;
  const session = holders[line.session ?? ""];
  if (!session && keys.length + unlisted === 0) return null;
  return (
    <section>
      <h2>
        <code>{show(atob(line.name))}</code>{" "}
        <Badge tone="plain">
          {KIND_NAMES[line.kind] ?? line.kind}
          {line.limit !== undefined && ` of ${number(line.limit)}`}
        </Badge>
      </h2>
      <Table columns={["Role", "Lease or session", "Client", "Value", "Since", "#Revision", "Action"]}>
        {line.session !== undefined && (
          <tr key={line.session}>
            <td>
              <Badge tone="good">holds</Badge>
            </td>
            <td>
              <SessionLink id={line.session} />
              {session?.node && <div className="dim">{visible(`${session.name ?? "session"} on ${session.node}`)}</div>}
            </td>
            <td>
              <HolderText holder={session} />
            </td>
            <td>
              <KeyLink name={atob(line.name)}>show</KeyLink>
            </td>
            <td className="whole">{time(line.since_ms ?? 0)}</td>
            <td />
            <td>
              <EndButton id={line.session} holder={session} onEnded={refresh} />
            </td>
          </tr>
        )}
        {keys.map((key, place) => (
          <tr key={`${key.lease} ${key.key}`}>
            <td>
              <Badge tone={roleOf(line, keys, place) === "waits" ? "plain" : "good"}>{roleOf(line, keys, place)}</Badge>
            </td>
            <td>
              <SessionLink id={key.lease ?? ""} />
            </td>
            <td>
              <HolderText holder={holders[key.lease ?? ""]} />
            </td>
            <td>{controllerText(line, key) ?? <Preview value={key.value} size={key.size} />}</td>
            <td className="whole">{time(key.created_ms)}</td>
            <td className="n">
              <KeyLink name={key.key}>{key.created}</KeyLink>
            </td>
            <td>
              <EndButton id={key.lease ?? ""} holder={holders[key.lease ?? ""]} onEnded={refresh} />
            </td>
          </tr>
        ))}
      </Table>
      {unlisted > 0 && <p className="dim">{number(unlisted)} more follow.</p>}
    </section>
  );
}

export const LocksPage = ({ query }: { query: Query }): JSX.Element => (
  <Recipes<Line>
    page="locks"
    title="Locks and elections"
    kind="locks"
    query={query}
    command="witan lock /locks/example -- sleep 60"
  >
    {(found, holders, refresh) => (
      <div className="aligned">
        {found.map((line) => (
          <Lock key={line.kind + line.name} line={line} holders={holders} refresh={refresh} />
        ))}
        {found.some(({ kind }) => kind === "consul") && (
          <p className="dim">The waiters for a lock of Consul only watch its entry, so they are not listed.</p>
        )}
      </div>
    )}
  </Recipes>
);

function Group({ line, holders }: { line: Line; holders: Holders }): JSX.Element {
  const name = atob(line.name);
  const keys = (line.keys ?? []).map(keyOf);
  const ids = new Map(
    line.ids?.map((id) => [id.created, atob(id.key).slice((name + MESSAGING.root + MESSAGING.ids).length)]),
  );
  return (
    <section>
      <h2>
        <code>{show(name)}</code> <Badge tone="plain">{counted(line.count, "member")}</Badge>
      </h2>
      <Table columns={["Id", "Address", "Data", "Joined", "Lease", "Client"]}>
        {keys.map((key) => {
          const end =
            line.kind === "party" ? -1 : key.value.includes("\n") ? key.value.indexOf("\n") : key.value.length;
          return (
            <tr key={key.key}>
              <td>
                <KeyLink name={key.key}>{show(ids.get(key.created) ?? key.key.slice(name.length + 1))}</KeyLink>
              </td>
              <td>
                <code className="id">{show(key.value.slice(0, Math.max(end, 0))) || "–"}</code>
              </td>
              <td>
                <Preview value={key.value.slice(end + 1)} size={key.size - end - 1} />
              </td>
              <td className="whole">{time(key.created_ms)}</td>
              <td>
                <SessionLink id={key.lease ?? ""} />
              </td>
              <td>
                <HolderText holder={holders[key.lease ?? ""]} />
              </td>
            </tr>
          );
        })}
      </Table>
      {line.count > keys.length && <p className="dim">{number(line.count - keys.length)} more have joined later.</p>}
    </section>
  );
}

export const GroupsPage = ({ query }: { query: Query }): JSX.Element => (
  <Recipes<Line>
    page="groups"
    title="Groups"
    kind="groups"
    query={query}
    command="witan group join /groups/example --id a -- cat"
  >
    {(found, holders) => found.map((line) => <Group key={line.name} line={line} holders={holders} />)}
  </Recipes>
);
