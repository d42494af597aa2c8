// Values, and the differences between two versions.
import { diffLines } from "diff";
import { useMemo } from "react";
import type { Key } from "../api";
import { type Bytes, hexOf, textOf, visible, wholeCharacters } from "../bytes";
import { size } from "../format";
import { Notice } from "../parts";

const DUMPED_BYTES = 1024;
const COMPARED_LINES = 2000; // the time of a comparison grows with the square
const CONTEXT_LINES = 3;

export const isCut = (key: Key): boolean => key.value.length < key.size;
const lineText = (text: string): string => text.replace(/[^\n\t]+/g, visible);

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
      <pre className={text === undefined ? "value dump" : "value"}>
        {text === undefined ? dump(of.value) : lineText(text.replaceAll("\r\n", "\n"))}
      </pre>
    </>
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

export function Difference({ before, after }: { before: Bytes; after: Bytes }): JSX.Element {
  const lines = useMemo(() => {
    const [old, now] = [textOf(before), textOf(after)];
    if (old === undefined || now === undefined || `${old}\n${now}`.split("\n").length > COMPARED_LINES)
      return undefined;
    return markedLines(old, now).map((line, place) => ({ ...line, place }));
  }, [before, after]);
  if (before === after) return <p className="dim">The values are equal.</p>;
  if (lines === undefined)
    return <p className="dim">The values differ, and are binary or too long for a comparison.</p>;
  return (
    <pre className="value">
      {lines.map(({ mark, text, place }) => {
        const Line = mark === "+" ? "ins" : mark === "-" ? "del" : "span";
        return <Line key={place}>{`${mark} ${lineText(text)}\n`}</Line>;
      })}
    </pre>
  );
}
