// The schedules of a queue, with their next runs.
import { useMemo } from "react";
import type { Key } from "../api";
import { asNumber, asText, type Bytes, recordOf, show, visible } from "../bytes";
import { duration, time } from "../format";
import { Badge, KeyLink, Table } from "../parts";
import { QUEUE } from "../recipe_keys";
import { nextTick } from "../timetable";

const ROWS = 200;
const CLOCK_TOLERANCE_MS = 30_000; // the leader ignores a last tick that is further in the future

/** Only a worker makes ticks, so the next run of a queue without workers can lie in the past. */
function NextRun({ when, lastMs }: { when: string; lastMs: number }): JSX.Element {
  const after = lastMs > Date.now() + CLOCK_TOLERANCE_MS ? Date.now() : lastMs;
  const ms = useMemo(() => nextTick(when, after), [when, after]);
  if (ms === undefined) return <span className="dim">unknown</span>;
  const left = ms - Date.now();
  return (
    <>
      {time(ms)} {left > 0 ? <span className="dim">in {duration(left)}</span> : <Badge tone="warn">due</Badge>}
    </>
  );
}

function ScheduleRow({ queue, schedule }: { queue: Bytes; schedule: Key }): JSX.Element {
  // A schedule has format 2 if it has a time zone or skips ticks.
  const record = recordOf(schedule.value, [1, 2]) ?? {};
  const error = asText(record.error);
  const skips = record.overlap === "skip" ? "skips a tick while the last task is unfinished" : "";
  return (
    <tr>
      <td>
        <KeyLink name={schedule.key}>{show(schedule.key.slice((queue + QUEUE.schedules).length))}</KeyLink>
      </td>
      <td className="code">{visible(asText(record.written) || asText(record.when))}</td>
      <td className="whole">
        {error ? (
          <Badge tone="bad">stopped</Badge>
        ) : (
          <NextRun when={asText(record.when)} lastMs={asNumber(record.last_ms)} />
        )}
      </td>
      <td>{visible([error, skips].filter(Boolean).join("; "))}</td>
    </tr>
  );
}

export const Schedules = ({ queue, schedules }: { queue: Bytes; schedules: Key[] }): JSX.Element => (
  <>
    <h2>Schedules</h2>
    <Table columns={["Schedule", "When", "Next run", "Details"]}>
      {schedules.slice(0, ROWS).map((schedule) => (
        <ScheduleRow key={schedule.key} queue={queue} schedule={schedule} />
      ))}
    </Table>
  </>
);
