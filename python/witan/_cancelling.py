"""Cancels an `async def` handler whose work is no longer wanted."""

import asyncio
from collections.abc import Callable
from typing import Any

from witan._handlers import log
from witan._modes import Async
from witan.holdings import Stop

# Most handlers end before the first look, so a timer costs less than a subscription.
_LOOK_S = 0.25
# The time in which a handler can notice its stop, and end in its own way.
_GRACE_S = 1


class CancelledAfter:
    """Cancels the task of the `with` block when the handler has ignored `stop` for the grace, and `may_cancel` holds.

    Does nothing in the mode Blocking. `work` is for the log.
    """

    def __init__(self, stop: Stop[Any], work: str, may_cancel: Callable[[], bool] = lambda: True) -> None:
        self._stop, self._work, self._may_cancel = stop, work, may_cancel
        self._ignored_s = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def __enter__(self) -> None:
        if isinstance(self._stop._mode, Async) and (task := asyncio.current_task()):
            self._look_later(task)

    def __exit__(self, *exception: object) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _look_later(self, task: asyncio.Task[Any]) -> None:
        self._timer = task.get_loop().call_later(_LOOK_S, self._look, task)

    def _look(self, task: asyncio.Task[Any]) -> None:
        if self._stop._is_ignored() and self._may_cancel():
            self._ignored_s += _LOOK_S
        if self._ignored_s <= _GRACE_S:
            return self._look_later(task)
        log.warning("cancelling the handler of %s, whose work is no longer wanted", self._work)
        task.cancel()
