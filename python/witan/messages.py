"""Messenger: the programs of a group call each other directly, and receive broadcasts in one order."""

import contextlib
import dataclasses
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypeVar

from witan import _native, errors
from witan._cancelling import CancelledAfter
from witan._codec import Data, Duration, decode, encode, expect, text
from witan._endings import RELEASE_S
from witan._handle import Handle, checked, limit_of
from witan._handlers import Handlers, Returns, body_of
from witan._modes import Mode, time_until
from witan._operations import operation
from witan.holdings import Stop
from witan.streams import Stream

Body = TypeVar("Body", bound=Returns[Data | None])
Need = Literal["partial", "all", "first", "quorum"]
_LEAVE_S = 10  # for the accepted calls at the end of a `with` block


@dataclass(frozen=True)
class Peer:
    """A member. `incarnation` differs for each join."""

    id: str
    incarnation: int
    address: str
    data: bytes


class Request(Generic[Mode]):
    """A call in its handler. `deadline` is a time.monotonic(), and `stop` is set when the caller no longer waits.

    `sender` is the id that the caller has stated. `keys` are those of a router's call.
    """

    def __init__(self, mode: Mode, raw: Any, keys: Any = ()) -> None:
        method, body, sender, deadline, stop = raw
        self.method, self.sender = text(method), text(sender)
        self.body: bytes = body
        self.deadline: float = deadline
        self.stop: Stop[Mode] = Stop(mode, stop)
        self.keys = decode(list[str], keys)

    async def _run(self, handler: Callable[..., Any], *more: object) -> Data:
        with CancelledAfter(self.stop, f"the method {self.method!r}"):
            return await body_of(handler(self, *more))


@dataclass(frozen=True)
class Reply:
    """The answer of the member with this id."""

    member: str
    body: bytes


@dataclass(frozen=True)
class Gathered:
    """The replies in the order of their arrival, and the errors of the other members by id."""

    replies: list[Reply]
    missing: dict[str, errors.Error]


@dataclass(frozen=True)
class GroupEvent:
    """The first event is a view, and a gap replaces lost events. Both have all members; a join or leave has one."""

    kind: Literal["view", "joined", "left", "broadcast", "gap"]
    revision: int
    members: list[Peer]
    sender: str
    topic: str
    body: bytes


class Messenger(Handle[Mode]):
    """Calls the members of its group, also while no server answers. After start() it is a member itself."""

    _is_started = False  # from the call of start() until its failure or leave()
    _withdrawal: _native.Channel | None = None  # takes back the last interrupted start()

    def handler(self, method: str) -> Callable[[Callable[[Request[Mode]], Body]], Callable[[Request[Mode]], Body]]:
        """A decorator for the function that answers a method from now on; "*" stands for all others."""
        expect(str, method)
        mode = self._mode

        def register(function: Callable[[Request[Mode]], Body]) -> Callable[[Request[Mode]], Body]:
            with Handlers(mode) as handlers:
                channel = handlers.serve(function, lambda raw: Request(mode, raw)._run(function), may_refuse=True)
                self._inner.handle(method, channel)
            return function

        return register

    @operation
    async def start(self, timeout: Duration | None = None) -> Peer:
        """Listens and joins, for which the messenger needs an `id`. Waits while another program has that id.

        Raises IoError if the port is taken, and RefusedError after an earlier start. After any other exception, also a
        cancellation, the program is no member and may start again.
        """
        if self._withdrawal is not None:
            await self._mode.read(self._withdrawal, peeks=True)
        was_started, self._is_started = self._is_started, True
        try:
            return decode(Peer, await self._result(self._inner.start(timeout)))
        except BaseException as error:
            self._is_started = was_started
            # The join may have succeeded just before the interruption.
            if not isinstance(error, errors.Error) and not was_started and self._object is not None:
                self._withdrawal = self._object.leave(RELEASE_S)
            raise

    @operation
    async def leave(self, timeout: Duration | None = None) -> None:
        """Leaves the group, and finishes the accepted calls. A handler would wait here for itself."""
        self._is_started = False
        await self._result(self._inner.leave(timeout))

    @operation
    async def members(self, count: int = 0, timeout: Duration | None = None) -> list[Peer]:
        """Returns the members as soon as there are at least `count`."""
        return decode(list[Peer], await self._result(self._inner.members(timeout, count)))

    @operation
    async def call(
        self,
        method: str,
        body: Data = b"",
        *,
        to: str | None = None,
        key: Data | None = None,
        idempotent: bool = False,
        timeout: Duration | None = 30,
    ) -> Reply:
        """Calls the member `to`, the member for `key`, or any. Only an idempotent call can run more than once.

        Raises NotFoundError without such a member or method, and the error of the handler with `ran` set.
        """
        if to is not None and key is not None:
            raise TypeError("give either `to` or `key`")
        return decode(Reply, await self._result(self._inner.call((to, key, idempotent), method, body, timeout)))

    @operation
    async def gather(
        self, method: str, body: Data = b"", *, need: Need = "all", count: int = 0, timeout: Duration | None = 30
    ) -> Gathered:
        """Calls all members. Except with "partial", returns as soon as the need is met, or raises if it cannot be.

        The need refers to the present view, which lacks members after an outage. `count` first waits for that many.
        """
        if count:
            deadline = time.monotonic() + limit_of(timeout)
            pairs = [(id, body) for id, *_ in await self._result(self._inner.members(timeout, count))]
            calls = self._inner.scatter(method, pairs, time_until(deadline), encode(Need, need))
            return decode(Gathered, await self._result(calls))
        return decode(Gathered, await self._result(self._inner.gather(method, body, timeout, encode(Need, need))))

    @operation
    async def scatter(
        self, method: str, bodies: Mapping[str, Data], *, need: Need = "all", timeout: Duration | None = 30
    ) -> Gathered:
        """As gather(), with a body for each id."""
        pairs = encode(dict[str, bytes], bodies)
        return decode(Gathered, await self._result(self._inner.scatter(method, pairs, timeout, encode(Need, need))))

    @operation
    async def broadcast(self, topic: str, body: Data = b"") -> int:
        """Sends a message through the cluster to all subscribers, and returns its revision."""
        return int(await self._result(self._inner.broadcast(topic, body)))

    def events(self) -> Stream[GroupEvent, Mode]:
        """Yields the view, and then each join, leave and broadcast, in the same order in all programs."""
        has_begun = False

        def events_of(raw: Any) -> list[GroupEvent]:
            nonlocal has_begun
            event = decode(GroupEvent, checked(raw))
            if event.kind == "view" and has_begun:
                event = dataclasses.replace(event, kind="gap")
            has_begun = True
            return [event]

        return Stream(self, lambda _: self._inner.subscribe(), events_of)

    async def _finish(self, has_failed: bool) -> None:
        with contextlib.suppress(errors.Error):
            await self._result(self._inner.leave(_LEAVE_S))
