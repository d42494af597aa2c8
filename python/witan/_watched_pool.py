"""WatchedPool: the pool of an event loop, which knows whether cancelled calls have left all of its threads behind."""

import asyncio
import contextlib
import contextvars
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import ParamSpec, TypeVar

_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")
_THREADS = min(32, (os.cpu_count() or 1) + 4)  # as in the pool that asyncio makes
# Belongs to the present call of a task's function, and is set at the cancellation of that call.
_cancelled: contextvars.ContextVar[threading.Event | None] = contextvars.ContextVar("cancelled", default=None)


class WatchedPool(ThreadPoolExecutor):
    def __init__(self) -> None:
        super().__init__(_THREADS, thread_name_prefix="asyncio")
        self._running: dict[int, threading.Event | None] = {}  # by thread

    @contextlib.contextmanager
    def for_one_call(self) -> Iterator[None]:
        cancelled = threading.Event()
        token = _cancelled.set(cancelled)
        try:
            yield
        except asyncio.CancelledError:
            cancelled.set()
            raise
        finally:
            _cancelled.reset(token)

    def submit(
        self, function: Callable[_Arguments, _Result], /, *args: _Arguments.args, **kwargs: _Arguments.kwargs
    ) -> Future[_Result]:
        cancelled = _cancelled.get()

        def run() -> _Result:
            self._running[threading.get_ident()] = cancelled
            try:
                return function(*args, **kwargs)
            finally:
                del self._running[threading.get_ident()]

        return super().submit(run)

    def is_clogged(self) -> bool:
        return sum(each is not None and each.is_set() for each in self._running.copy().values()) == _THREADS
