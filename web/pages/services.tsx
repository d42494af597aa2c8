// The page Services: all services, or the instances of one with the output of their checks. The worst come first.
import { call } from "../api";
import { decode, utf8, visible } from "../bytes";
import { number } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, Loaded, Shown, Table, type Tone } from "../parts";
import { go, href, type Query } from "../route";

type Status = "passing" | "warning" | "critical";
type Service = Record<Status, number> & { name: string };
interface Instance {
  id: string;
  node: string;
  address: string;
  port: number;
  zone: string;
  tags: string[];
  status: Status;
  checks: { name: string; status: Status; output: string }[];
}
interface Found<T> {
  found: T[];
  total: number;
}

const TONES: Record<Status, Tone> = { passing: "good", warning: "warn", critical: "bad" };
const STATUSES: Status[] = ["critical", "warning", "passing"];
const REGISTER = "witan consul services register -name=web -port=8080";

function Services({ filter }: { filter: string }): JSX.Element {
  const live = useLive(filter, () => call<Found<Service>>("services", { filter }));
  const table = ({ found, total }: Found<Service>): JSX.Element => (
    <>
      {total > 0 && (
        <Table columns={["Service", "#Instances", "Health"]}>
          {found.map((service) => (
            <tr key={service.name}>
              <td>
                <a href={href("services", { name: utf8(service.name) })}>{visible(service.name)}</a>
              </td>
              <td className="n">{number(service.passing + service.warning + service.critical)}</td>
              <td>
                {STATUSES.filter((status) => service[status] > 0).map((status) => (
                  <Badge key={status} tone={TONES[status]}>
                    {number(service[status])} {status}
                  </Badge>
                ))}
              </td>
            </tr>
          ))}
        </Table>
      )}
      <Shown shown={found.length} total={total} />
      {found.every(({ name }) => name === "consul") && (
        <Empty command={REGISTER}>
          {filter ? "No other service matches." : "There is no other service that you may read."}
        </Empty>
      )}
    </>
  );
  return <Loaded live={live}>{table}</Loaded>;
}

const InstanceRow = ({ instance }: { instance: Instance }): JSX.Element => (
  <tr>
    <td>
      <Badge tone={TONES[instance.status]}>{instance.status}</Badge>
    </td>
    <td>
      {visible(instance.id)}
      <div className="dim">{visible([instance.node, instance.zone, ...instance.tags].filter(Boolean).join(" · "))}</div>
    </td>
    <td className="code">{visible(`${instance.address}:${instance.port}`)}</td>
    <td>
      {instance.checks.length === 0 && <span className="dim">none</span>}
      {[...instance.checks.entries()].map(([place, check]) => (
        <details key={place} open={check.status !== "passing"}>
          <summary>
            {visible(check.name)}: {check.status}
          </summary>
          <pre className="value">{check.output.replace(/[^\n\t]+/g, visible) || "no output"}</pre>
        </details>
      ))}
    </td>
  </tr>
);

function Instances({ service, filter }: { service: string; filter: string }): JSX.Element {
  const live = useLive(`${service}\n${filter}`, () => call<Found<Instance>>("instances", { service, filter }));
  const table = ({ found, total }: Found<Instance>): JSX.Element =>
    total === 0 ? (
      <Empty command={REGISTER}>No instance that you may read matches.</Empty>
    ) : (
      <>
        <Table columns={["Status", "Instance", "Address", "Checks"]}>
          {found.map((instance) => (
            <InstanceRow key={`${instance.node}\n${instance.id}`} instance={instance} />
          ))}
        </Table>
        <Shown shown={found.length} total={total} />
      </>
    );
  return <Loaded live={live}>{table}</Loaded>;
}

export function ServicesPage({ query }: { query: Query }): JSX.Element {
  const service = decode(query.name ?? "") ?? "";
  const filter = decode(query.filter ?? "") ?? "";
  return (
    <>
      <h1>{service ? `Service ${visible(service)}` : "Services"}</h1>
      <Filter
        label={service ? "Id, node or address" : "Name"}
        value={query.filter}
        onChange={(text) => go("services", { name: query.name, filter: text })}
      />
      {service ? <Instances service={service} filter={filter} /> : <Services filter={filter} />}
    </>
  );
}
