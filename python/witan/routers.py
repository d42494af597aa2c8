"""Router: finds the participants that serve a key of a placement, and calls them."""

import contextlib
import time
from collections.abc import Iterable
from dataclasses import dataclass

from witan import errors
from witan._codec import Data, Duration, decode
from witan._handle import Handle, inner_of, limit_of
from witan._modes import Mode, time_until
from witan._operations import operation
from witan.messages import Messenger, Reply
from witan.streams import Stream, one_event


@dataclass(frozen=True)
class Route:
    """A replica that serves a partition."""

    partition: int
    id: str
    address: str
    state: str
    fencing_token: int


@dataclass(frozen=True)
class ScatteredPart:
    """The keys of one partition, and the reply or the error of their call."""

    keys: list[str]
    reply: Reply | errors.Error


@dataclass(frozen=True)
class Scattered:
    """The parts by partition. `missing` are the keys of the parts with an error."""

    parts: dict[int, ScatteredPart]
    missing: list[str]


class Router(Handle[Mode]):
    """Keeps its last table while no server answers. Calls raise NotFoundError if the placement does not exist."""

    _may_hold = False

    @operation
    async def partitions(self) -> int:
        """Returns their number."""
        return int(await self._result(self._inner.partitions()))

    @operation
    async def find(self, key: Data, timeout: Duration | None = 30) -> Route:
        """Returns the primary of the key's partition, and waits while there is none."""
        deadline = time.monotonic() + limit_of(timeout)
        not_yet = contextlib.suppress(errors.TimeoutError, errors.UnavailableError)
        with not_yet:
            return decode(Route, self._inner.find(key))
        # The stream begins with the present table, so no change since the first look is missed.
        with contextlib.closing(self.changes()) as changes, contextlib.suppress(errors.TimeoutError):
            while time.monotonic() < deadline:
                await changes._next(time_until(deadline))
                with not_yet:
                    return decode(Route, self._inner.find(key))
        return decode(Route, self._inner.find(key))  # raises the reason

    @operation
    async def replicas(self, partition: int) -> list[Route]:
        """Returns the replicas that serve now, by state."""
        return decode(list[Route], await self._result(self._inner.replicas(partition)))

    def changes(self) -> Stream[list[int], Mode]:
        """Yields all partitions, and then those whose replicas have changed."""
        return Stream(self, lambda _: self._inner.subscribe(), one_event(list[int]))

    @operation
    async def call(
        self,
        messenger: Messenger[Mode],
        key: Data,
        method: str,
        body: Data = b"",
        *,
        state: str = "",
        idempotent: bool = False,
        timeout: Duration | None = 30,
    ) -> Reply:
        """Calls the key's primary, or a replica in at least `state`. A call that did not run is sent again.

        The messenger is of the participants' group, and need not be started.
        """
        call = self._inner.call(inner_of(messenger), key, method, body, timeout, (state, idempotent))
        return decode(Reply, await self._result(call))

    @operation
    async def scatter(
        self,
        messenger: Messenger[Mode],
        keys: Iterable[Data],
        method: str,
        body: Data = b"",
        *,
        state: str = "",
        idempotent: bool = False,
        timeout: Duration | None = 30,
    ) -> Scattered:
        """As call(), once for each partition that has some of the keys."""
        calls = self._inner.scatter(inner_of(messenger), keys, method, body, timeout, (state, idempotent))
        return decode(Scattered, await self._result(calls))
