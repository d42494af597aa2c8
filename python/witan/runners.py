"""Runner: a worker, a participant or a controller."""

import asyncio
import os
import time
from collections.abc import Callable
from typing import NamedTuple, Self, TypeVar

from witan import _native, errors
from witan._bells import LoopBell
from witan._codec import Duration
from witan._endings import Ending
from witan._handle import Handle, checked, limit_of
from witan._handlers import Handlers, log
from witan._listeners import Listener, Once
from witan._modes import Async, Blocking, Mode, complete, time_until
from witan._operations import operation

OnEnd = TypeVar("OnEnd", bound=Callable[[errors.Error | None], object])
_QUIET_S = 2  # a longer start or stop is explained in the log


class Run(NamedTuple):
    """The native side of a Runner."""

    outcome: _native.Channel
    started: _native.Channel  # gets a value when the cluster has accepted the Runner; else ends, or gets an error


class Runner(Handle[Mode]):
    """Runs once, over any number of lost leases: in run(), or in the background during a `with` block.

    The entry of the block raises the error of a start that fails within 2 s. A later error is logged at once, and
    raised at the end of the block. Ctrl-C, a cancellation and the end of the block stop the Runner, and wait for its
    handlers. A second Ctrl-C or cancellation ends that wait.
    """

    # The work runs in the C++ library, and its end arrives on the channel `_outcome`. There are two lifecycles:
    # - run() calls _start(), and waits for the outcome.
    # - In a `with` block, Handle calls the hooks: _begin() at the entry; _finish(), _add_to() and _close() at the exit.
    # Handle keeps `start` as `_object`, which is None after close(). `_inner` returns `start`, or raises ClosedError.

    def __init__(self, owner: Handle[Mode], name: str, start: Callable[[Handlers], Run]) -> None:
        super().__init__(owner, start)  # in place of a native object, so that close() drops the handler
        self._name = name  # for the log
        self._outcome: _native.Channel | None = None
        self._stops = False
        self._is_in_block = False
        self._end = Once()
        self._guard: asyncio.Task[None] | None = None  # during `async with`

    @operation
    async def run(self) -> None:
        """Returns after stop(). Raises the error that ends the work earlier, such as a RefusedError at the start."""
        self._start()
        try:
            await self._has_ended(None)
        except GeneratorExit:
            raise
        except BaseException as interruption:
            if not isinstance(interruption, errors.Error):
                await self._finish(has_failed=True)
            raise

    @operation
    async def wait(self, timeout: Duration | None = None) -> bool:
        """Within a `with` block: returns whether the work has ended in time, or raises its error."""
        return await self._has_ended(timeout)

    def stop(self) -> None:
        """Asks for the end, and does not wait. Any thread, handler or signal handler may call it."""
        self._stops = True
        if self._outcome is not None:
            self._outcome.request_stop()

    def on_end(self, function: OnEnd) -> OnEnd:
        """A decorator for a function that gets the error that has ended the work, or None after a stop."""
        self._end.listen(Listener(self._mode, function, arguments=1))
        return function

    def _close(self) -> None:
        self.stop()
        super()._close()

    def _add_to(self, ending: Ending) -> None:
        # The Ending waits for the outcome before it closes sessions, because a stopping Runner needs its session.
        if self._outcome is not None:
            ending.runs.append(self._outcome)

    async def __aenter__(self) -> Self:
        await super().__aenter__()
        self._guard = asyncio.create_task(self._finish_with_loop())
        return self

    async def _finish_with_loop(self) -> None:
        """asyncio.run() cancels its tasks only once. Without this one, a handler that starts later would never end."""
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            if self._guard is not None:
                self._guard = None
                await self._finish(has_failed=True)
            raise

    async def _enter(self, mode: type) -> Self:
        if self._object is not None:
            self._refuse_second_run()  # before the base class, which would close the running Runner
        return await super()._enter(mode)

    def _refuse_second_run(self) -> None:
        if self._outcome is not None:
            raise errors.RefusedError("a Runner runs only once; make a new one")

    def _start(self) -> _native.Channel:
        """Returns Run.started."""
        self._refuse_second_run()
        # The handlers are served beyond this block, which ends their service only if the start raises an exception.
        with Handlers(self._mode) as handlers:
            run: Run = self._inner(handlers)
        self._outcome = run.outcome
        self._process = os.getpid()  # a Runner from before a fork belongs to the process that starts it
        self._client._notify("of_end", run.outcome, self._report_end)
        if isinstance(self._mode, Async):
            LoopBell.current().runners.add(self)  # stops the Runner when the event loop is closed
        if self._stops:
            self.stop()
        return run.started

    async def _begin(self) -> None:
        """The block also begins without a server, because a program must be able to start during an outage."""
        deadline = time.monotonic() + _QUIET_S
        started = self._start()
        try:
            news = await self._mode.read(started, _QUIET_S)
        except (asyncio.CancelledError, KeyboardInterrupt):
            await self._finish(has_failed=True)
            raise
        has_started = bool(news and not isinstance(news[0], errors.Error))
        if not has_started and not await self._has_ended(time_until(deadline)):
            log.warning("%s has not started after %d s, and keeps trying", self._name, _QUIET_S)
        # An error before the next line is raised here, and a later one is logged.
        self._is_in_block = True
        checked(self._error(), self._subject)

    def _error(self) -> errors.Error | None:
        """Does not wait."""
        news = self._outcome and complete(Blocking().read(self._outcome, 0, peeks=True))
        return news[0] if news else None

    def _report_end(self) -> None:
        error = self._error()
        self._end.happen(error, write_log=lambda: self._log_end(error))

    def _log_end(self, error: errors.Error | None) -> None:
        if error is not None and self._is_in_block:
            log.error("%s has ended: %s", self._name, error)

    async def _has_ended(self, timeout: Duration | None) -> bool:
        if self._outcome is None:
            raise errors.RefusedError("the Runner has not started; use run() or `with`")
        news = await self._mode.read(self._outcome, limit_of(timeout), peeks=True)
        if news:
            self._report_end()  # the notice "of_end" has only a weak reference, and may come too late
            checked(news[0], self._subject)
        return news is not None

    async def _finish(self, has_failed: bool) -> None:
        """The Runner's error must not replace an interruption, or another exception of the block."""
        try:
            await self._stop_and_wait()
        except errors.Error as error:
            if not has_failed:
                raise
            log.warning("%s has failed: %s", self._name, error)

    async def _stop_and_wait(self) -> None:
        self._is_in_block = False
        self.stop()
        if self._guard is not None:
            self._guard.cancel()
            self._guard = None
        if not await self._has_ended(_QUIET_S):
            log.warning("waiting for the running handlers; Ctrl-C ends the wait")
            await self._has_ended(None)
