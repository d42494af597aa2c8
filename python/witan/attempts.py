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
_FAILURE = "attempt %d of the task %r has failed: %s"
_LONGEST_RESULT = 1 << 20  # bytes; kMaxData of src/recipes/tasks/records.h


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
        self._has_committed = False  # a transaction of completion()
        self._has_seen_end = False  # the handler has read a `remaining` of 0
        self._cancel_at_stop = cancel_at_stop
        self._runs_on_thread = False  # a cancellation would leave the thread running

    def completion(self, result: Data = b"") -> Transaction[Mode]:
        """Returns a transaction that ends the task, so that its changes happen exactly once. It must be committed."""
        check_completion(self.id)
        self._completes_itself = True
        return Transaction(self, self._inner.completion(result), self._note_commit)

    def keep_result(self) -> None:
        """Lets the result count after an outage of the cluster, although the handler has seen `stop` or no time left.

        Such a handler may have returned early, so its result is otherwise dropped. Call this when the work is complete.
        """
        self._inner.keep_result()

    @property
    def remaining(self) -> float:
        """The seconds for which the attempt is certain to be held."""
        seconds = super().remaining
        self._has_seen_end = self._has_seen_end or seconds == 0
        return seconds

    def _note_commit(self) -> None:
        self._has_committed = True

    async def _run(self, handler: Callable[..., Any], *more: object) -> Data:
        """Returns the result of the attempt, or raises its error. Logs a line if the attempt fails."""
        try:
            return await self._outcome_of(handler, *more)
        except errors.Retry as retry:
            self._log_failure(str(retry))
            raise
        except BaseException as error:
            if not is_cancellation(error) and not isinstance(error, GeneratorExit | KeyboardInterrupt):
                log.error(_FAILURE, self.attempt, self.id, type(error).__name__, exc_info=True)
            raise

    def _log_failure(self, reason: str) -> None:
        log.warning(_FAILURE, self.attempt, self.id, reason)

    async def _outcome_of(self, handler: Callable[..., Any], *more: object) -> Data:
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
                self._log_unfinished()
                self._release()
            raise
        finally:
            self._close()

    def _may_cancel(self) -> bool:
        """A completion and a release also set `stop`. After the stop of the worker, the result is still welcome."""
        if self._completes_itself or self._expects_end or self._runs_on_thread:
            return False
        return self._cancel_at_stop or super().remaining == 0

    async def _accept(self, result: Any) -> Data:
        is_complete = not self.stop._was_seen and not self._has_seen_end
        self._log_unfinished(is_complete)
        if self._completes_itself:
            return b""
        if result is None and self.stop._was_seen:
            self._release()
        elif is_complete and self._object is not None:
            self.keep_result()
        # The work is done, and another attempt would end with the same errors.
        try:
            body = await body_of(result)
        except TypeError as error:
            raise errors.InvalidError(f"TypeError: {error}") from None
        size = len(body.encode("utf-8", "replace")) if isinstance(body, str) else memoryview(body).nbytes
        if size > _LONGEST_RESULT:
            raise errors.InvalidError(f"the result has {size} bytes, and the limit is {_LONGEST_RESULT}")
        return body

    def _log_unfinished(self, is_complete: bool = False) -> None:
        """Logs the failures that raise no exception."""
        if self._object is None or self._has_committed:
            return
        if self._completes_itself:
            self._log_failure("the handler has ended without a confirmed commit of its completion()")
        elif self.remaining == 0 and is_complete and self._inner.time_left() > 0:
            log.warning("the task %r was cancelled or is lost, so its result counts only after an outage", self.id)
        elif self.remaining == 0:
            self._log_failure("the attempt has timed out, was cancelled or is lost")
