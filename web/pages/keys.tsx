// The page Keys: a folder of the tree, or the results of a search.
import { type FormEvent, useState } from "react";
import { call, keyOf, type RawKey, sendWrite, write } from "../api";
import { type Bytes, decode, quoted, show, utf8 } from "../bytes";
import { counted, size, time } from "../format";
import { useLive } from "../live";
import { Badge, CancelEdit, Confirm, Empty, Filter, KeyLink, Loaded, Preview, Table, useAction } from "../parts";
import { go, href, type Query } from "../route";
import { forgetEdit, useUnsaved } from "../unsaved";
import { DeletedKeys } from "./deleted";

interface Listing {
  keys: RawKey[];
  folders?: { prefix: string; count?: number }[];
  next?: string;
}

/** A link for each folder of `path`. */
export function Path({ path }: { path: Bytes }): JSX.Element {
  const parts = [...path.matchAll(/[^/]*\/|[^/]+/g)].map((part) => ({ text: part[0] ?? "", at: part.index ?? 0 }));
  return (
    <nav className="path code" aria-label="Folders">
      <a href={href("keys")}>all keys</a>
      {parts.map(({ text, at }) =>
        text.endsWith("/") ? (
          <a key={at} href={href("keys", { prefix: path.slice(0, at) + text })}>
            {show(text)}
          </a>
        ) : (
          <strong key={at}>{show(text)}</strong>
        ),
      )}
    </nav>
  );
}

function NewKey({ prefix, onClose }: { prefix: Bytes; onClose: () => void }): JSX.Element {
  const action = useAction();
  const folder = decode(prefix) ?? "";
  const [name, setName] = useState(folder);
  const [text, setText] = useState("");
  useUnsaved(name !== folder || text !== "", onClose);
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    const key = utf8(name);
    const value = utf8(text);
    action.run(async () => {
      if (!(await write([{ key, modified: 0 }], [{ key, value }]))) throw new Error("the key exists already");
      forgetEdit();
      onClose();
      go("key", { key });
    });
  };
  return (
    <form className="card" onSubmit={submit}>
      <label>
        Key{" "}
        <input
          name="key"
          className="code"
          defaultValue={folder}
          onChange={(event) => setName(event.target.value)}
          required
        />
      </label>
      <label>
        Value <textarea name="value" rows={4} spellCheck={false} onChange={(event) => setText(event.target.value)} />
      </label>
      {action.failure}
      <div className="bar">
        <button type="submit" className="primary" disabled={action.busy}>
          Create
        </button>
        <CancelEdit onClose={onClose} />
      </div>
    </form>
  );
}

function DeleteFolder({ prefix, onDone }: { prefix: Bytes; onDone: () => void }): JSX.Element {
  const [counting, setCounting] = useState<{ count: number; counted_at: number }>();
  const action = useAction();
  const count = async (): Promise<void> => setCounting(await call("count", { prefix: btoa(prefix) }));
  const erase = async (): Promise<void> => {
    const changes = [{ prefix: btoa(prefix), counted_at: counting?.counted_at }];
    if ((await sendWrite({ changes })).succeeded) return onDone();
    await count();
    throw new Error(
      `nothing was deleted, because the folder has new keys since the count${"/witan/".startsWith(prefix) ? ", or Consul's sessions or locks, which only its API deletes" : ""}`,
    );
  };
  return (
    <>
      <button type="button" disabled={action.busy} onClick={() => action.run(count)}>
        Delete folder…
      </button>
      {action.failure}
      {counting && (
        <Confirm verb={`Delete ${counted(counting.count, "key")}`} work={erase} onClose={() => setCounting(undefined)}>
          <p>
            This deletes {counted(counting.count, "key")} below <code>{show(prefix)}</code>. They can be restored until
            the history is compacted, except for keys with a lease.
          </p>
        </Confirm>
      )}
    </>
  );
}

const Rows = ({ listing, depth }: { listing: Listing; depth: number }): JSX.Element => (
  <Table columns={["Name", "Value", "#Size", "Changed"]}>
    {listing.folders?.map(({ prefix, count }) => (
      <tr key={`folder ${prefix}`}>
        <td>
          <a className="code folder" href={href("keys", { prefix: atob(prefix) })}>
            {show(atob(prefix).slice(depth))}
          </a>
        </td>
        <td className="dim" colSpan={3}>
          {count === undefined ? "folder" : counted(count, "key")}
        </td>
      </tr>
    ))}
    {listing.keys.map(keyOf).map((key) => (
      <tr key={key.key}>
        <td>
          <KeyLink name={key.key}>{show(key.key.slice(depth) || key.key)}</KeyLink>{" "}
          {key.lease && <Badge tone="plain">lease</Badge>}
        </td>
        <td>
          <Preview value={key.value} size={key.size} />
        </td>
        <td className="n">{size(key.size)}</td>
        <td className="whole">{time(key.modified_ms)}</td>
      </tr>
    ))}
  </Table>
);

function PresentKeys({ query }: { query: Query }): JSX.Element {
  const { prefix = "", from = "", search, values } = query;
  const [creates, setCreates] = useState(false);
  const body = { prefix: btoa(prefix), from: btoa(from), text: btoa(search ?? ""), values: values !== undefined };
  const live = useLive(JSON.stringify(body), () => call<Listing>(search ? "search" : "folder", body));
  const results = (listing: Listing): JSX.Element => {
    const isEmpty = listing.keys.length + (listing.folders?.length ?? 0) === 0;
    const example = quoted(`${prefix || "/app/"}greeting`);
    return (
      <>
        {!isEmpty && <Rows listing={listing} depth={search ? 0 : prefix.length} />}
        {isEmpty && search && <p>No key matches{listing.next ? " so far" : ""}.</p>}
        {isEmpty && !search && <Empty command={`witan put ${example} hello`}>Here is no key that you may read.</Empty>}
        {listing.next && <a href={href("keys", { ...query, from: atob(listing.next) })}>Next keys</a>}
      </>
    );
  };
  return (
    <>
      <h1>Keys</h1>
      <Path path={prefix} />
      <div className="bar spread">
        <Filter
          label="Search in this folder"
          value={search}
          onChange={(text) => go("keys", { prefix, search: text, values })}
        >
          <label>
            <input
              type="checkbox"
              checked={values !== undefined}
              onChange={(event) => go("keys", { prefix, search, values: event.target.checked ? "1" : undefined })}
            />{" "}
            also in values
          </label>
        </Filter>
        <div className="bar">
          <a href={href("keys", { prefix, deleted: "1" })}>Deleted keys</a>
          <button type="button" onClick={() => setCreates(true)}>
            New key…
          </button>
          {prefix !== "" && !search && <DeleteFolder key={prefix} prefix={prefix} onDone={live.refresh} />}
        </div>
      </div>
      {creates && <NewKey key={prefix} prefix={prefix} onClose={() => setCreates(false)} />}
      <Loaded live={live}>{results}</Loaded>
    </>
  );
}

export function KeysPage({ query }: { query: Query }): JSX.Element {
  const { prefix = "", from = "", deleted } = query;
  if (!deleted) return <PresentKeys query={query} />;
  return (
    <>
      <h1>Deleted keys</h1>
      <Path path={prefix} />
      <DeletedKeys key={prefix} prefix={prefix} from={from} />
    </>
  );
}
