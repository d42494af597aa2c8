// The page Nodes: all nodes with their own checks, the worst first; or the instances on one node.
import { call } from "../api";
import { decode, utf8, visible } from "../bytes";
import { useLive } from "../live";
import { Empty, Filter, Loaded, Shown, Table } from "../parts";
import { go, href, type Query } from "../route";
import { type Check, Checks, type Found, Instances, REGISTER, type Status, StatusBadge } from "./services";

interface CatalogNode {
  name: string;
  address: string;
  meta: Record<string, string>;
  status: Status;
  checks: Check[];
}

function NodeRow({ node }: { node: CatalogNode }): JSX.Element {
  const meta = Object.entries(node.meta).filter(([, value]) => value !== "");
  return (
    <tr>
      <td>
        <StatusBadge status={node.status} />
      </td>
      <td>
        <a href={href("nodes", { name: utf8(node.name) })}>{visible(node.name)}</a>
        <div className="dim">{visible(meta.map((pair) => pair.join("=")).join(" · "))}</div>
      </td>
      <td className="code">{visible(node.address)}</td>
      <td>
        <Checks checks={node.checks} />
      </td>
    </tr>
  );
}

function Nodes({ filter }: { filter: string }): JSX.Element {
  const live = useLive(filter, () => call<Found<CatalogNode>>("nodes", { filter }));
  const table = ({ found, total }: Found<CatalogNode>): JSX.Element =>
    total === 0 ? (
      <Empty command={REGISTER}>No node that you may read matches.</Empty>
    ) : (
      <>
        <Table columns={["Status", "Node", "Address", "Checks"]}>
          {found.map((node) => (
            <NodeRow key={node.name} node={node} />
          ))}
        </Table>
        <Shown shown={found.length} total={total} />
      </>
    );
  return <Loaded live={live}>{table}</Loaded>;
}

export function NodesPage({ query }: { query: Query }): JSX.Element {
  const node = decode(query.name ?? "") ?? "";
  const filter = decode(query.filter ?? "") ?? "";
  return (
    <>
      <h1>{node ? `Node ${visible(node)}` : "Nodes"}</h1>
      <Filter
        label={node ? "Id or address" : "Name or address"}
        value={query.filter}
        onChange={(text) => go("nodes", { name: query.name, filter: text })}
      />
      {node ? <Instances node={node} filter={filter} /> : <Nodes filter={filter} />}
    </>
  );
}
