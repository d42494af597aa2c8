// The calls below /ui/api/ (docs/internals/formats/console.md), and what all pages learn from their answers.
import { useSyncExternalStore } from "react";
import type { Bytes } from "./bytes";

export interface Answer {
  revision: number;
  has_leader: boolean;
}

/** A key as the API sends it, with `key` and `value` in base64. */
export interface RawKey {
  key: string;
  value: string;
  size: number;
  version: number;
  created: number;
  modified: number;
  created_ms: number;
  modified_ms: number;
  lease?: string;
}
export interface Key extends RawKey {
  key: Bytes;
  value: Bytes;
}
export const keyOf = (raw: RawKey): Key => ({ ...raw, key: atob(raw.key), value: atob(raw.value) });

/** `status` is 0 if no answer came. */
export class Failure extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

interface Link {
  lostSince?: number; // the member has not answered since this time
  hasLeader: boolean;
  logins: number; // rises when the token changes
}

const TOKEN = "witan-token";
const TIMEOUT_MS = 12_000; // above the member's own timeout of a write
const SHORT_TIMEOUT_MS = 4000; // for the calls that never wait for a quorum, so that a silent member is noticed soon
let link: Link = { hasLeader: true, logins: 0 };
const listeners = new Set<() => void>();

function update(change: Partial<Link>): void {
  if (Object.entries(change).every(([field, value]) => link[field as keyof Link] === value)) return;
  link = { ...link, ...change };
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export const useLink = (): Link => useSyncExternalStore(subscribe, () => link);

/** The token lives as long as the tab. It is no cookie, so the browser never sends it by itself. */
export const storedToken = (): string | null => sessionStorage.getItem(TOKEN);

export function setToken(token: string | null): void {
  if (token === null) sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
  update({ logins: link.logins + 1 });
}

async function send(name: string, body: object, token: string | null): Promise<[number, string]> {
  const abort = new AbortController();
  const timer = setTimeout(
    () => abort.abort(),
    name === "cluster" || name === "visitor" ? SHORT_TIMEOUT_MS : TIMEOUT_MS,
  );
  try {
    const headers: Record<string, string> = token === null ? {} : { authorization: `Bearer ${token}` };
    const request = { method: "POST", headers, body: JSON.stringify(body), signal: abort.signal };
    const response = await fetch(`api/${name}`, request);
    return [response.status, await response.text()];
  } catch {
    update({ lostSince: link.lostSince ?? Date.now() });
    throw new Failure(0, "the member does not answer");
  } finally {
    clearTimeout(timer);
  }
}

function messageIn(text: string): string {
  try {
    return String(JSON.parse(text).error);
  } catch {
    return text.slice(0, 300); // of a proxy, or of the port
  }
}

/** Throws a Failure. */
export async function call<T>(name: string, body: object = {}, token = storedToken()): Promise<T & Answer> {
  const [status, text] = await send(name, body, token);
  update({ lostSince: undefined });
  if (status === 401 && token !== null && token === storedToken()) setToken(null);
  if (status !== 200) throw new Failure(status, messageIn(text));
  const answer = JSON.parse(text);
  update({ hasLeader: answer.has_leader });
  return answer;
}

export type Condition = { key: Bytes; modified: number } | { key: Bytes; exists: true };
export type Change = { key: Bytes; value: Bytes; keep_lease?: boolean } | { key: Bytes; delete: true };

/** A write that leads to less data may use the reserve above the memory quota. */
type Space = "quota" | "reserve";

/** One transaction. Returns false if a condition does not hold. */
export async function write(conditions: Condition[], changes: Change[], space: Space = "quota"): Promise<boolean> {
  const encoded = (part: Condition | Change): object => ({
    ...part,
    key: btoa(part.key),
    value: "value" in part ? btoa(part.value) : undefined,
  });
  const body = { conditions: conditions.map(encoded), changes: changes.map(encoded), use_reserve: space === "reserve" };
  return (await sendWrite(body)).succeeded;
}

export const sendWrite = (body: object): Promise<{ succeeded: boolean }> => sendChange("write", body);

/** A call that may take effect although its answer is lost. */
export async function sendChange<T>(name: string, body: object): Promise<T> {
  try {
    return await call<T>(name, body);
  } catch (error) {
    if (!(error instanceof Failure) || error.status !== 0) throw error;
    throw new Failure(0, "the member has not answered: the change may still take effect");
  }
}

/** All keys with a prefix that the user may read, up to a limit of some megabytes. */
export async function listKeys(prefix: Bytes): Promise<{ keys: Key[]; complete: boolean }> {
  const keys: Key[] = [];
  let from: string | undefined = "";
  for (let page = 0; page < 8 && from !== undefined; ++page) {
    const answer: { keys: RawKey[]; next?: string } = await call("list", { prefix: btoa(prefix), from });
    for (const raw of answer.keys) keys.push(keyOf(raw));
    from = answer.next;
  }
  return { keys, complete: from === undefined };
}
