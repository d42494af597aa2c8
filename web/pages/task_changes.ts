// The transactions that cancel and retry a task (docs/internals/formats/tasks.md). They repeat those of
// src/recipes/tasks/producer.cc, and test_cancel_and_retry_leave_the_records_of_the_command compares the two.
import { write } from "../api";
import { asList, asNumber, asText, type Bytes, type Fields, utf8 } from "../bytes";
import { QUEUE } from "../recipe_keys";
import type { Task } from "./task_record";

/** Omits the fields that are undefined, so that they have their defaults. */
const encoded = (record: Fields): Bytes => utf8(JSON.stringify(record));

export async function cancel({ queue, id, key, record }: Task): Promise<void> {
  const value = encoded({
    ...record,
    state: "cancelled",
    ended_ms: Date.now(),
    worker: undefined,
    pause_ms: undefined,
  });
  // A worker watches its assignments, so the deletion stops the attempt.
  const assignment = { key: `${queue}${QUEUE.assigned}${utf8(asText(record.worker))}/${id}`, delete: true as const };
  const changes = [{ key: key.key, value }, ...(record.state === "running" ? [assignment] : [])];
  const done = await write([{ key: key.key, modified: key.modified }], changes, "reserve");
  if (!done) throw new Error("the task was not cancelled, because it has changed meanwhile");
}

export async function retry({ queue, key, record }: Task): Promise<void> {
  // The dependencies of a task that has started were done, and their retention may have ended.
  const after = record.worker_name ? [] : asList(record.after).map(asText);
  const value = encoded({
    ...record,
    state: "waiting",
    after: after.length > 0 ? after : undefined,
    generation: asNumber(record.generation, 1) + 1,
    attempts: undefined,
    not_before_ms: undefined,
    delay_ms: undefined,
    ended_ms: undefined,
    error: undefined,
  });
  // A new pin fails a concurrent deletion of the dependency. A transaction may write each pin only once.
  const needed = [...new Set(after)].map(utf8);
  const exist = needed.map((id) => ({ key: queue + QUEUE.tasks + id, exists: true as const }));
  const pins = needed.map((id) => ({ key: queue + QUEUE.pins + id, value: "" }));
  const done = await write([{ key: key.key, modified: key.modified }, ...exist], [{ key: key.key, value }, ...pins]);
  if (!done)
    throw new Error("the task was not retried, because it has changed meanwhile, or a dependency no longer exists");
}
