"""BlockedLoop: notices that a task blocks the event loop of its worker beyond the end of its attempt.

A worker with a function that hangs lets its other tasks finish before it restarts. On a blocked loop they never finish,
and the worker would keep taking tasks that cannot begin. A function may block the loop as long as its attempt lasts.
"""

import asyncio
import contextlib
import threading
import time
from collections.abc import Awaitable, Callable

from witan._function_workers import Functions
from witan._handlers import log

_LOOK_S = 0.5
_HANGS_AFTER_S = 5  # as for a function on a thread


class BlockedLoop:
    def __init__(self, functions: Functions, stop_worker: Callable[[], None]) -> None:
        self._functions, self._stop_worker = functions, stop_worker
        self.has_stopped_worker = False

    async def watch_during(self, work: Awaitable[None]) -> None:
        threading.Thread(target=self._watch, args=[asyncio.get_running_loop()], name="witan-loop", daemon=True).start()
        await work

    def _watch(self, loop: asyncio.AbstractEventLoop) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            while not self._hangs(loop):
                time.sleep(_LOOK_S)
            log.warning("a task blocks the event loop beyond its attempt, so the worker gives its other tasks back")
            self.has_stopped_worker = True
            self._stop_worker()

    def _hangs(self, loop: asyncio.AbstractEventLoop) -> bool:
        """Returns False as soon as the loop has run."""
        has_run = threading.Event()
        loop.call_soon_threadsafe(has_run.set)
        while not has_run.wait(_LOOK_S):
            if self._attempt_has_ended(loop):
                return not has_run.wait(_HANGS_AFTER_S)
        return False

    def _attempt_has_ended(self, loop: asyncio.AbstractEventLoop) -> bool:
        """If the blocking code runs below create_task() or gather(), its attempt is unknown, so any attempt counts.

        A completion also ends an attempt, but its function may have more to do.
        """
        running = self._functions.on_loop.copy()
        blocking = running.get(asyncio.current_task(loop))
        suspects = running.values() if blocking is None else [blocking]
        return any(attempt.remaining == 0 and not attempt._completes_itself for attempt in suspects)
