// The page Tasks: the tasks, workers and schedules of a queue. docs/internals/formats/tasks.md has the keys.
import type { ReactNode } from "react";
import { call, type Key, keyOf, listKeys, type RawKey } from "../api";
import { asList, asNumber, asText, type Bytes, type Fields, quoted, recordOf, visible } from "../bytes";
import { number, time } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Loaded, Notice, Table } from "../parts";
import { QUEUE } from "../recipe_keys";
import { href, type Query } from "../route";
import { Heading, Names } from "./recipes";
import { Schedules } from "./schedules";
import { TaskPage } from "./task";
import { useTaskActions } from "./task_actions";
import { attemptsOf, STATES, type Task, TaskLink, TaskState, taskOf } from "./task_record";

interface Queue {
  tasks: Task[];
  states: Record<string, number>;
  next?: string;
  incomplete?: boolean;
  workers: Key[];
  schedules: Key[];
}

/** The member counts and filters the tasks, because a queue may be too large to send to the browser. */
async function readQueue(queue: Bytes, { state = "", from = "" }: Query): Promise<Queue> {
  const prefix = queue + QUEUE.tasks;
  const [records, workers, schedules] = await Promise.all([
    call<Queue & { keys: RawKey[] }>("records", { prefix: btoa(prefix), from: btoa(from), state }),
    listKeys(queue + QUEUE.workers),
    listKeys(queue + QUEUE.schedules),
  ]);
  const tasks = records.keys.map((raw) => taskOf(queue, keyOf(raw)));
  return { ...records, tasks, workers: workers.keys, schedules: schedules.keys };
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

function TaskRow({ task, action }: { task: Task; action: ReactNode }): JSX.Element {
  const { queue, id, key, record } = task;
  // An error may be a whole stack trace, so the row joins its lines. The page of the task keeps the lines.
  const error = asText(record.error).replace(/\s+/g, " ");
  const details = [error, ...(record.state === "waiting" ? conditionsOf(record) : [])];
  return (
    <tr>
      <td>
        <TaskLink queue={queue} id={id} />
        <div className="code dim">{visible(details.filter(Boolean).join("; "))}</div>
      </td>
      <td>
        <TaskState record={record} />
      </td>
      <td className="n">{attemptsOf(record)}</td>
      <td>{visible(asText(record.worker_name))}</td>
      <td className="whole">{time(key.modified_ms)}</td>
      <td>{action}</td>
    </tr>
  );
}

function Workers({ queue, workers }: { queue: Bytes; workers: Key[] }): JSX.Element {
  if (workers.length === 0) {
    return <Empty command={`witan task work ${quoted(queue)} -- ./handler`}>No worker runs, so no task starts.</Empty>;
  }
  // The worker with the lowest create revision leads the queue, so the first row gets the badge.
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

function QueuePage({ queue, query }: { queue: Bytes; query: Query }): JSX.Element {
  const live = useLive(JSON.stringify(query), () => readQueue(queue, query));
  const actions = useTaskActions(live.refresh);
  const body = (data: Queue): JSX.Element => (
    <>
      <nav className="tabs" aria-label="States">
        {[undefined, ...STATES.keys()].map((state) => (
          <a key={state ?? ""} href={href("tasks", { name: queue, state })} aria-current={state === query.state}>
            {state === undefined ? "all" : `${number(data.states[state] ?? 0)} ${state}`}
          </a>
        ))}
      </nav>
      {/* The count begins at the first task of this page, and has a time limit. */}
      {(data.incomplete || query.from) && <Notice tone="plain">Only a part of the queue is counted.</Notice>}
      {data.tasks.length === 0 ? (
        <Empty command={`witan task submit ${quoted(queue)} DATA`}>
          There is no such task{data.next && " so far"}.
        </Empty>
      ) : (
        <Table columns={["Task", "State", "#Attempts", "Worker", "Changed", "Action"]}>
          {data.tasks.map((task) => (
            <TaskRow key={task.id} task={task} action={actions.button(task)} />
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
      {actions.messages}
      <Loaded live={live}>{body}</Loaded>
    </>
  );
}

export function TasksPage({ query }: { query: Query }): JSX.Element {
  const { name, task } = query;
  if (name === undefined) {
    const command = "witan task submit /queues/example DATA";
    return <Names page="tasks" title="Task queues" kind="queues" query={query} command={command} />;
  }
  return task === undefined ? <QueuePage queue={name} query={query} /> : <TaskPage key={task} queue={name} id={task} />;
}
