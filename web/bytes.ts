// Keys and values are any bytes. This file converts them for the API, for URLs and for people.

/** One character for each byte. */
export type Bytes = string;

export function bytesOf(data: Uint8Array): Bytes {
  let bytes = "";
  for (let at = 0; at < data.length; at += 8192) bytes += String.fromCharCode(...data.subarray(at, at + 8192));
  return bytes;
}

export const arrayOf = (bytes: Bytes): Uint8Array => Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
export const utf8 = (text: string): Bytes => bytesOf(new TextEncoder().encode(text));
export const hexOf = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, "0");

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns undefined if the bytes are not UTF-8. */
export function decode(bytes: Bytes): string | undefined {
  try {
    return decoder.decode(arrayOf(bytes));
  } catch {
    return undefined;
  }
}

/** Drops a character that the end of a cut value has split. */
export function wholeCharacters(bytes: Bytes): Bytes {
  const lengths = [0, 1, 2, 3].map((drop) => bytes.length - drop);
  return bytes.slice(0, lengths.find((length) => decode(bytes.slice(0, length)) !== undefined) ?? bytes.length);
}

/** Returns undefined for a binary value: one that is not UTF-8, or has control characters other than white space. */
export function textOf(bytes: Bytes): string | undefined {
  const text = decode(bytes);
  return text === undefined || /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
}

/** Makes invisible characters visible, so that a name cannot pose as another or reorder the text around it. */
export const visible = (text: string): string =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (one) => utf8(one).replace(/./gs, (byte) => `\\x${hexOf(byte)}`));

/** A key for people, on one line. A page would drop spaces at its ends and in a row. */
export const show = (bytes: Bytes): string =>
  visible(decode(bytes) ?? bytes.replace(/[^ -~]/g, (byte) => `\\x${hexOf(byte)}`)).replace(/^ | (?= |$)/g, "\\x20");

/** One word of a shell's command line. */
export function quoted(bytes: Bytes): string {
  if (/^[\w/.:@-]+$/.test(bytes)) return bytes;
  return `$'${bytes.replace(/[^ -~]|['\\]/g, (byte) => `\\x${hexOf(byte)}`)}'`;
}

export type Fields = Record<string, unknown>;

/** The object in a value of a recipe; undefined if the value is not an object of JSON in one of the formats. */
export function recordOf(bytes: Bytes, formats = [1]): Fields | undefined {
  try {
    const record = JSON.parse(decode(bytes) ?? "");
    return formats.includes(record?.format) ? record : undefined;
  } catch {
    return undefined;
  }
}

// Any client can write a record, so a field of another type reads as empty.
export const asText = (field: unknown): string => (typeof field === "string" ? field : "");
export const asNumber = (field: unknown, fallback = 0): number => (typeof field === "number" ? field : fallback);
export const asList = (field: unknown): unknown[] => (Array.isArray(field) ? field : []);
export const asFields = (field: unknown): Fields => (typeof field === "object" && field ? (field as Fields) : {});
