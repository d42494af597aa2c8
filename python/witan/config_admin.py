"""ConfigAdmin: pushes and inspects the versions of a configuration."""

import datetime
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, TypedDict, Unpack

from witan._codec import Data, Duration, decode
from witan._handle import Handle, checked
from witan._handlers import Handlers
from witan._modes import Mode
from witan._operations import operation


@dataclass(frozen=True)
class ConfigFollower:
    """The report of one live program. `accepted` and `rejected` are versions, or 0."""

    id: str
    program: str
    version: int | None
    busy: bool
    accepted: int
    rejected: int
    reason: str
    warning: str


@dataclass(frozen=True)
class ConfigVersion:
    """An activated version. After a rollback, `restores` is the version with the same bytes."""

    number: int
    size: int
    time: datetime.datetime
    author: str
    note: str
    restores: int


@dataclass(frozen=True)
class ConfigStatus:
    """`offered` is the version of a push in progress, or 0. `unreadable` has a reason for each such key."""

    active: ConfigVersion | None
    offered: int
    canary: bool
    followers: list[ConfigFollower]
    unreadable: dict[str, str]


@dataclass(frozen=True)
class PushProgress:
    """The phase has waited for `done` of its `total` programs."""

    phase: Literal["waiting", "offering", "starting", "observing", "confirming", "spreading"]
    version: int
    done: int
    total: int


@dataclass(frozen=True)
class Pushed:
    """An activated version, the programs at the end of its push, and the ids of its canaries."""

    version: int
    followers: list[ConfigFollower]
    canaries: list[str]


class PushOptions(TypedDict, total=False):
    """The keyword arguments of push() and rollback()."""

    note: str
    author: str
    canary_percent: int
    canary_time: Duration
    timeout: Duration
    ttl: Duration
    on_progress: Callable[[PushProgress], object] | None


class ConfigAdmin(Handle[Mode]):
    """The operator's side of a configuration."""

    @operation
    async def push(self, data: Data, **options: Unpack[PushOptions]) -> Pushed:
        """Activates the data if all live programs accept them, and otherwise raises RefusedError.

        `canary_percent` of the programs first use them for `canary_time` (10 s). `timeout` (30 s) limits each phase.
        """
        return await self._push(lambda raw: self._inner.push(data, raw), **options)

    @operation
    async def rollback(self, version: int = 0, **options: Unpack[PushOptions]) -> Pushed:
        """Pushes the bytes of an earlier version; 0: of the one before the active version. Raises as read()."""
        return await self._push(lambda raw: self._inner.rollback(version, raw), **options)

    @operation
    async def status(self) -> ConfigStatus:
        """Reads the active version and the reports of the programs."""
        return decode(ConfigStatus, await self._result(self._inner.status()))

    @operation
    async def history(self) -> list[ConfigVersion]:
        """Returns the last 16 activated versions, the active one first."""
        return decode(list[ConfigVersion], await self._result(self._inner.history()))

    @operation
    async def read(self, version: int = 0) -> bytes:
        """Returns the bytes of a version; 0: of the active one. Raises NotFoundError without it."""
        return bytes(await self._result(self._inner.read(version)))

    async def _push(
        self,
        start: Callable[[object], Any],
        *,
        note: str = "",
        author: str = "",
        canary_percent: int = 0,
        canary_time: Duration = 10,
        timeout: Duration = 30,
        ttl: Duration = 10,
        on_progress: Callable[[PushProgress], object] | None = None,
    ) -> Pushed:
        with Handlers(self._mode) as handlers:
            progress = handlers.decoding(on_progress, PushProgress)
            outcome, *pushed = await self._result(
                start((note, author, canary_percent, canary_time, timeout, ttl, None, progress))
            )
        checked(outcome)
        return decode(Pushed, pushed)
