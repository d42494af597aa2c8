"""Task: one attempt of a task, in its handler."""

import asyncio
import concurrent.futures
import signal
import subprocess
from collections.abc import Callable
from typing import Any

from witan import errors
from witan._cancelling import CancelledAfter
from witan._codec import Data, delay_of, text
from witan._direct_calls import check_completion
from witan._handlers import body_of, is_cancellation, log, result_of
from witan._modes import Mode
from witan.holdings import Holding
from witan.keys import Transaction

# A supervisor that signals all processes of a worker reaches the last one within this time.
_SIGNAL_SPREAD_S = 2
# The return codes of a program that a supervisor has ended, and of a shell around that program.
_STOPPED_CODES = {code for number in (signal.SIGTERM, signal.SIGINT) for code in (-number, 128 + number)}


class Task(Holding[Mode]):
    """One attempt, which is held until its handler returns. release() gives the task back without spending it.

    `stop` is set at the timeout, by cancel(), with the loss of the lease, and when the worker stops. A handler that
    has seen that and returns None gives the task back, too.
    """

    _may_hold = False  # the worker holds the task

    def __init__(self, mode: Mode, native: Any, cancel_at_stop: bool) -> None:
        super().__init__(mode, native)
        self.id = text(native.id())
        self.data: bytes = native.data()
        self.attempt: int = native.attempt()
        self.generation: int = native.generation()
        self._completes_itself = False
        self._cancel_at_stop = cancel_at_stop
        self._runs_on_thread = False  # a cancellation would leave the thread running

    def completion(self, result: Data = b"") -> Transaction[Mode]:
        """Returns a transaction that ends the task, so that its changes happen exactly once. It must be committed."""
        check_completion(self.id)
        self._completes_itself = True
        return Transaction(self, self._inner.completion(result))

    async def _run(self, handler: Callable[..., Any], *more: object) -> Data:
        """Calls the handler, and turns each way in which the handler can end into the outcome of the attempt."""
        try:
            with CancelledAfter(self.stop, f"the task {self.id!r}", self._may_cancel):
                result = await result_of(handler(self, *more))
            return await self._accept(result)
        except errors.Retry as retry:
            self._inner.set_retry_pause(delay_of(retry.delay))
            raise
        except (subprocess.CalledProcessError, concurrent.futures.BrokenExecutor) as error:
            # The failure spends no attempt if the worker stops meanwhile.
            if not isinstance(error, subprocess.CalledProcessError) or error.returncode in _STOPPED_CODES:
                stop: Any = self.stop  # result_of() takes both modes
                await result_of(stop.wait(_SIGNAL_SPREAD_S))
            raise
        except asyncio.CancelledError as error:
            if is_cancellation(error):
                self._release()
            raise
        finally:
            self._close()

    def _may_cancel(self) -> bool:
        """A completion and a release also set `stop`. After the stop of the worker, the result is still welcome."""
        if self._completes_itself or self._expects_end or self._runs_on_thread:
            return False
        return self._cancel_at_stop or self.remaining == 0

    async def _accept(self, result: Any) -> Data:
        if self._completes_itself:
            return b""
        if result is None and self.stop._was_seen:
            self._release()
        elif self._object is not None and self.remaining == 0:
            log.warning("the task %r has timed out, was cancelled or is lost, so its result is dropped", self.id)
        try:
            return await body_of(result)
        except TypeError as error:  # the work is done, and another attempt would end in the same way
            raise errors.InvalidError(f"TypeError: {error}") from None
