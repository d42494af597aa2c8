"""Barriers, elections and counters."""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from witan import errors
from witan._cancelling import CancelledAfter
from witan._codec import Data, Duration, decode
from witan._handle import Handle, checked
from witan._handlers import Handlers, log, result_of
from witan._modes import Mode
from witan._operations import opening, operation
from witan.holdings import Holding
from witan.runners import Run, Runner
from witan.streams import Stream


class Barrier(Handle[Mode]):
    """Lets programs wait while others hold it. It also opens when its holders die."""

    @opening
    async def hold(self, timeout: Duration | None = None) -> Holding[Mode]:
        """Keeps the barrier shut until the release of the result."""
        return Holding(self, await self._result(self._inner.close(timeout)))

    @operation
    async def wait(self, timeout: Duration | None = None) -> None:
        """Waits until the barrier is open."""
        await self._result(self._inner.wait(timeout))

    async def _begin(self) -> None:
        raise TypeError("a Barrier only names a barrier; use `with barrier.hold()`, or call wait()")


class Round(Holding[Mode]):
    """This program's part in a round of a double barrier.

    A `with` block that ends without an exception calls leave(), unless the program has. Any other release without
    leave() fails the others.
    """

    @operation
    async def leave(self, timeout: Duration | None = None) -> None:
        """Waits until all participants have finished. Raises RefusedError if one is gone instead."""
        await self._leave(timeout)

    async def _leave(self, timeout: Duration | None) -> None:
        self._check_for_loss()
        self._expects_end = True
        await self._result(self._inner.leave(timeout))

    async def _finish(self, has_failed: bool) -> None:
        if has_failed or self._expects_end:
            return
        try:
            await self._leave(None)
        except errors.Error as error:
            if self._raises_on_loss:
                raise
            log.warning("the round of %r has failed: %s", self.key, error)


@dataclass(frozen=True)
class Leader:
    """The leader of an election, as observers see it."""

    value: bytes
    fencing_token: int


class Leadership(Holding[Mode]):
    """The lead of an election. Its release resigns."""

    @operation
    async def proclaim(self, value: Data) -> None:
        """Replaces the value that observers see."""
        await self._result(self._inner.proclaim(value))


class Election(Handle[Mode]):
    """Chooses one leader: the first to campaign."""

    @opening
    async def campaign(self, value: Data = b"", timeout: Duration | None = None) -> Leadership[Mode]:
        """Waits for the lead. `value` tells observers how to reach this program."""
        return Leadership(self, await self._result(self._inner.campaign(value, timeout)))

    def candidate(self, value: Data = b"") -> Callable[[Callable[[Leadership[Mode]], object]], Runner[Mode]]:
        """A decorator that turns a function into a Runner, which campaigns again and again and calls it for each lead.

        The function should return when the lead's `stop` is set: at a loss, and at the stop of the Runner. Its end
        resigns. An exception is logged, and delays the next campaign by a second.
        """
        if callable(value):
            raise TypeError("use @election.candidate(), with parentheses")

        def decorate(function: Callable[[Leadership[Mode]], object]) -> Runner[Mode]:
            async def lead(native: Any) -> None:
                if self._object is None:
                    return
                with contextlib.closing(Leadership(self, native)) as won, CancelledAfter(won.stop, repr(won.key)):
                    await result_of(function(won))

            def start(handlers: Handlers) -> Run:
                # A candidate may wait for ever, so a readable election counts as its start.
                return Run(self._inner.run(value, None, handlers.serve(function, lead)), self._inner.on_readable())

            return Runner(self, f"the candidate of {self._subject!r}", start)

        return decorate

    def observe(self) -> Stream[Leader | None, Mode]:
        """Yields the present leader and later ones; None while there is none."""

        def events_of(raw: Any) -> list[Leader | None]:
            return [None if isinstance(raw, errors.NotFoundError) else decode(Leader, checked(raw))]

        return Stream(self, lambda _: self._inner.observe(), events_of)

    async def _begin(self) -> None:
        raise TypeError("an Election only names an election; use `with election.campaign()` to become the leader")


class Counter(Handle[Mode]):
    """A number of 64 bits that programs share. It begins at 0."""

    @operation
    async def add(self, amount: int = 1) -> int:
        """Returns the value after this increment, which counts exactly once."""
        return int(await self._result(self._inner.add(amount)))

    @operation
    async def value(self) -> int:
        """Reads the value."""
        return int(await self._result(self._inner.value()))
