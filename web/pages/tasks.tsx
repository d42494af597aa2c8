// The page Tasks: the tasks, workers and schedules of a queue. docs/internals/formats/tasks.md has the keys and transactions.
import { useState } from "react";
import { call, type Key, keyOf, listKeys, type RawKey, write } from "../api";
import { asList, asNumber, asText, type Bytes, type Fields, quoted, recordOf, show, utf8, visible } from "../bytes";
import { number, time } from "../format";
import { useLive } from "../live";
import { Badge, Confirm, Empty, KeyLink, Loaded, Notice, Table, type Tone, useAction } from "../parts";
import { href, type Query } from "../route";
import { Heading, Names } from "./recipes";

const STATES: Record<string, Tone> = {
  waiting: "plain",
  running: "warn",
  done: "good",
  failed: "bad",
  cancelled: "plain",
};

interface Task {
  id: Bytes;
  key: Key;
  record: Fields;
}

interface Queue {
  tasks: Task[];
  states: Record<string, number>;
  next?: string;
  incomplete?: boolean;
  workers: Key[];
  schedules: Key[];
}

async function readQueue(queue: Bytes, { state = "", from = "" }: Query): Promise<Queue> {
  const prefix = `${queue}/state/tasks/`;
  const [records, workers, schedules] = await Promise.all([
    call<Queue & { keys: RawKey[] }>("records", { prefix: btoa(prefix), from: btoa(from), state }),
    listKeys(`${queue}/state/workers/`),
    listKeys(`${queue}/state/schedules/`),
  ]);
  const taskOf = (key: Key): Task => ({ id: key.key.slice(prefix.length), key, record: recordOf(key.value) ?? {} });
  return { ...records, tasks: records.keys.map(keyOf).map(taskOf), workers: workers.keys, schedules: schedules.keys };
}

const encoded = (record: Fields): Bytes => utf8(JSON.stringify(record));

async function cancel(queue: Bytes, { id, key, record }: Task): Promise<void> {
  const value = encoded({ ...record, state: "cancelled", ended_ms: Date.now(), worker: undefined });
  const assignment = { key: `${queue}/state/assigned/${utf8(asText(record.worker))}/${id}`, delete: true as const };
  const changes = [{ key: key.key, value }, ...(record.state === "running" ? [assignment] : [])];
  if (!(await write([{ key: key.key, modified: key.modified }], changes, "reserve"))) {
    throw new Error("the task was not cancelled, because it has changed meanwhile");
  }
}

async function retry(queue: Bytes, { key, record }: Task): Promise<void> {
  // The dependencies of a task that has started were done, and their retention may have ended.
  const after = record.worker_name ? [] : asList(record.after).map(asText);
  const needed = [...new Set(after)].map(utf8);
  const cleared = {
    attempts: undefined,
    not_before_ms: undefined,
    delay_ms: undefined,
    ended_ms: undefined,
    error: undefined,
  };
  const value = encoded({
    ...record,
    ...cleared,
    state: "waiting",
    after,
    generation: asNumber(record.generation, 1) + 1,
  });
  const exist = needed.map((id) => ({ key: `${queue}/state/tasks/${id}`, exists: true as const }));
  const pins = needed.map((id) => ({ key: `${queue}/pins/${id}`, value: "" }));
  if (!(await write([{ key: key.key, modified: key.modified }, ...exist], [{ key: key.key, value }, ...pins]))) {
    throw new Error("the task was not retried, because it has changed meanwhile, or a dependency no longer exists");
  }
}

/** The reasons for which a task may wait. */
function conditionsOf(record: Fields): string[] {
  const names = (field: unknown): string => asList(field).map(asText).join(", ");
  return [
    asNumber(record.not_before_ms) > Date.now() ? `not before ${time(asNumber(record.not_before_ms))}` : "",
    names(record.tags) && `needs a worker with ${names(record.tags)}`,
    names(record.after) && `after ${names(record.after)}`,
  ];
}

function TaskRow(props: { queue: Bytes; task: Task; onRetry: () => void; onCancel: () => void }): JSX.Element {
  const { id, key, record } = props.task;
  const state = asText(record.state);
  const isKnown = Object.keys(STATES).includes(state);
  return (
    <tr>
      <td>
        <KeyLink name={key.key}>{show(id)}</KeyLink>
      </td>
      <td>
        <Badge tone={isKnown ? (STATES[state] ?? "plain") : "bad"}>{isKnown ? state : "unreadable"}</Badge>
      </td>
      <td className="n">
        {asNumber(record.attempts)} of {asNumber(record.max_attempts, 3)}
      </td>
      <td>{visible(asText(record.worker_name))}</td>
      <td className="whole">{time(key.modified_ms)}</td>
      <td className="code">
        {visible(
          [asText(record.error), ...(state === "waiting" ? conditionsOf(record) : [])].filter(Boolean).join("; "),
        )}{" "}
        {asNumber(record.result_size) > 0 && <KeyLink name={`${props.queue}/results/${id}`}>result</KeyLink>}
      </td>
      <td>
        {(state === "failed" || state === "cancelled") && (
          <button type="button" aria-label={`Retry ${show(id)}`} onClick={props.onRetry}>
            Retry
          </button>
        )}
        {(state === "waiting" || state === "running") && (
          <button type="button" aria-label={`Cancel ${show(id)}`} onClick={props.onCancel}>
            Cancel…
          </button>
        )}
      </td>
    </tr>
  );
}

function Workers({ queue, workers }: { queue: Bytes; workers: Key[] }): JSX.Element {
  if (workers.length === 0) {
    return <Empty command={`witan task work ${quoted(queue)} -- ./handler`}>No worker runs, so no task starts.</Empty>;
  }
  const oldest = [...workers].sort((a, b) => a.created - b.created).slice(0, 200);
  return (
    <Table columns={["Worker", "#Capacity", "Tags", "Since"]}>
      {oldest.map((key, place) => {
        const record = recordOf(key.value) ?? {};
        return (
          <tr key={key.key}>
            <td>
              {visible(asText(record.name))} {place === 0 && <Badge tone="plain">assigns the tasks</Badge>}
            </td>
            <td className="n">{asNumber(record.capacity)}</td>
            <td>{visible(asList(record.tags).map(asText).join(", "))}</td>
            <td className="whole">{time(key.created_ms)}</td>
          </tr>
        );
      })}
    </Table>
  );
}

function ScheduleRow({ queue, schedule }: { queue: Bytes; schedule: Key }): JSX.Element {
  // A schedule has format 2 if it has a time zone or skips ticks.
  const record = recordOf(schedule.value, [1, 2]) ?? {};
  const skips = record.overlap === "skip" ? "skips a tick while the last task is unfinished" : "";
  return (
    <tr>
      <td className="code">{show(schedule.key.slice(`${queue}/state/schedules/`.length))}</td>
      <td className="code">{visible(asText(record.written) || asText(record.when))}</td>
      <td>{visible([asText(record.error), skips].filter(Boolean).join("; "))}</td>
    </tr>
  );
}

const Schedules = ({ queue, schedules }: { queue: Bytes; schedules: Key[] }): JSX.Element => (
  <>
    <h2>Schedules</h2>
    <Table columns={["Schedule", "When", "Details"]}>
      {schedules.slice(0, 200).map((key) => (
        <ScheduleRow key={key.key} queue={queue} schedule={key} />
      ))}
    </Table>
  </>
);

function QueuePage({ queue, query }: { queue: Bytes; query: Query }): JSX.Element {
  const live = useLive(JSON.stringify(query), () => readQueue(queue, query));
  const [doomed, setDoomed] = useState<Task>();
  const action = useAction();
  const body = (data: Queue): JSX.Element => (
    <>
      <nav className="tabs" aria-label="States">
        {[undefined, ...Object.keys(STATES)].map((state) => (
          <a key={state ?? ""} href={href("tasks", { name: queue, state })} aria-current={state === query.state}>
            {state === undefined ? "all" : `${number(data.states[state] ?? 0)} ${state}`}
          </a>
        ))}
      </nav>
      {(data.incomplete || query.from) && <Notice tone="plain">Only a part of the queue is counted.</Notice>}
      {action.failure}
      {data.tasks.length === 0 ? (
        <Empty command={`witan task submit ${quoted(queue)} DATA`}>
          There is no such task{data.next && " so far"}.
        </Empty>
      ) : (
        <Table columns={["Task", "State", "#Attempts", "Worker", "Changed", "Details", "Action"]}>
          {data.tasks.map((task) => (
            <TaskRow
              key={task.id}
              queue={queue}
              task={task}
              onRetry={() => action.run(() => retry(queue, task).finally(live.refresh))}
              onCancel={() => setDoomed(task)}
            />
          ))}
        </Table>
      )}
      {data.next && <a href={href("tasks", { ...query, from: atob(data.next) })}>Next tasks</a>}
      <h2>Workers</h2>
      <Workers queue={queue} workers={data.workers} />
      {data.schedules.length > 0 && <Schedules queue={queue} schedules={data.schedules} />}
    </>
  );
  return (
    <>
      <Heading noun="Queue" name={queue} />
      <Loaded live={live}>{body}</Loaded>
      {doomed && (
        <Confirm
          verb="Cancel the task"
          work={() => cancel(queue, doomed).finally(live.refresh)}
          onClose={() => setDoomed(undefined)}
        >
          <p>
            This ends the task <code>{show(doomed.id)}</code>, and fails the tasks that wait for it. A worker that runs
            the task stops it.
          </p>
        </Confirm>
      )}
    </>
  );
}

export const TasksPage = ({ query }: { query: Query }): JSX.Element =>
  query.name === undefined ? (
    <Names
      page="tasks"
      title="Task queues"
      kind="queues"
      query={query}
      command="witan task submit /queues/example DATA"
    />
  ) : (
    <QueuePage queue={query.name} query={query} />
  );
