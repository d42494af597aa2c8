"""Runner: a worker, a participant or a controller."""

import asyncio
from collections.abc import Callable
from typing import Self

from witan import _native, errors
from witan._codec import Duration
from witan._handle import Handle, checked, limit_of, operation
from witan._handlers import Handlers, log
from witan._modes import Async, LoopBell, Mode

_QUIET_STOP_S = 2  # a longer stop is explained in the log


class Runner(Handle[Mode]):
    """Runs once, over any number of lost leases: in run(), or in the background during a `with` block.

    Ctrl-C, a cancellation and the end of the block stop it, and wait for its handlers. A second Ctrl-C or cancellation
    ends that wait.
    """

    def __init__(self, owner: Handle[Mode], start: Callable[[Handlers], _native.Channel]) -> None:
        super().__init__(owner, start)
        self._outcome: _native.Channel | None = None
        self._stops = False
        self._guard: asyncio.Task[None] | None = None  # during `async with`

    @operation
    async def run(self) -> None:
        """Returns after stop(). Raises the error that ends the work earlier, such as a missing right."""
        await self._begin()
        try:
            await self._has_ended(None)
        except GeneratorExit:
            raise
        except BaseException as interruption:
            if not isinstance(interruption, errors.Error):
                await self._finish_quietly()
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

    def close(self) -> None:
        self.stop()
        super().close()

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
                await self._finish_quietly()
            raise

    async def _begin(self) -> None:
        if self._outcome is not None:
            raise errors.RefusedError("a Runner runs only once; make a new one")
        with Handlers(self._mode) as handlers:
            self._outcome = self._inner(handlers)
        if isinstance(self._mode, Async):
            LoopBell.current().runners.add(self)
        if self._stops:
            self.stop()

    async def _has_ended(self, timeout: Duration | None) -> bool:
        if self._outcome is None:
            raise errors.RefusedError("the Runner has not started; use run() or `with`")
        news = await self._mode.read(self._outcome, limit_of(timeout), peeks=True)
        if news:
            checked(news[0])
        return news is not None

    async def _finish(self) -> None:
        self.stop()
        if self._guard is not None:
            self._guard.cancel()
            self._guard = None
        if not await self._has_ended(_QUIET_STOP_S):
            log.warning("waiting for the running handlers; Ctrl-C ends the wait")
            await self._has_ended(None)

    async def _finish_quietly(self) -> None:
        """An error must not replace the interruption."""
        try:
            await self._finish()
        except errors.Error as error:
            log.warning("the stop has failed: %s", error)
