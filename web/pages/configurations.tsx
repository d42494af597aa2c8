// The page Configurations: the versions, a running push, and the followers. docs/internals/formats/configuration.md has the keys.
import { type Key, listKeys } from "../api";
import { asFields, asList, asNumber, asText, type Bytes, type Fields, quoted, recordOf, visible } from "../bytes";
import { counted, number, size, time } from "../format";
import { useLive } from "../live";
import { Badge, Empty, KeyLink, Loaded, Notice, Table, type Tone } from "../parts";
import { CONFIGURATION } from "../recipe_keys";
import type { Query } from "../route";
import { readKey } from "./key_history";
import { Heading, Names } from "./recipes";
import { TitledValue } from "./values";

const ROWS = 200;
const push = (name: Bytes): string => `witan config push ${quoted(name)} FILE --create`;

/** Numbers repeat after a restore, so the checksum is a part of a version's name. */
const isSame = (one: unknown, other?: Fields): boolean =>
  other !== undefined && asFields(one).version === other.version && (asFields(one).crc32c ?? 0) === (other.crc32c ?? 0);

function stateOf(report: Fields, active?: Fields, offer?: Fields): [Tone, string] {
  const problem = asFields(report.problem);
  if (report.problem) return ["bad", `rejects version ${asNumber(problem.version)}`];
  if (report.busy === true) return ["warn", "applies it"];
  if (isSame(report.uses, offer)) return ["warn", "canary"];
  if (offer) return ["warn", isSame(report.accepts, offer) ? "accepts the offer" : "has not answered the offer"];
  return isSame(report.uses, active) ? ["good", "current"] : ["warn", "behind"];
}

function Followers(props: { name: Bytes; reports: Key[]; active?: Fields; offer?: Fields }): JSX.Element {
  const followers = props.reports.flatMap((key) => {
    const report = recordOf(key.value);
    return report && key.lease && !report.left
      ? [{ key, report, state: stateOf(report, props.active, props.offer) }]
      : [];
  });
  if (followers.length === 0) {
    return <Empty command={`witan config follow ${quoted(props.name)} FILE`}>No program follows it.</Empty>;
  }
  const rank = (tone: Tone): number => ["bad", "warn", "good"].indexOf(tone);
  followers.sort((a, b) => rank(a.state[0]) - rank(b.state[0]));
  return (
    <>
      <Table columns={["Follower", "#Uses", "State", "Reason"]}>
        {followers.slice(0, ROWS).map(({ key, report, state }) => (
          <tr key={key.key}>
            <td>{visible(asText(report.name))}</td>
            <td className="n">{asNumber(asFields(report.uses).version)}</td>
            <td>
              <Badge tone={state[0]}>{state[1]}</Badge>
            </td>
            <td className="code">{visible(asText(asFields(report.problem).reason) || asText(report.warning))}</td>
          </tr>
        ))}
      </Table>
      {followers.length > ROWS && (
        <p className="dim">{counted(followers.length - ROWS, "further follower")} are not shown.</p>
      )}
    </>
  );
}

const versionKey = (name: Bytes, { version }: Fields): Bytes =>
  name + CONFIGURATION.versions + String(asNumber(version)).padStart(10, "0");

function ActiveVersion({ name, of }: { name: Bytes; of: Fields }): JSX.Element {
  const key = versionKey(name, of);
  const live = useLive(key, async () => ({ stored: await readKey(key) }));
  return <Loaded live={live}>{({ stored }) => stored && <TitledValue title="Active version" of={stored} />}</Loaded>;
}

const VersionLink = ({ name, of }: { name: Bytes; of: Fields }): JSX.Element => (
  <KeyLink name={versionKey(name, of)}>{number(asNumber(of.version))}</KeyLink>
);

function Configuration({ name, keys }: { name: Bytes; keys: Key[] }): JSX.Element {
  const find = (part: string): Key | undefined => keys.find(({ key }) => key === name + part);
  const versions = asList(recordOf(find(CONFIGURATION.history)?.value ?? "")?.versions).map(asFields);
  const offer = find(CONFIGURATION.offer)?.lease ? recordOf(find(CONFIGURATION.offer)?.value ?? "") : undefined;
  const step = offer?.confirm
    ? "the canaries confirm it"
    : offer?.last_canary
      ? "the canaries try it"
      : "the followers check it";
  const reports = keys.filter(({ key }) => key.startsWith(name + CONFIGURATION.reports));
  return (
    <>
      {offer && (
        <Notice tone="warn">
          Version <VersionLink name={name} of={offer} /> is being pushed: {step}.
        </Notice>
      )}
      <h2>Pushes</h2>
      {versions.length === 0 ? (
        <Empty command={push(name)}>No version is active.</Empty>
      ) : (
        <Table columns={["Version", "Time", "Author", "#Size", "Note"]}>
          {[...versions.entries()].map(([place, version]) => (
            <tr key={place}>
              <td>
                <VersionLink name={name} of={version} /> {place === 0 && <Badge tone="good">active</Badge>}
              </td>
              <td className="whole">{time(asNumber(version.time_ms))}</td>
              <td>{visible(asText(version.author))}</td>
              <td className="n">{size(asNumber(version.size))}</td>
              <td>
                {asNumber(version.restores) > 0 && `Restores version ${asNumber(version.restores)}. `}
                {visible(asText(version.note))}
              </td>
            </tr>
          ))}
        </Table>
      )}
      <h2>Followers</h2>
      <Followers name={name} reports={reports} active={versions[0]} offer={offer} />
      {versions[0] && <ActiveVersion name={name} of={versions[0]} />}
    </>
  );
}

function ConfigurationPage({ name }: { name: Bytes }): JSX.Element {
  const live = useLive(name, () => listKeys(name + CONFIGURATION.state));
  return (
    <>
      <Heading noun="Configuration" name={name} />
      <Loaded live={live}>{({ keys }) => <Configuration name={name} keys={keys} />}</Loaded>
    </>
  );
}

export const ConfigurationsPage = ({ query }: { query: Query }): JSX.Element =>
  query.name === undefined ? (
    <Names
      page="configurations"
      title="Configurations"
      kind="configurations"
      query={query}
      command={push("/config/example")}
    />
  ) : (
    <ConfigurationPage name={query.name} />
  );
