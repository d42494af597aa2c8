// The page Services: all services, or the instances of one with the output of their checks. The worst come first.
import { call } from "../api";
import { decode, utf8, visible } from "../bytes";
import { number } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, Loaded, Notice, Shown, Table, type Tone } from "../parts";
import { go, href, type Query } from "../route";

export type Status = "passing" | "warning" | "critical";
export interface Service extends Record<Status, number> {
  name: string;
  problems?: string[];
  key?: string; // of the record of a service that has lost all instances
}
export interface Check {
  name: string;
  status: Status;
  output: string;
}
interface Instance {
  service: string;
  id: string;
  node: string;
  address: string;
  port: number;
  zone: string;
  tags: string[];
  status: Status;
  checks: Check[];
}
export interface Found<T> {
  found: T[];
  total: number;
}

const TONES: Record<Status, Tone> = { passing: "good", warning: "warn", critical: "bad" };
const STATUSES: Status[] = ["critical", "warning", "passing"];
export const REGISTER = "witan consul services register -name=web -port=8080";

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
                {service.key && <Badge tone="bad">lost</Badge>}
                {service.critical === 0 && service.problems?.join(", ")}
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

export const StatusBadge = ({ status }: { status: Status }): JSX.Element => (
  <Badge tone={TONES[status]}>{status}</Badge>
);

export const Checks = ({ checks }: { checks: Check[] }): JSX.Element => (
  <>
    {checks.length === 0 && <span className="dim">none</span>}
    {[...checks.entries()].map(([place, check]) => (
      <details key={place} open={check.status !== "passing"}>
        <summary>
          {visible(check.name)}: {check.status}
        </summary>
        <pre className="value">{check.output.replace(/[^\n\t]+/g, visible) || "no output"}</pre>
      </details>
    ))}
  </>
);

/** The page of a node links to the service, and the page of a service links to the node. */
const InstanceRow = ({ instance, onNode }: { instance: Instance; onNode: boolean }): JSX.Element => (
  <tr>
    <td>
      <StatusBadge status={instance.status} />
    </td>
    <td>
      {visible(instance.id)}
      <div className="dim">
        {onNode ? (
          <a href={href("services", { name: utf8(instance.service) })}>{visible(instance.service)}</a>
        ) : (
          <a href={href("nodes", { name: utf8(instance.node) })}>{visible(instance.node)}</a>
        )}
        {[instance.zone, ...instance.tags].filter(Boolean).map((text) => ` · ${visible(text)}`)}
      </div>
    </td>
    <td className="code">{visible(`${instance.address}:${instance.port}`)}</td>
    <td>
      <Checks checks={instance.checks} />
    </td>
  </tr>
);

/** The instances of a service, or those on a node. */
export function Instances(request: { service?: string; node?: string; filter: string }): JSX.Element {
  const live = useLive(JSON.stringify(request), () => call<Found<Instance>>("instances", request));
  const table = ({ found, total }: Found<Instance>): JSX.Element =>
    total === 0 ? (
      <Empty command={REGISTER}>No instance that you may read matches.</Empty>
    ) : (
      <>
        <Table columns={["Status", "Instance", "Address", "Checks"]}>
          {found.map((instance) => (
            <InstanceRow
              key={`${instance.node}\n${instance.id}`}
              instance={instance}
              onNode={request.node !== undefined}
            />
          ))}
        </Table>
        <Shown shown={found.length} total={total} />
      </>
    );
  return <Loaded live={live}>{table}</Loaded>;
}

/** Explains why a service has no instance. */
function Loss({ service }: { service: string }): JSX.Element | null {
  const live = useLive(service, () => call<Found<Service>>("services", { filter: service }));
  const lost = live.data?.found.find(({ name, key }) => key && name.toLowerCase() === service.toLowerCase());
  if (!lost) return null;
  return (
    <Notice tone="bad">
      This service has {lost.problems?.join(", ")}. Start an instance, or clear this report with{" "}
      <code>witan del {lost.key}</code>.
    </Notice>
  );
}

export function ServicesPage({ query }: { query: Query }): JSX.Element {
  const service = decode(query.name ?? "") ?? "";
  const filter = decode(query.filter ?? "") ?? "";
  return (
    <>
      <h1>{service ? `Service ${visible(service)}` : "Services"}</h1>
      {service && <Loss service={service} />}
      <Filter
        label={service ? "Id, node or address" : "Name"}
        value={query.filter}
        onChange={(text) => go("services", { name: query.name, filter: text })}
      />
      {service ? <Instances service={service} filter={filter} /> : <Services filter={filter} />}
    </>
  );
}
