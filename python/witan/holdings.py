"""Holding: a lock, or anything else that a program holds under its lease."""

import contextlib
import os
from typing import Any

from witan import errors
from witan._codec import Duration, text
from witan._handle import Handle, operation
from witan._modes import Mode
from witan.keys import Transaction


class Stop(Handle[Mode]):
    """Like a threading.Event that the library sets when some work has become pointless."""

    def __init__(self, mode: Mode, native: Any) -> None:
        super().__init__(mode, native)
        self._process = os.getpid()
        self._was_seen = False  # a call has returned True

    def is_set(self) -> bool:
        """Does not wait. True in a forked child, which holds nothing of its parent."""
        self._was_seen = self._inner.is_set() or os.getpid() != self._process
        return self._was_seen

    @operation
    async def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True as soon as it is set, and False after the timeout."""
        if not self.is_set():
            with contextlib.suppress(errors.TimeoutError):
                await self._result(self._inner.wait(), timeout)
        return self.is_set()


class Holding(Handle[Mode]):
    """Is held until its release or the loss of the lease, which sets `stop`.

    A paused program can miss the loss. So write through transaction(), or send `fencing_token` to a system that rejects
    lower tokens than it has seen. `key` exists in the cluster as long as this is held.
    """

    _ends_with_close = True

    def __init__(self, owner: Handle[Mode] | Mode, native: Any) -> None:
        self.key = text(native.key())
        self.fencing_token: int = native.fencing_token()
        super().__init__(owner, native)
        self.stop: Stop[Mode] = Stop(self._mode, native.stop_token())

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

    def release(self) -> None:
        """Releases in the background. A second call has no effect."""
        if (native := self._object) is not None:
            native.release()
        super().close()

    def close(self) -> None:
        if self._ends_with_close:
            self.release()
        super().close()

    def _closed(self) -> errors.Error:
        return errors.LostError(f"nothing was changed, because {self.key} is released")

    def __repr__(self) -> str:
        return f"<witan.{type(self).__name__} {self.key!r}, fencing token {self.fencing_token}>"
