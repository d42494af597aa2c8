// The address of a page: #/keys?prefix=/a/. It has all that the page shows, so that people can share it.
import { useSyncExternalStore } from "react";
import { type Bytes, hexOf } from "./bytes";

export type Query = Record<string, Bytes | undefined>;

export function href(page: string, query: Query = {}): string {
  const given = Object.entries(query).filter((entry): entry is [string, Bytes] => entry[1] !== undefined);
  const encode = (value: Bytes): string => value.replace(/[^\w/.:@~-]/g, (byte) => `%${hexOf(byte)}`);
  const parts = given.map(([name, value]) => `${name}=${encode(value)}`);
  return `#/${page}${parts.length > 0 ? "?" : ""}${parts.join("&")}`;
}

export function go(page: string, query: Query = {}): void {
  location.hash = href(page, query);
}

function subscribe(listener: () => void): () => void {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

export function useRoute(): { page: string; query: Query } {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  const [, page = "", rest = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const query: Query = Object.create(null);
  for (const [, name = "", value = ""] of rest.matchAll(/([^&=]+)=([^&]*)/g)) {
    query[name] = value.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  }
  return { page: page || "cluster", query };
}
