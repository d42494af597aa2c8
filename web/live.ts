// useLive(): data that a page reads again and again.
import { useCallback, useEffect, useRef, useState } from "react";
import { Failure, useLink } from "./api";

const SHORTEST_PAUSE_MS = 1500;
const LONGEST_PAUSE_MS = 30_000;
// A page keeps its member busy for a fortieth of the time at most, so that it does not slow down the clients.
const PAUSES_PER_READ = 40;

export interface Live<T> {
  data?: T;
  error?: Failure;
  refresh: () => void;
}

/**
 * Runs `read` until the page is left, but not while its tab is hidden. A new `id` drops the data. `pauseMs` replaces the
 * pause that follows from the time of a read.
 */
export function useLive<T>(id: string, read: () => Promise<T>, pauseMs?: number): Live<T> {
  const key = `${useLink().logins} ${id}`;
  const [state, setState] = useState<{ key: string; data?: T; error?: Failure }>({ key });
  const newest = useRef(read);
  newest.current = read;
  const runNow = useRef(() => {});

  useEffect(() => {
    let run = 0; // only the newest run may show its result
    let timer: number | undefined;
    const again = async (): Promise<void> => {
      const own = ++run;
      clearTimeout(timer);
      const begun = performance.now();
      let pause = SHORTEST_PAUSE_MS;
      try {
        const data = await newest.current();
        if (own === run) setState({ key, data });
        const unchanged = (data as { unchanged_ms?: number }).unchanged_ms ?? 0;
        const wanted = Math.max(PAUSES_PER_READ * (performance.now() - begun), unchanged, pause);
        pause = pauseMs ?? Math.min(wanted, LONGEST_PAUSE_MS);
      } catch (thrown) {
        const error = thrown instanceof Failure ? thrown : new Failure(500, String(thrown));
        const keeps = error.status === 0 || error.status === 429; // the old data is still the user's to see
        if (own === run) setState((old) => ({ key, error, data: keeps && old.key === key ? old.data : undefined }));
        if (error.status === 403) pause = LONGEST_PAUSE_MS; // each refusal is a line of the audit log
      }
      if (own === run) timer = window.setTimeout(whenVisible, pause);
    };
    const whenVisible = (): void => {
      if (!document.hidden) void again();
    };
    runNow.current = again;
    void again();
    document.addEventListener("visibilitychange", whenVisible);
    return () => {
      ++run;
      clearTimeout(timer);
      runNow.current = () => {};
      document.removeEventListener("visibilitychange", whenVisible);
    };
  }, [key, pauseMs]);

  const refresh = useCallback(() => runNow.current(), []);
  return state.key === key ? { data: state.data, error: state.error, refresh } : { refresh };
}
