"""Holding: a lock, or anything else that a program holds under its lease."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar, overload

from witan import errors
from witan._codec import Duration, text
from witan._handle import Handle
from witan._handlers import log
from witan._listeners import Listener, Once
from witan._modes import Async, Blocking, Mode
from witan._operations import operation
from witan.keys import Transaction

OnLoss = TypeVar("OnLoss", bound=Callable[[], object])
# The holdings that are neither released nor lost. A set in the Session would form a cycle, which the garbage collector
# would release at an arbitrary time if the program keeps no reference to that Session.
_held: set[Holding[Any]] = set()


class Stop(Handle[Mode]):
    """Like a threading.Event that the library sets when some work has become pointless."""

    _may_hold = False

    def __init__(self, mode: Mode, native: Any) -> None:
        super().__init__(mode, native)
        self._was_seen = False  # a call has returned True

    def is_set(self) -> bool:
        """Does not wait. True in a forked child, which holds nothing of its parent."""
        self._was_seen = self._inner.is_set() or self._is_inherited
        return self._was_seen

    def __bool__(self) -> bool:
        return self.is_set()

    @operation
    async def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True as soon as it is set, and False after the timeout."""
        if not self.is_set():
            with contextlib.suppress(errors.TimeoutError):
                await self._result(self._inner.wait(), timeout)
        return self.is_set()

    def _is_ignored(self) -> bool:
        return not self._was_seen and self._object is not None and self._object.is_set()


class Holding(Handle[Mode]):
    """Is held until its release or the loss of the lease, which sets `stop`. Dropping the object releases nothing.

    A paused program can miss the loss. So write through transaction(), or send `fencing_token` to a system that rejects
    lower tokens than it has seen. `key` exists in the cluster as long as this is held.
    """

    def __init__(self, owner: Handle[Mode] | Mode, native: Any) -> None:
        self.key = text(native.key())
        self.fencing_token: int = native.fencing_token()
        super().__init__(owner, native)
        self.stop: Stop[Mode] = Stop(self._mode, native.stop_token())
        self._loss = Once()
        self._expects_end = False  # the program itself ends the holding, so the stop is no loss
        if self._may_hold:
            if self._object is not None:  # the owner may have been closed during the wait
                _held.add(self)
            self._watch = self._client._notify("of_stop", native.stop_token(), self._check_for_loss)

    @property
    def remaining(self) -> float:
        """The seconds for which this is certainly held."""
        try:
            return float(self._inner.remaining())
        except errors.LostError:
            return 0.0

    def transaction(self) -> Transaction[Mode]:
        """Returns a transaction that commits only while this is held."""
        return Transaction(self, self._inner.transaction())

    def on_loss(self, function: OnLoss) -> OnLoss:
        """A decorator for a function that runs once if this is lost before its release. The loss is logged anyway.

        Raises TypeError for a Task or a Role, which have only `stop`.
        """
        if not self._may_hold:
            raise TypeError(f"a {type(self).__name__} has no on_loss(); wait for its `stop`")
        self._loss.listen(Listener(self._mode, function))
        return function

    @overload
    def release(self: Holding[Blocking], *, wait: bool = False) -> None: ...
    @overload
    def release(self: Holding[Async]) -> Awaitable[None]: ...
    def release(self, *, wait: bool = False) -> Awaitable[None] | None:
        """Releases in the background, or waits as close() does. A second call has no effect."""
        return self._end_by(self._release, wait)

    def _release(self) -> None:
        self._check_for_loss()
        self._expects_end, self._watch = True, None
        _held.discard(self)
        if (native := self._object) is not None:
            native.release()
        super()._close()

    def _close(self) -> None:
        if self._may_hold:
            self._release()
        super()._close()

    def _check_for_loss(self) -> None:
        """Reads `_expects_end` last, because another thread sets that flag before it releases."""
        if not self._may_hold or self.remaining > 0 or self._is_inherited:
            return
        _held.discard(self)
        if not self._expects_end:
            self._loss.happen(write_log=self._log_loss)

    def _log_loss(self) -> None:
        log.warning("%r is lost, because its lease has ended or its key was deleted", self.key)

    async def _finish(self, has_failed: bool) -> None:
        self._check_for_loss()
        if self._loss.has_happened and self._raises_on_loss and not has_failed:
            raise errors.LostError(f"{self.key} was lost during its block, so another program may have held it")

    def _closed(self) -> errors.Error:
        return errors.LostError(f"nothing was changed, because {self.key} is released")

    def __repr__(self) -> str:
        return f"<witan.{type(self).__name__} {self.key!r}, fencing token {self.fencing_token}>"
