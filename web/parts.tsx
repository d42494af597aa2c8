// The parts that several pages use.
import { createContext, type FormEvent, type ReactNode, useContext, useEffect, useRef, useState } from "react";
import { type Bytes, decode, quoted, show, textOf, utf8, visible, wholeCharacters } from "./bytes";
import { number, size } from "./format";
import type { Live } from "./live";
import { href } from "./route";
import { confirmDiscard } from "./unsaved";

export type Tone = "good" | "warn" | "bad" | "plain";
type Children = { children: ReactNode };

export const Badge = ({ tone, children }: Children & { tone: Tone }): JSX.Element => (
  <span className={`badge ${tone}`}>{children}</span>
);

export const Notice = ({ tone, children }: Children & { tone: Tone }): JSX.Element => (
  <div className={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
    {children}
  </div>
);

export const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1).trimEnd() + ".";

/** Shows the data when it has arrived, and the reason if it does not. The frame reports a lost connection. */
export function Loaded<T>({ live, children }: { live: Live<T>; children: (data: T) => ReactNode }): JSX.Element {
  const { data, error } = live;
  return (
    <div aria-busy={data === undefined && error === undefined}>
      {error && error.status !== 0 && <Notice tone="bad">{sentence(error.message)}</Notice>}
      {data === undefined ? !error && <p className="dim">Loading…</p> : children(data)}
    </div>
  );
}

/** A column whose title begins with '#' has numbers. */
export const Table = ({
  columns,
  children,
  className = "",
}: Children & { columns: string[]; className?: string }): JSX.Element => (
  <div className={`scroll ${className}`}>
    <table>
      <thead>
        <tr>
          {columns.map((title) => (
            <th key={title} scope="col" className={title.startsWith("#") ? "n" : undefined}>
              {title.replace(/^#/, "")}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  </div>
);

/** The address of this member's etcd port. */
export const Endpoint = createContext<string | undefined>(undefined);

/** `command` fills the page. A command of witan gets the address of this member. */
export function Empty({ children, command }: Children & { command: string }): JSX.Element {
  const endpoint = useContext(Endpoint) ?? "";
  const needsFlag = /^witan (?!consul|serve)/.test(command) && endpoint !== "" && endpoint !== "127.0.0.1:2379";
  const flag = needsFlag ? ` --endpoints ${quoted(utf8(endpoint))}` : "";
  const end = / -- [^']*$/.exec(command)?.index ?? command.length;
  return (
    <div className="empty">
      <p>{children}</p>
      <pre>{command.slice(0, end) + flag + command.slice(end)}</pre>
    </div>
  );
}

export const Shown = ({ shown, total }: { shown: number; total: number }): JSX.Element | null =>
  shown >= total ? null : (
    <p className="dim">
      {number(shown)} of {number(total)} are shown. The filter finds the others.
    </p>
  );

export const KeyLink = ({ name, children }: { name: Bytes; children?: ReactNode }): JSX.Element => (
  <a className="code" href={href("key", { key: name })}>
    {children ?? show(name)}
  </a>
);

const PREVIEW_BYTES = 120;

/** The beginning of a value, without its line ends. `size` is that of the whole value. */
export function Preview(props: { value: Bytes; size: number }): JSX.Element {
  const value = props.value.slice(0, PREVIEW_BYTES);
  const isCut = value.length < props.size;
  const text = textOf(isCut ? wholeCharacters(value) : value);
  if (props.size === 0) return <span className="dim">empty</span>;
  if (text === undefined) return <Badge tone="plain">binary, {size(props.size)}</Badge>;
  return <span className="code">{visible(text.replace(/[ \t\r\n]+/g, " ")) + (isCut ? "…" : "")}</span>;
}

/** A field whose text is applied by Enter. */
export function Filter(props: {
  label: string;
  value: Bytes | undefined;
  onChange: (value: Bytes | undefined) => void;
  children?: ReactNode;
}): JSX.Element {
  const field = useRef<HTMLInputElement>(null);
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    props.onChange(utf8(field.current?.value ?? "") || undefined);
  };
  useEffect(() => {
    if (field.current) field.current.value = decode(props.value ?? "") ?? "";
  }, [props.value]);
  return (
    <form className="bar" onSubmit={submit}>
      <input ref={field} type="search" aria-label={props.label} placeholder={props.label} />
      <button type="submit">Find</button>
      {props.children}
    </form>
  );
}

/** Closes an editor, and asks first if the editor has unsaved changes. */
export function CancelEdit({ onClose }: { onClose: () => void }): JSX.Element {
  const cancel = (): void => {
    const discards = confirmDiscard();
    if (discards) onClose();
  };
  return (
    <button type="button" onClick={cancel}>
      Cancel
    </button>
  );
}

export interface Action {
  run: (work: () => Promise<void>) => void;
  busy: boolean;
  failure: JSX.Element | null;
}

/** A change that the user has asked for, with the notice of its failure. */
export function useAction(): Action {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  const run = (work: () => Promise<void>): void => {
    setBusy(true);
    setError(undefined);
    work()
      .catch((thrown: Error) => setError(thrown.message))
      .finally(() => setBusy(false));
  };
  return { run, busy, failure: error === undefined ? null : <Notice tone="bad">{sentence(error)}</Notice> };
}

/** Asks before a change. The focus begins at Back, so that Enter changes nothing. */
export function Confirm(
  props: Children & { verb: string; work: () => Promise<void>; onClose: () => void },
): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const back = useRef<HTMLButtonElement>(null);
  const action = useAction();
  useEffect(() => {
    dialog.current?.showModal();
    back.current?.focus();
  }, []);
  const close = (): void => dialog.current?.close();
  return (
    <dialog ref={dialog} aria-label={props.verb} onClose={props.onClose}>
      {props.children}
      {action.failure}
      <div className="bar">
        <button type="button" ref={back} onClick={close}>
          Back
        </button>
        <button
          type="button"
          className="danger"
          disabled={action.busy}
          onClick={() => action.run(() => props.work().then(close))}
        >
          {props.verb}
        </button>
      </div>
    </dialog>
  );
}
