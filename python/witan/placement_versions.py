"""DataVersions: lets a strict placement compare the data of its holders; include/witan/data_versions.h has details."""

from dataclasses import dataclass

from witan._codec import Duration, decode
from witan._handle import Handle
from witan._modes import Mode
from witan._operations import operation


@dataclass(frozen=True)
class SkippedHolder:
    """A holder that its partition has gone on without, from the version `base`. With `newer`, the partition stops."""

    partition: int
    id: str
    storage: str
    base: tuple[int, int]
    newer: tuple[int, int] | None


@dataclass(frozen=True)
class VersionStatus:
    """The settings, the number of promotions that have used the timeout, and the holders that are still skipped."""

    enabled: bool
    timeout: Duration
    timeouts: int
    skipped: list[SkippedHolder]


class DataVersions(Handle[Mode]):
    """Each promotion takes the holder with the newest data. Participants need `version` in transitions()."""

    _may_hold = False

    @operation
    async def enable(self, holder_timeout: Duration | None = None) -> None:
        """After all holders were down, a partition waits for all of them, at most for `holder_timeout`.

        0 means no limit, and None keeps the stored value. Raises RefusedError while a participant reports no versions.
        """
        await self._result(self._inner.enable(holder_timeout))

    @operation
    async def disable(self) -> None:
        """Raises RefusedError while a partition waits or has skipped holders."""
        await self._result(self._inner.disable())

    @operation
    async def status(self) -> VersionStatus:
        """Reads the whole placement."""
        return decode(VersionStatus, await self._result(self._inner.status()))

    @operation
    async def keep_data_of(self, partition: int, id: str) -> None:
        """Continues a stopped partition from the newer data of a skipped holder. The writes without it are lost."""
        await self._result(self._inner.keep_data_of(partition, id))

    @operation
    async def give_up(self, id: str) -> int:
        """Forgets a skipped holder whose disk is gone for good. Returns the number of its partitions."""
        return int(await self._result(self._inner.give_up(id)))
