"""Listeners: the user's functions for a loss or an end."""

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import Callable

from witan._handlers import Handler, check_handler, log, result_of, run_handler, signature_of
from witan._modes import Async, Blocking, complete

_running: set[asyncio.Task[None]] = set()  # a loop keeps only weak references to its tasks


def _warn_unless_callable_with(function: Callable[..., object], arguments: int) -> None:
    """Raises nothing, because a program with such a function works until the event."""
    try:
        signature = signature_of(function)
    except (TypeError, ValueError):  # some built-in functions have no signature
        return
    try:
        signature.bind(*range(arguments))
    except TypeError as error:
        name = getattr(function, "__qualname__", function)
        log.warning("the function %s will fail, because it is called with %d argument(s): %s", name, arguments, error)


class Listener:
    """Runs each call on a new thread, or as a task of the loop that has made this object. Any thread may call it.

    An object from outside a loop uses the loop of the client's latest wait, or else a new loop on the new thread.
    """

    def __init__(self, mode: Blocking | Async, function: Callable[..., object], arguments: int = 0) -> None:
        check_handler(mode, function)
        _warn_unless_callable_with(function, arguments)
        self._handler = Handler(function, lambda *arguments: result_of(function(*arguments)))
        self._mode = mode
        self._loop: asyncio.AbstractEventLoop | None = None
        with contextlib.suppress(RuntimeError):  # no loop runs
            self._loop = asyncio.get_running_loop() if isinstance(mode, Async) else None
        self._context = contextvars.copy_context()

    def __call__(self, *arguments: object) -> None:
        loop = (self._loop or self._mode._present_loop()) if isinstance(self._mode, Async) else None
        with contextlib.suppress(RuntimeError):  # the loop or the interpreter has ended
            if loop is None:
                # No daemon, because a program often exits right after a loss or an end.
                threading.Thread(target=self._run, args=arguments, name="witan-listener", daemon=False).start()
            else:
                loop.call_soon_threadsafe(self._start_task, *arguments)

    def _run(self, *arguments: object) -> None:
        run = asyncio.run if isinstance(self._mode, Async) else complete
        run(run_handler(self._handler, arguments))

    def _start_task(self, *arguments: object) -> None:
        task = asyncio.create_task(run_handler(self._handler, arguments), context=self._context.copy())
        _running.add(task)
        task.add_done_callback(_running.discard)


class Once:
    """An event that happens at most once. Each listener is called once, also if it comes after the event."""

    def __init__(self) -> None:
        self._chances = [None]  # pop() is atomic, so only one thread finds the item
        self._arguments: tuple[object, ...] | None = None
        self._listeners: list[Listener] = []

    @property
    def has_happened(self) -> bool:
        return not self._chances

    def listen(self, listener: Listener) -> None:
        self._listeners.append(listener)
        self._notify()

    def happen(self, *arguments: object, write_log: Callable[[], None]) -> None:
        """Does nothing after the first time. The log comes before the listeners, because one may end the process."""
        try:
            self._chances.pop()
        except IndexError:
            return
        try:
            write_log()
        finally:
            self._arguments = arguments
            self._notify()

    def _notify(self) -> None:
        with contextlib.suppress(IndexError):
            while self._arguments is not None:
                self._listeners.pop(0)(*self._arguments)
