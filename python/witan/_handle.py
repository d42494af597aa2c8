"""Handle: the base of the objects that wrap an object of the C++ library. @operation: their calls that wait."""

from __future__ import annotations

import functools
import math
import weakref
from collections.abc import Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, Protocol, Self, TypeVar, cast, overload

from witan import _native, errors
from witan._codec import Duration, expect, seconds
from witan._modes import Async, Blocking, Mode, complete

T = TypeVar("T")
P = ParamSpec("P")


class Handle(Generic[Mode]):
    """Ends with close(), with its `with` block, with its owner, or with the last reference."""

    def __init__(self, owner: Handle[Mode] | Mode, native: Any) -> None:
        self._owner = owner
        self._mode: Mode = owner._mode if isinstance(owner, Handle) else owner
        self._object = native  # None after close(). A local variable would keep the object in a traceback
        self._children: set[weakref.ref[Handle[Mode]]] = set()
        self._calls: set[_native.Channel] = set()
        if isinstance(owner, Handle):
            owner._children.add(weakref.ref(self, owner._children.discard))
            if owner._object is None:
                self._object = None

    def close(self) -> None:
        """Ends this object and all that it has made, in the background. Their waiting calls raise ClosedError."""
        self._object = None
        for channel in self._calls.copy():
            channel.close()
        for reference in self._children.copy():
            if (child := reference()) is not None:
                child.close()

    @property
    def _inner(self) -> Any:
        if (native := self._object) is None:
            raise self._closed()
        return native

    def _closed(self) -> errors.Error:
        return errors.ClosedError(f"the {type(self).__name__} is closed")

    async def _result(self, channel: _native.Channel, timeout: Duration | None = None) -> Any:
        """Waits for the only value of a call. An interruption ends the call, and releases what it has won."""
        try:
            self._calls.add(channel)
            news = () if self._object is None else await self._mode.read(channel, limit_of(timeout))
        finally:
            channel.close()
            self._calls.discard(channel)
        if news is None:
            raise errors.TimeoutError(f"there is no result after {limit_of(timeout):g} s")
        if not news:
            raise Handle._closed(self)
        return checked(news[0])

    async def _ready(self, channel: _native.Channel) -> Self:
        """Waits for the first call of a new object, and closes the object if that call fails."""
        try:
            await self._result(channel)
        except BaseException:
            self.close()
            raise
        return self

    async def _begin(self) -> None:
        """Runs before a `with` block."""

    async def _finish(self) -> None:
        """Runs after a `with` block, before close()."""

    async def _enter(self, mode: type) -> Self:
        try:
            if not isinstance(self._mode, mode):
                raise TypeError("use `with` for the objects of a Client, and `async with` for those of an AsyncClient")
            if self._object is None:
                raise self._closed()
            await self._begin()
        except BaseException:
            self.close()
            raise
        return self

    def __enter__(self) -> Self:
        return complete(self._enter(Blocking))

    def __exit__(self, *exception: object) -> None:
        complete(self.__aexit__())

    async def __aenter__(self) -> Self:
        return await self._enter(Async)

    async def __aexit__(self, *exception: object) -> None:
        try:
            await self._finish()
        finally:
            self.close()

    def __reduce__(self) -> str:
        raise TypeError(f"a {type(self).__name__} cannot be copied or pickled; each process needs its own client")


def inner_of(handle: object) -> Any:
    return None if handle is None else expect(Handle, handle)._inner


def limit_of(timeout: Duration | None) -> float:
    return math.inf if timeout is None else seconds(timeout)


def checked(value: Any) -> Any:
    """Raises a copy of an error, so that its traceback makes no cycle that would keep the caller's locks."""
    if isinstance(value, errors.Error):
        raise type(value)(*value.args)
    return value


class Pending(Coroutine[Any, Any, T]):
    """A call in the mode Async. `async with call` is short for `async with await call`."""

    def __init__(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self._coroutine = coroutine
        self._entered: Any = None

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, T]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> T:
        self._entered = expect(Handle, await self._coroutine)
        return cast(T, await self._entered.__aenter__())

    async def __aexit__(self, *exception: object) -> None:
        await self._entered.__aexit__(*exception)

    if not TYPE_CHECKING:

        def __enter__(self, *_: object) -> None:
            self.close()
            raise TypeError("use `async with` for the calls of an AsyncClient")

        __exit__ = __enter__


class Operation(Protocol[P, T]):
    """Tells type checkers the result of an operation in each mode."""

    @overload
    def __get__(self, handle: Handle[Blocking], owner: object, /) -> Callable[P, T]: ...
    @overload
    def __get__(self, handle: Handle[Async], owner: object, /) -> Callable[P, Pending[T]]: ...


def operation(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Operation[P, T]:
    @functools.wraps(method)
    def start(self: Handle[Any], /, *arguments: P.args, **named: P.kwargs) -> T | Pending[T]:
        coroutine = method(self, *arguments, **named)
        return complete(coroutine) if isinstance(self._mode, Blocking) else Pending(coroutine)

    return cast(Operation[P, T], start)
