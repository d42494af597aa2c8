// The page of one task: its record, input, error and result.
import type { ReactNode } from "react";
import type { Key } from "../api";
import { asList, asNumber, asText, type Bytes, show, utf8, visible } from "../bytes";
import { counted, time } from "../format";
import { useLive } from "../live";
import { KeyLink, Loaded, Notice } from "../parts";
import { QUEUE } from "../recipe_keys";
import { href } from "../route";
import { readHistory, readKey, SHOWN_BYTES } from "./key_history";
import { useTaskActions } from "./task_actions";
import { attemptsOf, type Task, TaskLink, TaskState, taskOf } from "./task_record";
import { lineText, TitledValue } from "./values";

interface Details {
  task?: Task; // undefined: the task does not exist
  writable?: boolean;
  input?: Key;
  result?: Key;
}

/** Reads the record first, because a result is written with the record and so exists once the record names its size. */
async function readTask(queue: Bytes, id: Bytes): Promise<Details> {
  const { versions, writable } = await readHistory(queue + QUEUE.tasks + id, { max_value: SHOWN_BYTES });
  if (versions[0] === undefined) return {};
  const task = taskOf(queue, versions[0]);
  const [input, result] = await Promise.all([
    asNumber(task.record.data_size) > 0 ? readKey(queue + QUEUE.data + id) : undefined,
    asNumber(task.record.result_size) > 0 ? readKey(queue + QUEUE.results + id) : undefined,
  ]);
  return { task, writable, input, result };
}

/** An empty fact is left out. */
const Fact = ({ name, children }: { name: string; children: ReactNode }): JSX.Element | null =>
  children ? (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  ) : null;

function Facts({ task: { queue, key, record } }: { task: Task }): JSX.Element {
  const retries = asNumber(record.generation, 1) - 1;
  const after = [...new Set(asList(record.after).map(asText))];
  const isRunning = record.state === "running";
  const timeIn = (field: unknown): string => (asNumber(field) > 0 ? time(asNumber(field)) : "");
  return (
    <dl className="card facts">
      <Fact name="State">
        <TaskState record={record} />
      </Fact>
      <Fact name="Attempts">{attemptsOf(record)}</Fact>
      <Fact name="Retried">{retries > 0 && counted(retries, "time")}</Fact>
      <Fact name={isRunning ? "Worker" : "Last worker"}>{visible(asText(record.worker_name))}</Fact>
      <Fact name="Priority">{asNumber(record.priority)}</Fact>
      <Fact name="Tags">{visible(asList(record.tags).map(asText).join(", "))}</Fact>
      <Fact name="After">
        {after.length > 0 &&
          after.map((id) => (
            <div key={id}>
              <TaskLink queue={queue} id={utf8(id)} />
            </div>
          ))}
      </Fact>
      <Fact name="Submitted">{time(key.created_ms)}</Fact>
      <Fact name="Not before">{record.state === "waiting" && timeIn(record.not_before_ms)}</Fact>
      {/* The record has no start time, but the last write of a running task is its assignment. */}
      <Fact name="Started">{isRunning && time(key.modified_ms)}</Fact>
      <Fact name="Ended">{timeIn(record.ended_ms)}</Fact>
      <Fact name="Record and history">
        <KeyLink name={key.key} />
      </Fact>
    </dl>
  );
}

/** Empty data has no key, so only the size in the record tells empty data from a deleted key. */
const Payload = ({ title, of, size }: { title: string; of?: Key; size: unknown }): JSX.Element =>
  of ? (
    <TitledValue title={title} of={of} />
  ) : (
    <>
      <h2>{title}</h2>
      <p className="dim">{asNumber(size) > 0 ? "The key of this value was deleted." : "The value is empty."}</p>
    </>
  );

export function TaskPage({ queue, id }: { queue: Bytes; id: Bytes }): JSX.Element {
  const live = useLive(JSON.stringify([queue, id]), () => readTask(queue, id));
  const actions = useTaskActions(live.refresh);
  const body = ({ task, writable, input, result }: Details): JSX.Element => {
    if (!task)
      return (
        <Notice tone="plain">The task does not exist. A task is deleted when its retention ends, or by a purge.</Notice>
      );
    const { record } = task;
    if (record.format === undefined) return <TitledValue title="Unreadable record" of={task.key} />;
    return (
      <>
        {writable && actions.button(task)}
        <Facts task={task} />
        {asText(record.error) && (
          <>
            <h2>Last error</h2>
            <pre className="value">{lineText(asText(record.error))}</pre>
          </>
        )}
        <Payload title="Input" of={input} size={record.data_size} />
        {record.state === "done" && <Payload title="Result" of={result} size={record.result_size} />}
      </>
    );
  };
  return (
    <>
      <h1>
        Task <code>{show(id)}</code>
      </h1>
      <p>
        In the queue{" "}
        <a className="code" href={href("tasks", { name: queue })}>
          {show(queue)}
        </a>
      </p>
      {actions.messages}
      <Loaded live={live}>{body}</Loaded>
    </>
  );
}
