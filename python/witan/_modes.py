"""The two ways to wait for a channel of python/native/mailbox.h.

Each operation is written once, as a coroutine. In the mode Blocking that coroutine never suspends.
"""

import asyncio
import math
import time
import weakref
from collections.abc import Coroutine
from typing import Any, TypeVar

from witan import _native
from witan._bells import LoopBell, Sleeper

News = tuple[Any, ...] | None  # one value; empty: the channel has ended; None: the time is over


def complete[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine of the mode Blocking."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    coroutine.close()
    raise TypeError("only the handlers of an AsyncClient can await")


def time_until(deadline: float) -> float:
    return max(deadline - time.monotonic(), 0)


class Blocking:
    """The mode of a Client and its objects: a call returns its result."""

    async def read(self, channel: _native.Channel, timeout: float = math.inf, peeks: bool = False) -> News:
        """Waits for the next value of the channel."""
        deadline = time.monotonic() + timeout
        sleeper = Sleeper(channel)
        try:
            while (news := _native.read(channel, sleeper.bell, peeks)) is None and (left := time_until(deadline)) > 0:
                sleeper.sleep(left)
            return news
        finally:
            sleeper.end()


class Async:
    """The mode of an AsyncClient and its objects: a call that waits is awaited."""

    _latest_loop: weakref.ref[asyncio.AbstractEventLoop] | None = None

    def _present_loop(self) -> asyncio.AbstractEventLoop | None:
        """Returns the loop of the client's latest wait, unless that loop is closed."""
        loop = self._latest_loop() if self._latest_loop else None
        return None if loop is None or loop.is_closed() else loop

    async def read(self, channel: _native.Channel, timeout: float = math.inf, peeks: bool = False) -> News:
        """Waits for the next value of the channel."""
        self._latest_loop = weakref.ref(asyncio.get_running_loop())
        own = LoopBell.current()
        rung = asyncio.Event()
        own.listen(channel, rung.set)
        try:
            async with asyncio.timeout(None if timeout == math.inf else timeout):
                while (news := _native.read(channel, own.bell, peeks)) is None:
                    await rung.wait()
                    rung.clear()
                return news
        except TimeoutError:
            return _native.read(channel, own.bell, peeks)  # a blocked loop runs the timer before the reader
        finally:
            own.forget(channel, rung.set)


Mode = TypeVar("Mode", bound=Blocking | Async, default=Blocking)
