// The address of a page: #/keys?prefix=/a/. It has all that the page shows, so that people can share it.
import { useSyncExternalStore } from "react";
import { type Bytes, hexOf } from "./bytes";
import { confirmDiscard } from "./unsaved";

export type Query = Record<string, Bytes | undefined>;

export function href(page: string, query: Query = {}): string {
  const given = Object.entries(query).filter((entry): entry is [string, Bytes] => entry[1] !== undefined);
  const encode = (value: Bytes): string => value.replace(/[^\w/.:@~-]/g, (byte) => `%${hexOf(byte)}`);
  const parts = given.map(([name, value]) => `${name}=${encode(value)}`);
  return `#/${page}${parts.length > 0 ? "?" : ""}${parts.join("&")}`;
}

export function go(page: string, query: Query = {}): void {
  const leaves = confirmDiscard();
  if (leaves) location.hash = href(page, query);
}

// The address of the page that is shown. It follows `location.hash` only if no unsaved edit keeps the page open.
let shownHash = location.hash;

// A link asks before the address changes, so that a refusal adds nothing to the browser's history.
addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a[href^='#']") : null;
  const opensElsewhere = event.ctrlKey || event.metaKey || event.shiftKey;
  if (link === null || opensElsewhere) return;
  const leaves = confirmDiscard();
  if (!leaves) event.preventDefault();
});

// A page cannot stop the button Back or a typed address, so a refusal restores the address afterwards. This listener is
// added first, so that the listeners of subscribe() see its decision.
addEventListener("hashchange", () => {
  const leaves = confirmDiscard();
  if (leaves) shownHash = location.hash;
  else history.pushState(null, "", shownHash);
});

function subscribe(listener: () => void): () => void {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

export function useRoute(): { page: string; query: Query } {
  const hash = useSyncExternalStore(subscribe, () => shownHash);
  const [, page = "", rest = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const query: Query = Object.create(null);
  for (const [, name = "", value = ""] of rest.matchAll(/([^&=]+)=([^&]*)/g)) {
    query[name] = value.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  }
  return { page: page || "cluster", query };
}
