// The page Cluster: the verdict of `witan status`, the failing applications, the members, and charts.
import { call } from "../api";
import { visible } from "../bytes";
import { counted, duration, number, size } from "../format";
import { useLive } from "../live";
import { Badge, Loaded, Table, type Tone } from "../parts";
import { Attention } from "./attention";
import { Charts, type Histograms, type Sample } from "./charts";

interface Member {
  id: string;
  name: string;
  address: string;
  role: string;
  zone?: string;
  error?: string;
  // The other fields are valid if the member has reported its version.
  witan_version?: string;
  commit: string;
  feature_level: number;
  max_feature_level: number;
  term: number;
  lag: number;
  in_use_bytes: number;
  quota_bytes: number;
  clock_difference_ms: number | null;
}

const VERDICTS = {
  healthy: ["good", "Healthy"],
  degraded: ["warn", "Degraded"],
  "not serving": ["bad", "Not serving"],
  unknown: ["warn", "Unknown"],
} as const;

interface Status {
  verdict: keyof typeof VERDICTS;
  cluster_id: string;
  leader: string | null;
  members: Member[];
  warnings?: string[];
  backup_known?: boolean;
  backup_age_s?: number;
  links_unreported?: string[];
  voters?: number;
  failures_survived?: number;
}

interface Cluster {
  revision: number;
  self: string;
  status: Status;
  problems: string[];
  advice: string[];
  samples: Sample[];
}

const INTERVAL_MS = 2000;
const CHART_SPAN_MS = 10 * 60_000;
let samples: Sample[] = []; // kept while other pages are open

async function readCluster(): Promise<Cluster> {
  const answer = await call<Omit<Cluster, "samples"> & { charts: Histograms }>("cluster");
  const at = Date.now();
  samples = [...samples.filter((sample) => sample.at > at - CHART_SPAN_MS), { at, members: answer.charts }];
  return { ...answer, samples };
}

function quorumText({ voters, failures_survived: spare = 0 }: Status): string {
  if (voters === undefined) return "This member does not know the other members yet.";
  if (spare < 0) return `The quorum is lost: it needs ${counted(-spare, "more voter")} of ${voters}.`;
  if (voters === 1) return "One voter: no fault tolerance.";
  if (spare === 0) return `The quorum of ${counted(voters, "voter")} survives no further failure.`;
  return `The quorum of ${counted(voters, "voter")} survives ${counted(spare, "failure")}.`;
}

const Lines = ({ label, lines = [] }: { label: string; lines?: string[] }): JSX.Element | null =>
  lines.length === 0 ? null : (
    <>
      <h3>{label}</h3>
      <ul>
        {lines.map((line) => (
          <li key={line}>{visible(line)}</li>
        ))}
      </ul>
    </>
  );

function Verdict({ status, problems, advice, revision }: Cluster): JSX.Element {
  const [tone, word] = VERDICTS[status.verdict];
  return (
    <section className={`notice verdict ${tone}`}>
      <h2 aria-live="polite">{word}</h2>
      <p>
        {quorumText(status)}{" "}
        {status.leader === null ? "There is no leader." : `${visible(status.leader)} is the leader.`}{" "}
        <span className="dim">
          Cluster {status.cluster_id}, revision {number(revision)}
        </span>
      </p>
      {status.backup_known === false && (
        <p>
          <Badge tone="warn">There is no backup yet</Badge>
        </p>
      )}
      {status.backup_age_s !== undefined && <p>The newest backup is {duration(1000 * status.backup_age_s)} old.</p>}
      <Lines label="Problems" lines={problems} />
      <Lines label="What to do" lines={advice} />
      <Lines label="Warnings" lines={status.warnings} />
      <Lines label="Members that do not report their links" lines={status.links_unreported} />
    </section>
  );
}

const ROLE_TONES: Record<string, Tone> = { leader: "good", unreachable: "bad", "no leader": "warn" };

const MemberRow = ({ member, isSelf }: { member: Member; isSelf: boolean }): JSX.Element => (
  <tr>
    <th scope="row">
      {visible(member.name) || member.id} {isSelf && <span className="dim">(this one)</span>}
      {member.zone !== undefined && <span className="dim"> in zone {visible(member.zone)}</span>}
    </th>
    <td>
      <Badge tone={ROLE_TONES[member.role] ?? "plain"}>{member.role}</Badge>
    </td>
    <td className="code">{visible(member.address)}</td>
    {member.witan_version === undefined ? (
      <td colSpan={5} className="dim">
        {member.error}
      </td>
    ) : (
      <>
        <td className="n">{number(member.lag)}</td>
        <td className="n">
          {size(member.in_use_bytes)}{" "}
          {member.quota_bytes > 0 && <span className="dim">of {size(member.quota_bytes)}</span>}
        </td>
        <td className="n">{member.clock_difference_ms === null ? "?" : duration(member.clock_difference_ms)}</td>
        <td>
          {member.witan_version} <span className="dim">{member.commit}</span>
        </td>
        <td className="n">
          {member.feature_level} of {member.max_feature_level}
        </td>
      </>
    )}
  </tr>
);

export function ClusterPage(): JSX.Element {
  const live = useLive("cluster", readCluster, INTERVAL_MS);
  return (
    <>
      <h1>Cluster</h1>
      <Loaded live={live}>
        {(cluster) => (
          <>
            <Verdict {...cluster} />
            <Attention />
            <Table columns={["Member", "Role", "Address", "#Entries behind", "#Data", "#Clock", "Version", "#Level"]}>
              {cluster.status.members.map((member) => (
                <MemberRow key={member.id} member={member} isSelf={member.id === cluster.self} />
              ))}
            </Table>
            <Charts samples={cluster.samples} />
          </>
        )}
      </Loaded>
    </>
  );
}
