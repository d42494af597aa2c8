"""Heartbeat: tells the parent of `python -m witan worker` until when its child may be blocked.

All functions need the GIL, and those of an AsyncClient also the event loop and its pool of threads. A function may
block any of these as long as its attempt lasts. So each has a deadline, and the Board gets the earliest.
"""

import asyncio
import contextlib
import math
import signal
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, NamedTuple

from witan import _children
from witan._handlers import log
from witan._watched_pool import WatchedPool
from witan._worker_board import BEAT_S, Board, Phase
from witan.attempts import Task

_IDLE_GIL_S = 60  # other code of the module may hold the GIL this long while no function runs
_QUIET_STOP_S = 25  # the warning should precede the SIGKILL of Kubernetes
_STOP_S = 1  # the cluster must learn of the stop before the sessions end, or it counts a crash


class _Call(NamedTuple):
    attempt: Task[Any]
    timeout: float  # by time.monotonic()
    caller: asyncio.Task[Any] | None

    def end(self) -> float:
        """A completion also ends an attempt, but its function may have more to do."""
        return 0 if self.attempt.remaining == 0 and not self.attempt._completes_itself else self.timeout


class Heartbeat:
    def __init__(self, board: Board, stop_worker: Callable[[], None]) -> None:
        self._board, self._stop_worker = board, stop_worker
        self._lock = threading.Lock()  # keeps the thread from replacing the deadline of a new call by an older one
        self._calls: dict[Task[Any], _Call] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._loop_probe: threading.Event | None = None  # set when the loop has run
        self._pool = WatchedPool()
        # The latest timeout among the cancelled calls, whose threads may still run in the pool.
        self._leftovers_end: float | None = None

    def start(self) -> None:
        threading.Thread(target=self._beat, name="witan-heartbeat", daemon=True).start()

    @contextlib.contextmanager
    def around_call(self, attempt: Task[Any]) -> Iterator[None]:
        """Moves the deadline at once, because the function may never release the GIL."""
        caller = None if self._loop is None else asyncio.current_task()
        call = _Call(attempt, time.monotonic() + attempt._inner.time_left(), caller)
        with self._lock:
            self._calls[attempt] = call
            self._board.last_attempt = attempt.key
            self._board.deadline = self._deadline()
        try:
            with self._pool.for_one_call():
                yield
        except asyncio.CancelledError:
            self._leftovers_end = max(self._leftovers_end or 0, call.end())
            raise
        finally:
            with self._lock:
                del self._calls[attempt]

    async def watch_loop_during(self, work: Awaitable[None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._loop.set_default_executor(self._pool)
        try:
            await work
        finally:
            self.begin_exit()

    def begin_exit(self) -> None:
        with self._lock:
            self._board.exits = True
            self._board.deadline = self._deadline()

    def _beat(self) -> None:
        stopping_s = 0.0
        while not self._board.must_leave:
            with self._lock:
                self._board.deadline = self._deadline()
                self._send_probe()
            # A function may replace the handler at any time.
            self._board.stops_at_hangup = signal.getsignal(signal.SIGHUP) is signal.getsignal(signal.SIGTERM)
            stopping_s += BEAT_S if self._board.stops else 0
            if stopping_s == _QUIET_STOP_S and self._calls:
                log.warning("waiting for running functions; a second signal ends them, and --grace limits this wait")
            time.sleep(BEAT_S)
        if self._board.phase < Phase.HANGS:
            self._stop_worker()
            time.sleep(_STOP_S)
        _children.end_all_clients()
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(Exception):
                stream.flush()
        self._board.has_left = True

    def _deadline(self) -> float:
        if self._board.exits:  # Python waits for the threads of pools. Other exit handlers may take any time.
            return math.inf if self._leftovers_end is None else self._leftovers_end
        return 0 if self._pool.is_clogged() else min(self._deadline_of_gil(), self._deadline_of_loop())

    def _deadline_of_gil(self) -> float:
        """Any running function may be the one that takes the GIL."""
        now = time.monotonic()
        return max(now + 1, max((call.timeout for call in self._calls.values()), default=now + _IDLE_GIL_S))

    def _deadline_of_loop(self) -> float:
        """If the blocking code runs below create_task() or gather(), its attempt is unknown, so any attempt counts."""
        if self._loop is None or self._loop_probe is None or self._loop_probe.is_set():
            return math.inf
        blocking = asyncio.current_task(self._loop)
        suspects = [call for call in self._calls.values() if call.caller is blocking] or self._calls.values()
        return min((call.end() for call in suspects), default=math.inf)

    def _send_probe(self) -> None:
        is_unanswered = self._loop_probe is not None and not self._loop_probe.is_set()
        if self._loop is None or self._board.exits or is_unanswered:
            return
        self._loop_probe = threading.Event()
        self._loop.call_soon_threadsafe(self._loop_probe.set)
