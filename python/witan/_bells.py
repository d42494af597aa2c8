"""The descriptors that become readable when a channel has news. Their number does not grow with that of the waits."""

import asyncio
import contextlib
import contextvars
import os
import select
import threading
import weakref
from collections.abc import Callable
from typing import Any

from witan import _native

_LONGEST_SLEEP_S = 0.5
# A signal that another thread has received does not interrupt the sleep of the main thread, which runs its handler.
# That handler must stop a worker within the 0.25 s for which the worker defers a failure (docs/reference/tasks.md).
_LONGEST_SLEEP_OF_MAIN_S = 0.05
# Threads with a bell of their own wake up sooner. Further threads share one bell.
_MOST_OWN_BELLS = 32


def _new_bell() -> _native.Bell:
    return _native.Bell.make(os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK))


def _await_ring(bell: _native.Bell, seconds: float) -> None:
    poll = select.poll()
    poll.register(bell, select.POLLIN)
    poll.poll(seconds * 1000)


class _Switchboard:
    """One bell for many channels."""

    def __init__(self) -> None:
        self.bell = _new_bell()
        self._listeners: dict[int, list[Callable[[], None]]] = {}  # by the id of their channel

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


class LoopBell(_Switchboard):
    """The bell of one event loop, which owns it as a reader."""

    _of_loops: weakref.WeakValueDictionary[asyncio.AbstractEventLoop, LoopBell] = weakref.WeakValueDictionary()

    def __init__(self) -> None:
        super().__init__()
        self.runners: weakref.WeakSet[Any] = weakref.WeakSet()  # whose handlers need this loop

    def __del__(self) -> None:
        """The loop was closed, so no handler of its Runners can run any more."""
        for runner in getattr(self, "runners", ()):
            runner.stop()

    @classmethod
    def current(cls) -> LoopBell:
        loop = asyncio.get_running_loop()
        own = cls._of_loops.get(loop)
        if own is None:
            own = cls._of_loops[loop] = cls()
            # A reader keeps the context variables of its creator, which may be those of one request.
            contextvars.Context().run(loop.add_reader, own.bell.fileno(), own._notify)
        return own


class _SharedBell(_Switchboard):
    """Has a thread while it has listeners."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.RLock()  # reentrant, because a signal handler may wait during another wait
        self._has_thread = False

    def listen(self, channel: _native.Channel, listener: Callable[[], None]) -> None:
        with self._lock:
            super().listen(channel, listener)
            if not self._has_thread:
                with contextlib.suppress(RuntimeError):  # without the thread, a wait looks again after its sleep
                    threading.Thread(target=self._serve, name="witan-bell", daemon=True).start()
                    self._has_thread = True

    def forget(self, channel: _native.Channel, listener: Callable[[], None]) -> None:
        with self._lock:
            super().forget(channel, listener)

    def _serve(self) -> None:
        while True:
            _await_ring(self.bell, _LONGEST_SLEEP_S)
            self._notify()
            with self._lock:
                if not self._listeners:
                    self._has_thread = False
                    return


class _ProcessBells:
    def __init__(self) -> None:
        # None: the bell is made at its first use. append() and pop() are atomic.
        self.spare: list[_native.Bell | None] = [None] * _MOST_OWN_BELLS
        self.shared = _SharedBell()


_by_process: dict[int, _ProcessBells] = {}  # a forked child must not silence the bells of its parent


class Sleeper:
    """Lets one thread sleep until a channel rings `bell`. Needs end()."""

    def __init__(self, channel: _native.Channel) -> None:
        process = os.getpid()
        self._bells = _by_process.get(process) or _by_process.setdefault(process, _ProcessBells())
        self._channel = channel
        self._rung: threading.Event | None = None  # only with the shared bell
        try:
            self.bell = self._bells.spare.pop() or _new_bell()
        except (IndexError, OSError):
            self.bell, self._rung = self._bells.shared.bell, threading.Event()
            self._bells.shared.listen(channel, self._rung.set)

    def sleep(self, seconds: float) -> None:
        """May return early, also without a ring."""
        is_main = threading.get_ident() == threading.main_thread().ident
        seconds = min(seconds, _LONGEST_SLEEP_OF_MAIN_S if is_main else _LONGEST_SLEEP_S)
        if self._rung is None:
            _await_ring(self.bell, seconds)
            self.bell.silence()
        else:
            self._rung.wait(seconds)
            self._rung.clear()

    def end(self) -> None:
        if self._rung is None:
            self._bells.spare.append(self.bell)
        else:
            self._bells.shared.forget(self._channel, self._rung.set)
