// Finds the minutes that a cron expression names, by the rules of src/recipes/tasks/cron.cc. The library has checked
// each stored expression, so this reader explains no errors: a bad item names no value.

export const MINUTE_MS = 60_000;
export const DAY_MS = 86_400_000;
const SEARCHED_DAYS = 41 * 366; // February 29 falls on a given day of the week within 40 years

const ALIASES = new Map([
  ["@hourly", "0 * * * *"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@weekly", "0 0 * * 0"],
  ["@monthly", "0 0 1 * *"],
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
]);
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

export interface Cron {
  times: number[]; // milliseconds since midnight, ascending
  namesEveryHour: boolean;
  hasDay: (date: Date) => boolean;
}

/** Reads a list of "*", "5" or "1-5", each with an optional step. "5/2" runs from 5 to `last`. */
function valuesOf(field: string, first: number, last: number, names: string[] = []): number[] {
  const numberOf = (word: string): number => {
    const place = names.indexOf(word.slice(0, 3));
    return place < 0 ? Number.parseInt(word, 10) : first + place;
  };
  const includes = (item: string, value: number): boolean => {
    const [range = "", step] = item.split("/");
    const [from = first, written] = range === "*" ? [first, last] : range.split("-").map(numberOf);
    const to = written ?? (step ? last : from);
    const end = from > 0 && to === 0 ? last : to; // "fri-sun"
    return value >= from && value <= end && (value - from) % Number(step ?? 1) === 0;
  };
  const all = Array.from({ length: last - first + 1 }, (_, place) => first + place);
  return all.filter((value) => field.split(",").some((item) => includes(item, value)));
}

export function parseCron(expression: string): Cron {
  const text = expression.trim().toLowerCase();
  const [minute = "", hour = "", day = "", month = "", weekday = ""] = (ALIASES.get(text) ?? text).split(/\s+/);
  const minutes = valuesOf(minute, 0, 59);
  const hours = valuesOf(hour, 0, 23);
  const days = valuesOf(day, 1, 31);
  const months = valuesOf(month, 1, 12, MONTHS);
  const weekdays = valuesOf(weekday, 0, 7, WEEKDAYS).map((value) => value % 7); // Sunday is both 0 and 7
  const hasDay = (date: Date): boolean => {
    if (!months.includes(date.getUTCMonth() + 1)) return false;
    const inMonth = days.includes(date.getUTCDate());
    const inWeek = weekdays.includes(date.getUTCDay());
    // crontab(5): if both fields for days are restricted, a day has to match only one of the two.
    return day.startsWith("*") || weekday.startsWith("*") ? inMonth && inWeek : inMonth || inWeek;
  };
  const times = hours.flatMap((full) => minutes.map((past) => (60 * full + past) * MINUTE_MS));
  return { times, namesEveryHour: hours.length === 24, hasDay };
}

/** The first named minute from `fromMs` on, on a clock that shows UTC. Throws if the expression names no minute. */
export function firstMatch(cron: Cron, fromMs: number): number {
  for (let day = 0; day < SEARCHED_DAYS; ++day) {
    const midnight = (Math.floor(fromMs / DAY_MS) + day) * DAY_MS;
    const time = cron.hasDay(new Date(midnight)) ? cron.times.find((one) => midnight + one >= fromMs) : undefined;
    if (time !== undefined) return midnight + time;
  }
  throw new RangeError("the cron expression names no minute");
}
