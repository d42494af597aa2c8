// Reads the versions of one key, for a page or into a file.
import { call, type Key, keyOf, type RawKey } from "../api";
import { arrayOf, type Bytes, show } from "../bytes";

export const SHOWN_BYTES = 256 * 1024;

export interface History {
  versions: Key[]; // the newest first; empty if the key does not exist
  writable: boolean;
  compacted?: boolean;
}

/** Without `fields`, reads the newest version with its whole value. */
export async function readHistory(
  key: Bytes,
  fields: { revision?: number; versions?: number; max_value?: number },
): Promise<History> {
  const answer = await call<History & { versions: RawKey[] }>("history", { key: btoa(key), ...fields });
  return { ...answer, versions: answer.versions.map(keyOf) };
}

/** The newest version, with as much of its value as a page shows. */
export const readKey = async (key: Bytes): Promise<Key | undefined> =>
  (await readHistory(key, { max_value: SHOWN_BYTES })).versions[0];

/** Reads the version again, because the page may have only the beginning of the value. */
export async function download(key: Key): Promise<void> {
  const [whole] = (await readHistory(key.key, { revision: key.modified })).versions;
  if (whole === undefined) throw new Error("this version was compacted");
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([arrayOf(whole.value)], { type: "application/octet-stream" }));
  link.download = show(key.key.slice(key.key.lastIndexOf("/") + 1)) || "value";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
