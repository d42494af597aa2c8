// Values, and the differences between two versions.
import { diffLines } from "diff";
import { useMemo, useState } from "react";
import type { Key } from "../api";
import { type Bytes, hexOf, textOf, visible, wholeCharacters } from "../bytes";
import { size } from "../format";
import { formatJson } from "../json";
import { Notice, useAction } from "../parts";
import { download } from "./key_history";

const DUMPED_BYTES = 1024;
const COMPARED_LINES = 2000; // the time of a comparison grows with the square
const CONTEXT_LINES = 3;

export const isCut = (key: Key): boolean => key.value.length < key.size;
/** Like visible(), but keeps line feeds and tabs. */
export const lineText = (text: string): string => text.replace(/[^\n\t]+/g, visible);

function dump(bytes: Bytes): string {
  const rows = bytes.slice(0, DUMPED_BYTES).match(/.{1,16}/gs) ?? [];
  const line = (row: string, index: number): string =>
    [
      (16 * index).toString(16).padStart(4, "0"),
      [...row].map(hexOf).join(" ").padEnd(47),
      row.replace(/[^ -~]/g, "."),
    ].join("  ");
  return rows.map(line).join("\n");
}

const JsonChoice = ({ isRaw, onChange }: { isRaw: boolean; onChange: (isRaw: boolean) => void }): JSX.Element => (
  <div className="bar choice">
    <button type="button" aria-pressed={!isRaw} onClick={() => onChange(false)}>
      Formatted
    </button>
    <button type="button" aria-pressed={isRaw} onClick={() => onChange(true)}>
      Raw
    </button>
  </div>
);

function TextValue({ text }: { text: string }): JSX.Element {
  const [isRaw, setRaw] = useState(false);
  const formatted = useMemo(() => formatJson(text), [text]);
  return (
    <>
      {formatted !== text && <JsonChoice isRaw={isRaw} onChange={setRaw} />}
      <pre className="value">{lineText((isRaw ? text : formatted).replaceAll("\r\n", "\n"))}</pre>
    </>
  );
}

export function Value({ of }: { of: Key }): JSX.Element {
  const text = useMemo(() => textOf(isCut(of) ? wholeCharacters(of.value) : of.value), [of]);
  const shown = text === undefined ? Math.min(DUMPED_BYTES, of.size) : of.value.length;
  if (of.size === 0) return <p className="dim">The value is empty.</p>;
  return (
    <>
      {(text === undefined || shown < of.size) && (
        <Notice tone="plain">
          This is a {text === undefined ? "binary" : "large"} value of {size(of.size)}.{" "}
          {shown < of.size && `Only its first ${size(shown)} are shown.`}
        </Notice>
      )}
      {text === undefined ? <pre className="value dump">{dump(of.value)}</pre> : <TextValue text={text} />}
    </>
  );
}

/** A section with a value of a recipe and a button that downloads all bytes. */
export function TitledValue({ title, of }: { title: string; of: Key }): JSX.Element {
  const action = useAction();
  return (
    <section aria-label={title}>
      <div className="bar spread">
        <h2>{title}</h2>
        <button type="button" aria-label={`Download ${title}`} onClick={() => action.run(() => download(of))}>
          Download
        </button>
      </div>
      {action.failure}
      <Value of={of} />
    </section>
  );
}

function markedLines(before: string, after: string): { mark: string; text: string }[] {
  return diffLines(before, after).flatMap((change) => {
    const mark = change.added ? "+" : change.removed ? "-" : " ";
    const lines = change.value.replace(/\n$/, "").split("\n");
    const hidden = lines.length - 2 * CONTEXT_LINES;
    if (mark === " " && hidden > 1) lines.splice(CONTEXT_LINES, hidden, `⋯ ${hidden} equal lines`);
    return lines.map((text) => ({ mark, text }));
  });
}

const isComparable = (old: string, now: string): boolean => `${old}\n${now}`.split("\n").length <= COMPARED_LINES;

/** Returns undefined if formatting changes nothing, hides the whole difference, or makes too many lines. */
function formattedPair(before: Bytes, after: Bytes): [string, string] | undefined {
  const [rawOld, rawNow] = [textOf(before), textOf(after)];
  if (rawOld === undefined || rawNow === undefined) return undefined;
  const [old, now] = [formatJson(rawOld), formatJson(rawNow)];
  const helps = (old !== rawOld || now !== rawNow) && old !== now && isComparable(old, now);
  return helps ? [old, now] : undefined;
}

export function Difference({ before, after }: { before: Bytes; after: Bytes }): JSX.Element {
  const [isRaw, setRaw] = useState(false);
  const formatted = useMemo(() => formattedPair(before, after), [before, after]);
  const lines = useMemo(() => {
    const [old, now] = formatted && !isRaw ? formatted : [textOf(before), textOf(after)];
    if (old === undefined || now === undefined || !isComparable(old, now)) return undefined;
    return markedLines(old, now).map((line, place) => ({ ...line, place }));
  }, [before, after, formatted, isRaw]);
  if (before === after) return <p className="dim">The values are equal.</p>;
  if (lines === undefined)
    return <p className="dim">The values differ, and are binary or too long for a comparison.</p>;
  return (
    <>
      {formatted && <JsonChoice isRaw={isRaw} onChange={setRaw} />}
      <pre className="value">
        {lines.map(({ mark, text, place }) => {
          const Line = mark === "+" ? "ins" : mark === "-" ? "del" : "span";
          return <Line key={place}>{`${mark} ${lineText(text)}\n`}</Line>;
        })}
      </pre>
    </>
  );
}
