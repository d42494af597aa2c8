// The page Access: users, roles, tokens and policies.
import type { ReactNode } from "react";
import { call } from "../api";
import { decode, show, utf8, visible } from "../bytes";
import { time } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, Loaded, Notice, Shown, Table } from "../parts";
import { go, href, type Query } from "../route";

interface Grant {
  type: string;
  key: string;
  end: string;
  prefix?: boolean;
}

/** Each kind has some of the fields. The answer leaves out the fields that the visitor may not read. */
interface Row {
  name: string; // of a token: its accessor
  description?: string;
  has_password?: boolean;
  roles?: string[];
  grants?: Grant[];
  policies?: string[];
  identities?: string[];
  local?: boolean;
  expires_ms?: number;
  rules?: string;
  datacenters?: string[];
}

interface Rows {
  found: Row[];
  total: number;
  access_control: boolean;
}

const MAX_OPEN_LINES = 5;
const HIDDEN = <span className="dim">hidden from you</span>;

/** A long list is folded. */
function lines(items: ReactNode[]): ReactNode {
  const all = [...items.entries()].map(([place, item]) => <div key={place}>{item}</div>);
  if (all.length <= MAX_OPEN_LINES) return all;
  return (
    <details>
      <summary>{all.length} lines</summary>
      {all}
    </details>
  );
}

const links = (kind: string, names: string[] = []): ReactNode[] =>
  names.map((name) => (
    <a key={name} href={href("access", { kind, filter: utf8(name) })}>
      {visible(name)}
    </a>
  ));

function grantText({ type, key, end, prefix }: Grant): string {
  const first = show(atob(key));
  if (prefix) return `${type} prefix ${first}`;
  if (end === "") return `${type} key ${first}`;
  if (atob(end) !== "\0") return `${type} from ${first} to before ${show(atob(end))}`;
  return atob(key) <= "\0" ? `${type} all keys` : `${type} from ${first} on`;
}

function expiry({ expires_ms }: Row): ReactNode {
  if (expires_ms === undefined) return <span className="dim">never</span>;
  return expires_ms < Date.now() ? <Badge tone="bad">expired</Badge> : time(expires_ms);
}

const COLUMNS: Record<string, (row: Row) => ReactNode> = {
  Name: ({ name }) => visible(name),
  Accessor: ({ name }) => <code>{visible(name)}</code>,
  Description: ({ description }) => visible(description ?? ""),
  Login: ({ has_password }) => (has_password ? "password" : "certificate or SASL only"),
  Roles: ({ roles }) => lines(links("roles", roles)),
  Keys: ({ name, grants }) => (name === "root" ? "all rights" : grants ? lines(grants.map(grantText)) : HIDDEN),
  "Policies and identities": ({ policies, identities = [] }) =>
    policies ? lines([...links("policies", policies), ...identities.map(visible)]) : HIDDEN,
  Scope: ({ local }) => (local ? "local" : "global"),
  Expires: expiry,
  Datacenters: ({ datacenters }) => visible(datacenters?.join(", ") || "all"),
  Rules: ({ rules = "" }) => <pre className="value">{rules.replace(/\r\n/g, "\n").replace(/[^\n\t]+/g, visible)}</pre>,
};

const USERS = {
  kind: "users",
  title: "Users",
  columns: ["Name", "Login", "Roles"],
  command: "witan auth user add example --no-password",
  note: "",
};
const KINDS = [
  USERS,
  {
    kind: "roles",
    title: "Roles",
    columns: ["Name", "Description", "Keys", "Policies and identities"],
    command: "witan auth role grant example read /example/ --prefix",
    note: "The role root is built in, and has all rights.",
  },
  {
    kind: "tokens",
    title: "Tokens",
    columns: ["Accessor", "Description", "Roles", "Policies and identities", "Scope", "Expires"],
    command: "witan consul acl token create -service-identity=web",
    note: "",
  },
  {
    kind: "policies",
    title: "Policies",
    columns: ["Name", "Description", "Datacenters", "Rules"],
    command: "witan consul acl policy create -name=example -rules=@FILE",
    note: "Two policies are built in: global-management has all rights, and builtin/global-read-only reads Consul's data.",
  },
];

export function AccessPage({ query }: { query: Query }): JSX.Element {
  const { kind, columns, command, note } = KINDS.find((one) => one.kind === query.kind) ?? USERS;
  const filter = decode(query.filter ?? "") ?? "";
  const live = useLive(`${kind} ${filter}`, () => call<Rows>("access", { kind, filter }));
  const table = ({ found, total, access_control }: Rows): JSX.Element => (
    <>
      {!access_control && <Notice tone="plain">Access control is off, so these records limit nobody.</Notice>}
      {total === 0 ? (
        <Empty command={command}>{filter ? "None matches." : "There are none that you may read."}</Empty>
      ) : (
        <Table columns={columns}>
          {found.map((row) => (
            <tr key={row.name}>
              {columns.map((column) => (
                <td key={column}>{COLUMNS[column]?.(row)}</td>
              ))}
            </tr>
          ))}
        </Table>
      )}
      <Shown shown={found.length} total={total} />
      {note && <p className="dim">{note}</p>}
    </>
  );
  return (
    <>
      <h1>Access</h1>
      <nav className="tabs" aria-label="Kinds">
        {KINDS.map((one) => (
          <a key={one.kind} href={href("access", { kind: one.kind })} aria-current={one.kind === kind}>
            {one.title}
          </a>
        ))}
      </nav>
      <Filter
        label="Name, description, role or policy"
        value={query.filter}
        onChange={(text) => go("access", { kind, filter: text })}
      />
      <Loaded live={live}>{table}</Loaded>
    </>
  );
}
