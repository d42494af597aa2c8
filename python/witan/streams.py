"""Stream: events as an iterator."""

import collections
import math
import time
from collections.abc import Callable, Iterable
from typing import Any, Generic, Self, TypeVar

from witan import _native, errors
from witan._codec import Duration, decode
from witan._explanations import explain
from witan._handle import Handle, checked, limit_of
from witan._modes import Async, Mode, complete
from witan._operations import operation

T = TypeVar("T")
_ACCEPT_S = 30


class Stream(Handle[Mode], Generic[T, Mode]):
    """Events for one reader, by `for`, `async for` or next(). A loop ends with close(). An error closes the stream.

    `with` waits up to 30 s until a server has answered the subscription, so that all later changes are part of it.
    The first read raises a refusal. With `keep_trying`, `with` waits without a limit.
    """

    _may_hold = False

    def __init__(
        self, owner: Handle[Mode], subscribe: Callable[[Any], _native.Channel], events_of: Callable[[Any], Iterable[T]]
    ) -> None:
        # A channel ends when its reader falls behind. `subscribe` then gets its last value, and first None.
        super().__init__(owner, subscribe(None))
        self._subscribe, self._events_of = subscribe, events_of
        self._last: Any = None
        self._is_closed = False
        self._events: collections.deque[T] = collections.deque()

    @operation
    async def next(self, timeout: Duration | None = None) -> T:
        """Returns the next event. No event is lost by a TimeoutError or a cancellation."""
        return await self._next(timeout)

    def _close(self) -> None:
        self._is_closed = True
        if (channel := self._object) is not None:
            super()._close()
            channel.close()
            self._events.clear()

    async def _begin(self) -> None:
        limit = math.inf if self._client._keeps_trying else _ACCEPT_S
        if self._last is None and await self._mode.read(self._inner, limit, peeks=True) is None:
            raise errors.TimeoutError(f"no server has accepted the subscription in {_ACCEPT_S} s")

    async def _next(self, timeout: Duration | None) -> T:
        deadline = time.monotonic() + limit_of(timeout)
        while not self._events:
            news = await self._mode.read(self._inner, deadline - time.monotonic())
            if news is None:
                raise errors.TimeoutError(f"there is no event after {limit_of(timeout):g} s")
            if news:
                self._add(news[0])
            elif self._object is not None:
                self._subscribe_again()
        return self._events.popleft()

    def _subscribe_again(self) -> None:
        """Another thread or a signal handler may close the stream meanwhile."""
        self._object = self._subscribe(self._last)
        if self._is_closed:
            self._close()

    def _add(self, value: Any) -> None:
        self._last = value
        try:
            self._events.extend(self._events_of(value))
        except errors.Error as error:
            explain(error, self._subject)
            self._close()
            raise

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        if isinstance(self._mode, Async):
            raise TypeError("use `async for` for the streams of an AsyncClient")
        try:
            return complete(self._next(None))
        except errors.ClosedError:
            raise StopIteration from None

    def __aiter__(self) -> Self:
        if not isinstance(self._mode, Async):
            raise TypeError("use `for` for the streams of a Client")
        return self

    async def __anext__(self) -> T:
        try:
            return await self._next(None)
        except errors.ClosedError:
            raise StopAsyncIteration from None


def one_event[T](kind: type[T]) -> Callable[[Any], list[T]]:
    """For a stream whose values are its events."""
    return lambda raw: [decode(kind, checked(raw))]
