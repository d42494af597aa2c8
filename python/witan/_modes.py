"""The two ways to wait for a channel of python/native/mailbox.h.

Each operation is written once, as a coroutine. In the mode Blocking that coroutine never suspends.
"""

import asyncio
import math
import os
import select
import time
import weakref
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, TypeVar

from witan import _native

T = TypeVar("T")
News = tuple[Any, ...] | None  # one value; empty: the channel has ended; None: the time is over

# A signal that another thread has received does not interrupt the main thread's poll().
_LONGEST_POLL_S = 0.5
# Each wait has a bell of its own, because a signal handler may wait during another wait.
_spare_bells: list[_native.Bell] = []
os.register_at_fork(after_in_child=_spare_bells.clear)


def _new_bell() -> _native.Bell:
    return _native.Bell.make(os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK))


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine of the mode Blocking."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    coroutine.close()
    raise TypeError("only the handlers of an AsyncClient can await")


class Blocking:
    """The mode of a Client and its objects: a call returns its result."""

    async def read(self, channel: _native.Channel, timeout: float = math.inf, peeks: bool = False) -> News:
        """Waits for the next value of the channel."""
        try:
            bell = _spare_bells.pop()
        except IndexError:
            bell = _new_bell()
        poll = select.poll()
        poll.register(bell, select.POLLIN)
        deadline = time.monotonic() + timeout
        while (news := _native.read(channel, bell, peeks)) is None and (left := deadline - time.monotonic()) > 0:
            poll.poll(min(left, _LONGEST_POLL_S) * 1000)
            bell.silence()
        _spare_bells.append(bell)
        return news


class LoopBell:
    """The bell of one event loop, which owns it as a reader."""

    _of_loops: "weakref.WeakValueDictionary[asyncio.AbstractEventLoop, LoopBell]" = weakref.WeakValueDictionary()

    def __init__(self) -> None:
        self.bell = _new_bell()
        self._listeners: dict[int, list[Callable[[], None]]] = {}  # by the id of their channel
        self.runners: weakref.WeakSet[Any] = weakref.WeakSet()  # whose handlers need this loop

    def __del__(self) -> None:
        for runner in getattr(self, "runners", ()):
            runner.stop()

    @classmethod
    def current(cls) -> "LoopBell":
        loop = asyncio.get_running_loop()
        own = cls._of_loops.get(loop)
        if own is None:
            own = cls._of_loops[loop] = cls()
            loop.add_reader(own.bell.fileno(), own._notify)
        return own

    def listen(self, channel: _native.Channel, listener: Callable[[], None]) -> None:
        self._listeners.setdefault(channel.id(), []).append(listener)

    def forget(self, channel: _native.Channel, listener: Callable[[], None]) -> None:
        listeners = self._listeners[channel.id()]
        listeners.remove(listener)
        if not listeners:
            del self._listeners[channel.id()]

    def _notify(self) -> None:
        for channel_id in self.bell.silence():
            for listener in list(self._listeners.get(channel_id, ())):
                listener()


class Async:
    """The mode of an AsyncClient and its objects: a call that waits is awaited."""

    async def read(self, channel: _native.Channel, timeout: float = math.inf, peeks: bool = False) -> News:
        """Waits for the next value of the channel."""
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
            return None
        finally:
            own.forget(channel, rung.set)


if TYPE_CHECKING:
    import typing_extensions

    Mode = typing_extensions.TypeVar("Mode", bound=Blocking | Async, default=Blocking)
else:
    Mode = TypeVar("Mode", bound=Blocking | Async)
