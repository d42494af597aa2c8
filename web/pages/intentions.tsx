// The page Intentions: which service may connect to which, in the order in which the intentions decide.
import { call } from "../api";
import { decode, visible } from "../bytes";
import { time } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, Loaded, Shown, Table } from "../parts";
import { go, type Query } from "../route";

interface Intention {
  source: string;
  destination: string;
  allows: boolean;
  precedence: number;
  description: string;
  updated_ms: number;
}

interface Answer {
  allows_by_default: boolean;
  found: Intention[];
  total: number;
}

const nameOf = (service: string): string => (service === "*" ? "* (every service)" : visible(service));

const Row = ({ intention }: { intention: Intention }): JSX.Element => (
  <tr>
    <td>{nameOf(intention.source)}</td>
    <td>{intention.allows ? <Badge tone="good">allow</Badge> : <Badge tone="bad">deny</Badge>}</td>
    <td>{nameOf(intention.destination)}</td>
    <td className="n">{intention.precedence}</td>
    <td>{time(intention.updated_ms)}</td>
    <td>{visible(intention.description)}</td>
  </tr>
);

export function IntentionsPage({ query }: { query: Query }): JSX.Element {
  const filter = decode(query.filter ?? "") ?? "";
  const live = useLive(filter, () => call<Answer>("intentions", { filter }));
  return (
    <>
      <h1>Intentions</h1>
      <Filter label="Service" value={query.filter} onChange={(text) => go("intentions", { filter: text })} />
      <Loaded live={live}>
        {({ allows_by_default, found, total }) => (
          <>
            <p>
              The first intention that covers a connection decides. Each other connection is{" "}
              <strong>{allows_by_default ? "allowed" : "denied"}</strong>.
            </p>
            {total === 0 ? (
              <Empty command="witan consul intention create web db">
                {filter ? "None matches." : "There are none that you may read."}
              </Empty>
            ) : (
              <Table columns={["Source", "Action", "Destination", "#Precedence", "Changed", "Description"]}>
                {found.map((one) => (
                  <Row key={`${one.source} ${one.destination}`} intention={one} />
                ))}
              </Table>
            )}
            <Shown shown={found.length} total={total} />
          </>
        )}
      </Loaded>
    </>
  );
}
