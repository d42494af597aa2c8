"""Handle: the base of the objects that wrap an object of the C++ library.

Handles form a tree below their client. A `with` block ends in four steps, of which close() has the middle two:
1. _finish() does what needs the living object, such as leaving a group in order.
2. _ending() collects what step 4 waits for, by _add_to() of all descendants.
3. _close() drops the native objects, whose destructors start the releases.
4. The Ending waits for the cluster.
"""

from __future__ import annotations

import contextlib
import copy
import math
import os
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, Self, overload

from witan import _native, errors
from witan._codec import Data, Duration, expect, seconds
from witan._endings import Ending
from witan._explanations import Subject, explain
from witan._handlers import log
from witan._modes import Async, Blocking, Mode, complete, time_until
from witan._operations import InMode

# The first use of an inherited view waits this long for a server, as a request does by default.
FOLLOW_AGAIN_S = 5
# A refused view repeats its last error at once. The look sends no request.
_LOOK_AGAIN_S = 0.25
_NO_PROCESS = 0


class Handle(InMode[Mode]):
    """Ends with close(), with its `with` block, with its owner, or, unless it is a Holding, with the last reference.

    The end of the block waits up to 2 s until the cluster has released all that the object holds.
    """

    _may_hold = True  # False: neither the object nor its children have anything in the cluster
    # Makes the native object from the native client. None: after a fork, the object stays the parent's.
    _remake: Callable[[Any], Any] | None = None

    def __init__(self, owner: Handle[Mode] | Mode, native: Any) -> None:
        self._owner = owner
        self._mode = owner._mode if isinstance(owner, Handle) else owner
        self._object = native  # None after close(). A local variable would keep the object in a traceback
        self._process = os.getpid()  # has made _object
        self._revivals: dict[int, threading.RLock] = {}  # by process, because a fork may copy a held lock
        self._children: set[weakref.ref[Handle[Mode]]] = set()
        self._calls: set[_native.Channel] = set()
        self._subject: Data | None = owner._subject if isinstance(owner, Handle) else None  # see _about()
        if isinstance(owner, Handle):
            owner._children.add(weakref.ref(self, owner._children.discard))
            if owner._object is None:
                self._object = None

    @overload
    def close(self: Handle[Blocking], *, wait: bool = False) -> None: ...
    @overload
    def close(self: Handle[Async]) -> Awaitable[None]: ...
    @overload
    def close(self) -> Awaitable[None] | None: ...
    def close(self, *, wait: bool = False) -> Awaitable[None] | None:
        """Ends this object and all that it has made, in the background. Their waiting calls raise ClosedError.

        `wait`, or an `await` of the result with an AsyncClient, waits as the end of a `with` block does.
        """
        return self._end_by(self._close, wait)

    def _end_by(self, end: Callable[[], None], wait: bool) -> Ending | None:
        if wait and isinstance(self._mode, Async):
            raise TypeError("use `await` in place of `wait` for the objects of an AsyncClient")
        ending = self._ending()
        end()
        if wait:
            complete(ending.wait())
        if isinstance(self._mode, Blocking):
            return None
        ending.drop_sessions()  # the program may keep the result and never await it
        return ending

    def _close(self) -> None:
        self._object = None
        for channel in self._calls.copy():
            channel.close()
        for child in self._living_children():
            child._close()

    def _postpone(self) -> Self:
        """Leaves the native object to `_remake`, which runs at the first use as in a forked child."""
        if self._object is not None:
            self._process = _NO_PROCESS
        return self

    def _about(self, subject: Data) -> Self:
        """Sets the key or name for the errors of this object, and of the objects that it makes."""
        self._subject = subject
        return self

    def _living_children(self) -> Iterator[Handle[Mode]]:
        return (child for reference in self._children.copy() if (child := reference()) is not None)

    def _ending(self) -> Ending:
        ending = Ending(self._mode, type(self).__name__)
        if self._may_hold and not self._is_inherited:
            ending.client = self._client._object
            self._add_to(ending)
        return ending

    def _add_to(self, ending: Ending) -> None:
        """Adds the sessions and Runners among this object and its descendants."""
        for child in self._living_children():
            if not child._is_inherited:
                child._add_to(ending)

    @property
    def _client(self) -> Any:
        """The first of the owners."""
        return self._owner._client if isinstance(self._owner, Handle) else self

    @property
    def _raises_on_loss(self) -> bool:
        """The option of the Session among the owners."""
        return isinstance(self._owner, Handle) and self._owner._raises_on_loss

    @property
    def _is_inherited(self) -> bool:
        return self._process != os.getpid()

    @property
    def _inner(self) -> Any:
        """The native object."""
        self._revive_if_inherited()
        if (native := self._object) is None:
            raise self._closed()
        return native

    def _revive_if_inherited(self) -> None:
        """At the first use in a forked child, one thread makes a new native object, if the class allows that."""
        if self._remake is not None and self._is_inherited:
            with self._revivals.setdefault(os.getpid(), threading.RLock()):
                if self._is_inherited and self._object is not None:
                    self._revive(self._remake)
                    self._process = os.getpid()

    def _revive(self, remake: Callable[[Any], Any]) -> None:
        """Blocks also in the mode Async, because the readers of a view are no coroutines."""
        self._object = remake(self._client._inner)
        if (first_view := self._first_view()) is not None:
            with contextlib.closing(first_view):
                complete(Blocking().read(first_view, FOLLOW_AGAIN_S))

    def _first_view(self) -> _native.Channel | None:
        """A view returns a channel that gets a value when `_object` has read its keys."""
        return None

    def _closed(self) -> errors.Error:
        return errors.ClosedError(f"the {type(self).__name__} is closed")

    async def _result(self, channel: _native.Channel, timeout: Duration | None = None, about: Subject = None) -> Any:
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
        return checked(news[0], self._subject if about is None else about)

    async def _ready(self, timeout: Duration | None) -> Self:
        """Waits for the start of a new object, and closes the object if the start fails for good."""
        try:
            await self._start_within(limit_of(timeout))
        except BaseException:
            self._close()
            raise
        return self

    async def _start_within(self, limit: float) -> None:
        deadline = time.monotonic() + limit
        while True:
            try:
                return await self._confirm_start(limit)
            except errors.Error as error:
                if not self._waits_after(error):
                    raise
                if time_until(deadline) <= _LOOK_AGAIN_S:
                    kind = type(self).__name__
                    return log.warning("the %s of %r has not started, and keeps trying: %s", kind, self._subject, error)
            await self._mode.read(_native.Channel.make(), _LOOK_AGAIN_S)
            limit = time_until(deadline)

    async def _confirm_start(self, limit: float) -> None:
        """Raises the reason why the object has not started after `limit` seconds, or a refusal."""
        if self._object is None:
            raise self._closed()
        if (first_view := self._first_view()) is not None:
            await self._result(first_view, limit)

    def _waits_after(self, error: errors.Error) -> bool:
        """Whether `keep_trying` covers the error. An object of the parent's session can never start."""
        is_usable = self._object is not None and not (isinstance(self._owner, Handle) and self._owner._is_inherited)
        return is_usable and bool(self._client._keeps_trying_after(error))

    async def _begin(self) -> None:
        """Runs before a `with` block."""

    async def _finish(self, has_failed: bool) -> None:
        """Runs after a `with` block, before close(). `has_failed`: an exception ends the block."""

    async def _enter(self, mode: type) -> Self:
        if not isinstance(self._mode, mode):
            raise TypeError("use `with` for the objects of a Client, and `async with` for those of an AsyncClient")
        if self._object is None:
            raise self._closed()
        try:
            await self._begin()
        except BaseException:
            self._close()
            raise
        return self

    def __enter__(self) -> Self:
        return complete(self._enter(Blocking))

    def __exit__(self, *exception: object) -> None:
        complete(self.__aexit__(*exception))

    async def __aenter__(self) -> Self:
        return await self._enter(Async)

    async def __aexit__(self: Handle[Any], kind: object = None, *rest: object) -> None:
        # A coroutine that is being closed cannot wait any more.
        may_wait = kind is not GeneratorExit or isinstance(self._mode, Blocking)
        try:
            if not self._is_inherited:
                await self._finish(kind is not None)
        except BaseException as error:
            may_wait = may_wait and isinstance(error, errors.Error)  # a second interruption ends all waits
            raise
        finally:
            ending = self._ending()
            self.close()
            if may_wait:
                await ending

    def __reduce__(self) -> str:
        raise TypeError(f"a {type(self).__name__} cannot be copied or pickled; each process needs its own client")


def inner_of(handle: object) -> Any:
    return None if handle is None else expect(Handle, handle)._inner


def limit_of(timeout: Duration | None) -> float:
    return math.inf if timeout is None else seconds(timeout)


def checked(value: Any, subject: Subject = None) -> Any:
    """Raises a copy of an error, so that its traceback makes no cycle that would keep the caller's locks."""
    if isinstance(value, errors.Error):
        explain(value, subject)
        raise copy.copy(value)
    return value
