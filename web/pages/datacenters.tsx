// The page Datacenters: the other datacenters as this member reaches them.
import { call } from "../api";
import { visible } from "../bytes";
import { duration } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Loaded, Notice, sentence, Table } from "../parts";

interface Server {
  name: string;
  address: string;
  problem: string;
  has_leader: boolean;
}

interface Datacenter {
  name: string;
  round_trip_us?: number;
  servers: Server[];
}

interface Answer {
  own: string;
  primary: string;
  replication_error?: string;
  found: Datacenter[];
}

function ServerState({ server }: { server: Server }): JSX.Element {
  if (server.problem) return <>{visible(server.problem)}</>;
  return server.has_leader ? <Badge tone="good">answers</Badge> : <Badge tone="warn">has no leader</Badge>;
}

const Other = ({ datacenter, isPrimary }: { datacenter: Datacenter; isPrimary: boolean }): JSX.Element => (
  <section>
    <h2>
      {datacenter.name} {isPrimary && <Badge tone="plain">primary</Badge>}{" "}
      {datacenter.round_trip_us === undefined ? (
        <Badge tone="bad">unreachable</Badge>
      ) : (
        <Badge tone="good">round trip {duration(datacenter.round_trip_us / 1000)}</Badge>
      )}
    </h2>
    {datacenter.servers.length > 0 && (
      <Table columns={["Server", "Address", "State"]}>
        {datacenter.servers.map((server) => (
          <tr key={server.address}>
            <td>{visible(server.name || "–")}</td>
            <td className="code">{visible(server.address)}</td>
            <td>
              <ServerState server={server} />
            </td>
          </tr>
        ))}
      </Table>
    )}
  </section>
);

export function DatacentersPage(): JSX.Element {
  const live = useLive("datacenters", () => call<Answer>("datacenters"), 1000);
  return (
    <>
      <h1>Datacenters</h1>
      <Loaded live={live}>
        {({ own, primary, replication_error, found }) => (
          <>
            <p>
              This cluster is <strong>{visible(own)}</strong>.{" "}
              {own === primary
                ? "It keeps its own tokens and intentions."
                : `It copies tokens and intentions from ${visible(primary)}.`}
            </p>
            {replication_error && (
              <Notice tone="bad">The copy is not up to date. {sentence(visible(replication_error))}</Notice>
            )}
            {found.length === 0 && (
              <Empty command="witan serve --federate dc2=HOST:2379">No other datacenter is linked.</Empty>
            )}
            {found.map((one) => (
              <Other key={one.name} datacenter={one} isPrimary={one.name === primary} />
            ))}
          </>
        )}
      </Loaded>
    </>
  );
}
