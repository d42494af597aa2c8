"""Runs the user's functions for the library: on daemon threads, or as tasks of the event loop."""

import annotationlib
import asyncio
import contextlib
import contextvars
import inspect
import logging
import threading
import weakref
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from witan import _log, _native, errors
from witan._bells import LoopBell
from witan._codec import Data, decode
from witan._failure_texts import describe
from witan._modes import Async, Blocking, complete

type Returns[T] = T | Awaitable[T]
# Converts the arguments of the library, calls the user's function, and converts its result.
Adapter = Callable[..., Awaitable[object]]

log = _log.log


class Handler(NamedTuple):
    function: object  # the user's, for the log
    adapter: Adapter
    may_refuse: bool = False  # a witan.Error is a usual answer
    logs_itself: bool = False  # the adapter logs the exceptions of the function


def check_handler(mode: Blocking | Async, handler: object) -> None:
    if not callable(handler):
        raise TypeError(f"expected a function, not {type(handler).__name__}")
    if isinstance(mode, Blocking) and inspect.iscoroutinefunction(handler):
        raise TypeError("an `async def` handler needs an AsyncClient")


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Evaluates no annotation, because an annotation may be valid only for type checkers."""
    return inspect.signature(function, follow_wrapped=False, annotation_format=annotationlib.Format.STRING)


def is_cancellation(error: BaseException) -> bool:
    """Whether the running handler was cancelled. A CancelledError of something that it awaits is its own failure."""
    if not isinstance(error, asyncio.CancelledError):
        return False
    try:
        task = asyncio.current_task()
    except RuntimeError:  # a blocking handler has no loop
        return False
    return task is not None and task.cancelling() > 0


async def result_of[T](returned: Returns[T]) -> T:
    return await returned if isinstance(returned, Awaitable) else returned


async def body_of(returned: Returns[Data | None]) -> Data:
    body: Data | None = await result_of(returned)
    if not isinstance(body, str | bytes | bytearray | memoryview | None):
        raise TypeError(f"a handler returns str, bytes or None, and not {type(body).__name__}")
    return b"" if body is None else body


def serve_channel(mode: Blocking | Async, channel: _native.Channel, handler: Handler) -> None:
    """Questions run at the same time, as many as the library asks. Notifications run one after the other."""
    (_Threads if isinstance(mode, Blocking) else _Tasks)(channel, handler).start()


async def run_handler(handler: Handler, call: _native.Question | tuple[Any, ...]) -> None:
    try:
        if isinstance(call, tuple):
            await handler.adapter(*call)
        else:
            call.answer(await handler.adapter(*call.arguments()))
    except GeneratorExit:
        raise
    except BaseException as error:
        if not isinstance(call, tuple):
            kind = next((kind for kind in errors.BY_CODE if isinstance(error, kind)), errors.UnknownError)
            call.fail(errors.BY_CODE.index(kind), describe(error))
        if is_cancellation(error) or isinstance(error, KeyboardInterrupt):
            raise
        if handler.logs_itself:
            return
        level = logging.INFO if handler.may_refuse and isinstance(error, errors.Error) else logging.ERROR
        name = getattr(handler.function, "__qualname__", handler.function)
        log.log(level, "the handler %s has failed", name, exc_info=True)


class _Threads:
    """One thread waits at the channel. It answers a question itself, after it has left its place to another thread."""

    def __init__(self, channel: _native.Channel, handler: Handler) -> None:
        self._channel, self._handler = channel, handler
        self._place = threading.Lock()
        self._idle: list[None] = []  # an item for each thread without a question; append() and pop() are atomic

    def start(self) -> None:
        threading.Thread(target=self._serve, name="witan-handler", daemon=True).start()

    def _serve(self) -> None:
        while (question := self._next_question()) is not None:
            complete(run_handler(self._handler, question))

    def _next_question(self) -> _native.Question | None:
        self._idle.append(None)
        with self._place:
            while (news := complete(Blocking().read(self._channel))) and isinstance(news[0], tuple):
                complete(run_handler(self._handler, news[0]))
            self._idle.pop()
            if news and not self._idle:
                with contextlib.suppress(RuntimeError):  # without a further thread, the next question waits
                    self.start()
            return news[0] if news else None


class _Tasks:
    """Is no task itself, so that a participant can still step down after asyncio.run() has cancelled all tasks."""

    def __init__(self, channel: _native.Channel, handler: Handler) -> None:
        self._channel, self._handler = channel, handler
        self._bell = weakref.proxy(LoopBell.current())  # owns this object, so that the channel closes with the loop
        self._running: set[asyncio.Task[None]] = set()
        self._order = asyncio.Lock()
        self._context = contextvars.copy_context()  # of the starter; each call gets a copy

    def start(self) -> None:
        self._bell.listen(self._channel, self._on_news)
        self._on_news()

    def _on_news(self) -> None:
        while news := _native.read(self._channel, self._bell.bell, False):
            task = asyncio.create_task(self._serve(news[0]), context=self._context.copy())
            self._running.add(task)
            task.add_done_callback(self._running.discard)
        if news is not None:
            self._bell.forget(self._channel, self._on_news)

    async def _serve(self, call: _native.Question | tuple[Any, ...]) -> None:
        async with self._order if isinstance(call, tuple) else contextlib.nullcontext():
            await run_handler(self._handler, call)


class Handlers(contextlib.AbstractContextManager["Handlers"]):
    """Serves the functions of one native call, and ends their service if that call raises an exception."""

    def __init__(self, mode: Blocking | Async) -> None:
        self._mode = mode
        self._channels: list[_native.Channel] = []

    def serve(
        self, function: object, adapter: Adapter, *, may_refuse: bool = False, logs_itself: bool = False
    ) -> _native.Channel:
        """Returns the channel that stands for the user's function. The service ends when the library drops it."""
        check_handler(self._mode, function)
        self._channels.append(_native.Channel.make())
        serve_channel(self._mode, self._channels[-1], Handler(function, adapter, may_refuse, logs_itself))
        return self._channels[-1]

    def decoding(self, function: Callable[..., object] | None, *kinds: Any) -> _native.Channel | None:
        """The same for an optional function whose arguments are records or plain values."""
        if function is None:
            return None
        return self.serve(function, lambda *raw: result_of(function(*map(decode, kinds, raw, strict=False))))

    def __exit__(self, kind: object, *rest: object) -> None:
        for channel in self._channels if kind is not None else ():
            channel.close()
