// Numbers, sizes and times for people.

// Making a format takes far longer than using it.
const small = new Intl.NumberFormat("en-US", { maximumFractionDigits: 2 });
const large = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

export const number = (value: number): string => (Math.abs(value) < 10 ? small : large).format(value);

export const counted = (count: number, noun: string): string => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const unit = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${(bytes / 1024 ** unit).toFixed(unit === 0 ? 0 : 1)} ${units[unit]}`;
}

export function duration(ms: number): string {
  const span = Math.abs(ms);
  if (span < 1000) return `${number(ms)} ms`;
  if (span < 120_000) return `${(ms / 1000).toFixed(span < 10_000 ? 1 : 0)} s`;
  if (span < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return span < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${number(Math.round(ms / 86_400_000))} days`;
}

/** In the browser's time zone. The Swedish form is that of ISO 8601. */
export const time = (ms: number): string => (ms > 0 ? new Date(ms).toLocaleString("sv-SE") : "–");
