// The buttons Retry and Cancel of tasks.
import { useState } from "react";
import { show } from "../bytes";
import { Confirm, useAction } from "../parts";
import { cancel, retry } from "./task_changes";
import type { Task } from "./task_record";

interface TaskActions {
  button: (task: Task) => JSX.Element | null;
  messages: JSX.Element; // the confirmation, and the notice of a failure
}

/** The page holds the state instead of the row, because polling may remove the row while its dialog is open. */
export function useTaskActions(refresh: () => void): TaskActions {
  const [doomed, setDoomed] = useState<Task>();
  const action = useAction();
  const button = (task: Task): JSX.Element | null => {
    const { state } = task.record;
    if (state === "waiting" || state === "running") {
      return (
        <button type="button" aria-label={`Cancel ${show(task.id)}`} onClick={() => setDoomed(task)}>
          Cancel…
        </button>
      );
    }
    if (state !== "failed" && state !== "cancelled") return null;
    const run = (): void => action.run(() => retry(task).finally(refresh));
    return (
      <button type="button" aria-label={`Retry ${show(task.id)}`} disabled={action.busy} onClick={run}>
        Retry
      </button>
    );
  };
  const messages = (
    <>
      {action.failure}
      {doomed && (
        <Confirm
          verb="Cancel the task"
          work={() => cancel(doomed).finally(refresh)}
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
  return { button, messages };
}
