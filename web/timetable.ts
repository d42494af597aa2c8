// The next tick of a schedule. A record stores only its last tick, and a member may not include the recipes' code,
// so this file repeats Timetable::next() of src/recipes/tasks/timetable.cc.
// test_next_run_is_the_tick_of_a_worker compares the two.
import { type Cron, DAY_MS, firstMatch, MINUTE_MS, parseCron } from "./cron";

const LONGEST_TEXT = 1000; // bounds the work for a record that another program has written
const UNITS_MS: Record<string, number> = { ms: 1, s: 1000, m: MINUTE_MS, h: 60 * MINUTE_MS };

/** Returns by how many milliseconds the clocks of a zone are ahead of UTC at a whole minute. */
type Zone = (ms: number) => number;

/** Throws if the browser lacks the zone. The Swedish form of a time is that of ISO 8601. */
function zoneOf(timeZone: string): Zone {
  const clock = new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short", timeStyle: "medium" });
  return (ms) => Date.parse(`${clock.format(ms).replace(" ", "T")}Z`) - ms;
}

/** The first minute after `from`, up to `to`, with another offset. An offset changes at most once a day. */
function findClockChange(zone: Zone, offset: number, from: number, to: number): number | undefined {
  let before = from;
  for (const step of [DAY_MS, 60 * MINUTE_MS, MINUTE_MS]) {
    while (before < to && zone(Math.min(before + step, to)) === offset) before += step;
  }
  return before < to ? before + MINUTE_MS : undefined;
}

function isRepeatedTime(zone: Zone, ms: number): boolean {
  const earlierOffset = zone(ms - DAY_MS);
  const setBack = earlierOffset - zone(ms);
  return setBack > 0 && zone(ms - setBack) === earlierOffset;
}

/** With fixed hours, skipped times tick at the change of the clocks, and repeated times tick once. */
function nextInZone(cron: Cron, zone: Zone, afterMs: number): number {
  let after = afterMs - (afterMs % MINUTE_MS);
  let offset = zone(after);
  // Each pass searches with one offset, and its match is valid only if the offset lasts until then.
  for (;;) {
    const match = firstMatch(cron, after + MINUTE_MS + offset) - offset;
    const change = findClockChange(zone, offset, after, match);
    if (change === undefined) {
      if (cron.namesEveryHour || !isRepeatedTime(zone, match)) return match;
      after = match;
    } else {
      const isSkipped = match < change + zone(change) - offset;
      if (isSkipped && !cron.namesEveryHour) return change;
      after = change - MINUTE_MS;
      offset = zone(change);
    }
  }
}

/** The ticks of an interval such as "1m30s" are its multiples since 1970. */
function nextMultiple(interval: string, afterMs: number): number | undefined {
  let ms = 0;
  for (const [, count, unit = ""] of interval.matchAll(/([\d.]+)([a-z]*)/g))
    ms += Number(count) * Number(UNITS_MS[unit]);
  return ms > 0 ? afterMs - (afterMs % ms) + ms : undefined;
}

/** `when` is the field of the record. Returns undefined for an unreadable text or an unknown zone. */
export function nextTick(when: string, afterMs: number): number | undefined {
  if (when.length > LONGEST_TEXT) return undefined;
  if (when.startsWith("@every ")) return nextMultiple(when, afterMs);
  const [, zone, expression = when] = /^(?:CRON_)?TZ=(\S+)\s(.*)$/s.exec(when) ?? [];
  try {
    const cron = parseCron(expression);
    return zone ? nextInZone(cron, zoneOf(zone), afterMs) : firstMatch(cron, afterMs + 1);
  } catch {
    return undefined;
  }
}
