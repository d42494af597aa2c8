// The deleted keys of a folder, as far as the history has them.
import { useState } from "react";
import { type Answer, call, sendChange } from "../api";
import { type Bytes, show } from "../bytes";
import { counted, size, time } from "../format";
import { useLive } from "../live";
import { Confirm, Loaded, Notice, Preview, Table } from "../parts";
import { href } from "../route";

interface DeletedKey {
  key: string;
  value: string;
  size: number;
  deleted: number;
  deleted_ms: number;
}
interface Page {
  keys: DeletedKey[];
  next?: string;
}
interface Restored {
  restored: number;
  left_out: { key: string; reason: string }[];
  next?: string;
}

/** The server examines a few thousand keys in a call, and most keys are not deleted. */
const MOST_CALLS = 50;

async function firstDeleted(prefix: Bytes, from: Bytes): Promise<Page & Answer> {
  let page = await call<Page>("deleted", { prefix: btoa(prefix), from: btoa(from) });
  for (let calls = 1; calls < MOST_CALLS && page.next && page.keys.length === 0; calls++) {
    page = await call<Page>("deleted", { prefix: btoa(prefix), from: page.next });
  }
  return page;
}

interface Judged {
  next?: string;
  forecast?: string;
}

/** Passes over all pages without a write. The last call fails if the result would not fit. */
async function judge(scope: object): Promise<void> {
  let page: Judged = { next: "", forecast: "" };
  while (page.next !== undefined) {
    page = await call<Judged>("restore", { ...scope, from: page.next, forecast: page.forecast ?? "" });
  }
}

/** Restores page by page, and reports the totals after each page. */
async function restore(scope: object, report: (text: string) => void): Promise<void> {
  await judge(scope);
  const reasons = new Map<string, number>();
  let restored = 0;
  for (let from: string | undefined = ""; from !== undefined; ) {
    const page: Restored = await sendChange<Restored>("restore", { ...scope, from });
    restored += page.restored;
    for (const { reason } of page.left_out) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
    const leftOut = [...reasons].map(([reason, count]) => ` Left out ${counted(count, "key")}: ${reason}.`);
    report(`Restored ${counted(restored, "key")}.${leftOut.join("")}`);
    from = page.next;
  }
}

export function DeletedKeys({ prefix, from }: { prefix: Bytes; from: Bytes }): JSX.Element {
  const live = useLive(JSON.stringify([prefix, from]), () => firstDeleted(prefix, from), 5000);
  const [chosen, choose] = useState<DeletedKey & { all: boolean }>();
  const [report, setReport] = useState("");
  const work = async (): Promise<void> => {
    const scope = chosen?.all ? { prefix: btoa(prefix) } : { key: chosen?.key };
    await restore({ ...scope, deleted: chosen?.deleted }, setReport);
    live.refresh();
  };
  const row = (key: DeletedKey): JSX.Element => (
    <tr key={key.key}>
      <td className="code">{show(atob(key.key))}</td>
      <td>
        <Preview value={atob(key.value)} size={key.size} />
      </td>
      <td className="n">{size(key.size)}</td>
      <td className="whole">{time(key.deleted_ms)}</td>
      <td className="n">{key.deleted}</td>
      <td className="whole">
        <button type="button" onClick={() => choose({ ...key, all: false })}>
          Restore key…
        </button>{" "}
        <button type="button" onClick={() => choose({ ...key, all: true })}>
          Undo deletion…
        </button>
      </td>
    </tr>
  );
  const results = ({ keys, next }: Page): JSX.Element => (
    <>
      {keys.length === 0 && <p>The history has no deleted key of this folder{next ? " so far" : ""}.</p>}
      {keys.length > 0 && (
        <Table columns={["Key", "Value", "#Size", "Deleted", "#Revision", ""]}>{keys.map(row)}</Table>
      )}
      {next && <a href={href("keys", { prefix, deleted: "1", from: atob(next) })}>Next keys</a>}
    </>
  );
  return (
    <>
      {report && <Notice tone="plain">{report}</Notice>}
      <Loaded live={live}>{results}</Loaded>
      {chosen && (
        <Confirm verb="Restore" work={work} onClose={() => choose(undefined)}>
          <p>
            This restores {chosen.all && `all keys that revision ${chosen.deleted} deleted below `}
            <code>{show(chosen.all ? prefix : atob(chosen.key)) || "the root"}</code>, with ACLs and flags.
          </p>
        </Confirm>
      )}
    </>
  );
}
