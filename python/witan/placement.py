"""Placement: who serves which partition in which state."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Literal

from witan import _native
from witan._codec import Data, Duration, decode, encode, expect, text
from witan._handle import Handle, checked, inner_of
from witan._handlers import Handlers, Returns
from witan._modes import Mode
from witan._operations import operation
from witan.placement_records import (
    DataStatus,
    Drain,
    Durability,
    Holder,
    PartitionData,
    PlacementPlan,
    PlacementSettings,
    PlacementSpec,
    PlacementStatus,
    PlanRequest,
)
from witan.placement_versions import DataVersions
from witan.placement_weights import PlacementWeights
from witan.runners import Run, Runner

if TYPE_CHECKING:
    from witan.sessions import Session

Planner = Callable[[PlanRequest], Returns[Sequence[Sequence[str]]]]


def partition_of(key: Data, partitions: int) -> int:
    """Returns the partition of a key, which never changes."""
    return _native.partition_of(key, partitions)


def partition_task_id(partition: int, id: str) -> str:
    """Returns the id of a task that Participant.worker() runs where the partition is."""
    return text(_native.partition_task_id(partition, id))


def plan_placement(request: PlanRequest) -> list[list[str]]:
    """The built-in planner."""
    return decode(list[list[str]], checked(_native.plan_placement(encode(PlanRequest, request))))


class HolderSet(Handle[Mode]):
    """The holders of one partition of a strict placement, as its primary maintains them. Keep one for each role."""

    @operation
    async def replicate(self, send: Callable[[Holder], object]) -> None:
        """Calls `send` for each other holder, and removes those for which it raises. Only then acknowledge a write."""
        with Handlers(self._mode) as handlers:
            await self._result(self._inner.replicate(handlers.decoding(send, Holder)))

    @operation
    async def admit(self, ticket: Data) -> None:
        """Makes the replica with this Transition.ticket a holder. It must have all earlier writes."""
        await self._result(self._inner.admit(ticket))

    @operation
    async def remove(self, id: str) -> None:
        """Raises RefusedError if too few holders would remain."""
        await self._result(self._inner.remove(id))

    @operation
    async def read(self) -> PartitionData:
        """Reads the holders from the servers."""
        return decode(PartitionData, await self._result(self._inner.read()))


class Placement(Handle[Mode]):
    """Defines and manages a placement. All calls but ensure() raise NotFoundError if it does not exist."""

    @operation
    async def ensure(self, spec: PlacementSpec, *, strict: bool = False, min_holders: int = 1) -> PlacementSettings:
        """Creates the placement unless it exists, and returns the stored settings. An operator's changes stay."""
        stored = await self._result(self._inner.ensure(encode(PlacementSpec, spec), (strict, min_holders)))
        return decode(PlacementSettings, stored)

    @operation
    async def settings(self) -> PlacementSettings:
        """Reads the settings."""
        return decode(PlacementSettings, await self._result(self._inner.settings()))

    @operation
    async def update(self, /, *, min_holders: int | None = None, force: bool = False, **fields: Any) -> None:
        """Replaces the named fields of the PlacementSpec. Without `force`, the replicas must still have room."""
        _native.check_spec(encode(PlacementSpec, dataclasses.replace(PlacementSpec(1), **fields)))

        def change(old: PlacementSettings) -> object:
            holders = old.durability.min_holders if min_holders is None else min_holders
            new = PlacementSettings(dataclasses.replace(old.spec, **fields), Durability(old.durability.strict, holders))
            return encode(PlacementSettings, new)

        with Handlers(self._mode) as handlers:
            await self._result(self._inner.update(handlers.decoding(change, PlacementSettings), force))

    @operation
    async def prefer(self, partition: int, ids: Sequence[str], *, force: bool = False) -> None:
        """Gives a partition to these participants; without ids, back to the planner. `force` allows unknown ids."""
        await self._result(self._inner.prefer(partition, ids, force))

    @operation
    async def remove(self, *, force: bool = False) -> None:
        """Deletes the placement; with `force` also while it has participants."""
        await self._result(self._inner.remove(force))

    @operation
    async def status(self) -> PlacementStatus:
        """Reads the whole placement."""
        return decode(PlacementStatus, await self._result(self._inner.status()))

    @operation
    async def data_status(self) -> DataStatus:
        """Reads the whole placement with its holders."""
        return decode(DataStatus, await self._result(self._inner.data_status()))

    @operation
    async def plan(self, spec: PlacementSpec | None = None, *, without: Sequence[str] = ()) -> PlacementPlan:
        """Returns the moves that another spec or fewer participants would cause. Changes nothing."""
        query = (None if spec is None else encode(PlacementSpec, spec), without)
        return decode(PlacementPlan, await self._result(self._inner.plan(query)))

    @operation
    async def drain(
        self, id: str, mode: Literal["evacuate", "restart"] = "evacuate", timeout: Duration | None = None
    ) -> None:
        """Returns when the participant can stop without harm. It stays drained until enable()."""
        await self._result(self._inner.drain(id, timeout, (encode(Drain, mode), None)))

    @operation
    async def enable(self, id: str) -> None:
        """Ends a drain."""
        await self._result(self._inner.enable(id))

    @operation
    async def reset(self, id: str = "", partition: int | None = None) -> int:
        """Lets the replicas in the state "error" start again, and returns their number."""
        return int(await self._result(self._inner.reset(id, partition)))

    @operation
    async def accept_loss(self) -> list[str]:
        """Gives up the absent participants now, and returns their ids."""
        return decode(list[str], await self._result(self._inner.accept_loss()))

    @operation
    async def accept_data_loss(self, partition: int | None = None) -> list[int]:
        """Gives up the holders for which partitions wait, and returns those. Acknowledged writes may be lost."""
        return decode(list[int], await self._result(self._inner.accept_data_loss(partition)))

    def versions(self) -> DataVersions[Mode]:
        """For a strict placement that compares the data of its holders."""
        return DataVersions(self, _native.DataVersions.make(self._inner))

    def weights(self) -> PlacementWeights[Mode]:
        """For a placement by weight."""
        return PlacementWeights(self, _native.PlacementWeights.make(self._inner))

    def holders(self, partition: int, fencing_token: int) -> HolderSet[Mode]:
        """For the primary with this token."""
        return HolderSet(self, _native.HolderSet.make(self._inner, partition, fencing_token))

    def controller(self, session: Session[Mode], *, name: str = "", planner: Planner | None = None) -> Runner[Mode]:
        """Returns a Runner that takes part in the election of the controller, without being a participant."""

        def start(handlers: Handlers) -> Run:
            options = (name, handlers.decoding(planner, PlanRequest), None)
            # A controller may wait for its election for ever, so a readable placement counts as its start.
            return Run(self._inner.control(inner_of(session), None, options), self._inner.settings())

        return Runner(expect(Handle, session), "the controller", start)
