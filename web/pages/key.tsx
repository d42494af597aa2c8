// The page of one key: its value and history, with edit and delete by compare-and-swap.
import { useState } from "react";
import { type Key, write } from "../api";
import { bytesOf, quoted, show, textOf, utf8 } from "../bytes";
import { number, size, time } from "../format";
import { useLive } from "../live";
import { CancelEdit, Confirm, Empty, Loaded, Notice, useAction } from "../parts";
import { go, href, type Query } from "../route";
import { useUnsaved } from "../unsaved";
import { download, type History, readHistory, SHOWN_BYTES } from "./key_history";
import { Path } from "./keys";
import { Difference, isCut, Value } from "./values";

const VERSIONS = 10;
const LARGEST_FILE = 2 * 1024 * 1024; // the ports accept no larger request by default

/** A text area turns each line end into \n. Returns the line end of a value that survives that, or undefined. */
function lineEndOf(key: Key): string | undefined {
  if (isCut(key) || textOf(key.value) === undefined) return undefined;
  if (!key.value.includes("\r")) return "\n";
  return /\r(?!\n)|(?<!\r)\n/.test(key.value) ? undefined : "\r\n";
}

/** `base` is the version that the user has seen, and `current` the newest one, which is undefined after a deletion. */
function Editor(props: { base: Key; current?: Key; refresh: () => void; onClose: () => void }): JSX.Element {
  const { base, current } = props;
  const lineEnd = lineEndOf(base);
  // The editor begins with the stored bytes and never with formatted JSON, so that saving changes only what was typed.
  // The value is undefined until a file is chosen.
  const [value, setValue] = useState(lineEnd === undefined ? undefined : base.value);
  const action = useAction();
  useUnsaved(value !== undefined && value !== base.value, props.onClose);
  const conflicts = current?.modified !== base.modified;
  // The write succeeds only if `over` is still the newest version, so that no unseen change is overwritten. Without
  // `over`, the key must be absent, and has no lease to keep.
  const save = (over: Key | undefined): void =>
    action.run(async () => {
      const change = { key: base.key, value: value ?? "", keep_lease: over !== undefined };
      const saved = await write([{ key: base.key, modified: over?.modified ?? 0 }], [change]);
      props.refresh();
      if (!saved) throw new Error("nothing was saved, because the key has changed meanwhile");
      props.onClose();
    });
  const choose = (file?: File): void =>
    action.run(async () => {
      setValue(undefined);
      if (file && file.size > LARGEST_FILE) throw new Error(`the file has more than ${size(LARGEST_FILE)}`);
      if (file) setValue(bytesOf(new Uint8Array(await file.arrayBuffer())));
    });
  return (
    <section className="card">
      {lineEnd === undefined ? (
        <label>
          This value cannot be edited as text. Replace it by a file:
          <input type="file" onChange={(event) => choose(event.target.files?.[0])} />
        </label>
      ) : (
        <textarea
          aria-label="Value"
          rows={12}
          spellCheck={false}
          defaultValue={textOf(base.value)}
          onChange={(event) => setValue(utf8(event.target.value.replaceAll("\n", lineEnd)))}
        />
      )}
      {action.failure}
      {conflicts && (
        <Notice tone="warn">
          Somebody has {current ? "changed" : "deleted"} this key since you began.
          {current && !isCut(current) && !isCut(base) && <Difference before={base.value} after={current.value} />}
        </Notice>
      )}
      <div className="bar">
        <button
          type="button"
          className="primary"
          disabled={action.busy || value === undefined}
          onClick={() => save(base)}
        >
          Save
        </button>
        {conflicts && (
          <button
            type="button"
            className="danger"
            disabled={action.busy || value === undefined}
            onClick={() => save(current)}
          >
            {current ? `Overwrite version ${current.version}` : "Create it again"}
          </button>
        )}
        <CancelEdit onClose={props.onClose} />
      </div>
    </section>
  );
}

function Versions({ history }: { history: History }): JSX.Element {
  const { versions } = history;
  const oldest = versions[versions.length - 1];
  // Each row is compared with the version before. On a full page, the oldest version serves only for that comparison,
  // and is the first row of the next page.
  const rows = versions.length < VERSIONS ? versions : versions.slice(0, -1);
  return (
    <>
      {rows.map((version, place) => {
        const before = versions[place + 1];
        return (
          <details key={version.modified} open={place === 0 && before !== undefined}>
            <summary>
              Version {number(version.version)}{" "}
              <span className="dim">
                {time(version.modified_ms)}, revision {number(version.modified)}, {size(version.size)}
              </span>
            </summary>
            {before && !isCut(before) && !isCut(version) ? (
              <Difference before={before.value} after={version.value} />
            ) : (
              <Value of={version} />
            )}
          </details>
        );
      })}
      {history.compacted && <p className="dim">Earlier versions were compacted.</p>}
      {oldest && versions.length >= VERSIONS && (
        <a href={href("key", { key: oldest.key, revision: String(oldest.modified) })}>Earlier versions</a>
      )}
    </>
  );
}

const Facts = ({ of }: { of: Key }): JSX.Element => (
  <p className="dim">
    {size(of.size)}, version {number(of.version)} at revision {number(of.modified)}. Created {time(of.created_ms)}.{" "}
    {of.lease && (
      <>
        Ends with the lease or session <code>{of.lease}</code>.
      </>
    )}
  </p>
);

export function KeyPage({ query }: { query: Query }): JSX.Element {
  const { key = "" } = query;
  const revision = Math.max(Number.parseInt(query.revision ?? "", 10) || 0, 0);
  const live = useLive(`${revision} ${key}`, () =>
    readHistory(key, { revision, versions: VERSIONS, max_value: SHOWN_BYTES }),
  );
  // Both hold the version at the time of the click, so that polling cannot change what the user edits or deletes.
  const [edited, setEdited] = useState<Key>();
  const [doomed, setDoomed] = useState<Key>();
  const action = useAction();
  const current = live.data?.versions[0];
  const erase = async (): Promise<void> => {
    if (!(await write([{ key, modified: doomed?.modified ?? 0 }], [{ key, delete: true }]))) {
      throw new Error("nothing was deleted, because the key has changed meanwhile");
    }
    go("keys", { prefix: key.slice(0, key.lastIndexOf("/") + 1) });
  };
  const body = (history: History): JSX.Element | false =>
    current === undefined ? (
      !edited && (
        <Empty command={`witan put ${quoted(key)} VALUE`}>
          {history.compacted ? "This revision was compacted." : "The key does not exist."}
        </Empty>
      )
    ) : (
      <>
        <Facts of={current} />
        <div className="bar">
          {history.writable && revision === 0 && !edited && (
            <>
              <button type="button" onClick={() => setEdited(current)}>
                Edit
              </button>
              <button type="button" onClick={() => setDoomed(current)}>
                Delete…
              </button>
            </>
          )}
          <button type="button" onClick={() => action.run(() => download(current))}>
            Download
          </button>
        </div>
        {action.failure}
        {!edited && <Value of={current} />}
        <h2>History</h2>
        <Versions history={history} />
      </>
    );
  // The editor is outside of Loaded, so that no error of a read drops the user's text.
  return (
    <>
      <h1>Key</h1>
      <Path path={key} />
      {revision > 0 && (
        <Notice tone="plain">
          This is the key at revision {number(revision)}. <a href={href("key", { key })}>Show the newest version</a>
        </Notice>
      )}
      {edited && (
        <Editor
          base={edited}
          current={live.data ? current : edited}
          refresh={live.refresh}
          onClose={() => setEdited(undefined)}
        />
      )}
      <Loaded live={live}>{body}</Loaded>
      {doomed && (
        <Confirm verb="Delete 1 key" work={erase} onClose={() => setDoomed(undefined)}>
          <p>
            This deletes the key <code>{show(key)}</code>, and no other.
          </p>
        </Confirm>
      )}
    </>
  );
}
