// The record of a task, as the page of a queue and the page of a task both show it.
import type { Key } from "../api";
import { asNumber, asText, type Bytes, type Fields, recordOf, show } from "../bytes";
import { Badge, type Tone } from "../parts";
import { QUEUE } from "../recipe_keys";
import { href } from "../route";

export const STATES = new Map<string, Tone>([
  ["waiting", "plain"],
  ["running", "warn"],
  ["done", "good"],
  ["failed", "bad"],
  ["cancelled", "plain"],
]);

export interface Task {
  queue: Bytes;
  id: Bytes;
  key: Key;
  record: Fields; // empty if the value is unreadable
}

export const taskOf = (queue: Bytes, key: Key): Task => ({
  queue,
  id: key.key.slice((queue + QUEUE.tasks).length),
  key,
  record: recordOf(key.value) ?? {},
});

/** A record omits the default limit of 3 attempts. */
export const attemptsOf = (record: Fields): string =>
  `${asNumber(record.attempts)} of ${asNumber(record.max_attempts, 3)}`;

export function TaskState({ record }: { record: Fields }): JSX.Element {
  const state = asText(record.state);
  const tone = STATES.get(state);
  return <Badge tone={tone ?? "bad"}>{tone ? state : "unreadable"}</Badge>;
}

export const TaskLink = ({ queue, id }: { queue: Bytes; id: Bytes }): JSX.Element => (
  <a className="code" href={href("tasks", { name: queue, task: id })}>
    {show(id)}
  </a>
);
