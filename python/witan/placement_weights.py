"""PlacementWeights: places partitions by what they weigh; include/witan/placement_weights.h has details."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from witan._codec import decode, encode
from witan._handle import Handle
from witan._modes import Mode
from witan._operations import operation
from witan.placement_records import PlacementPlan


@dataclass(frozen=True)
class Dimension:
    """The weight of a replica and the capacity of a participant, unless they have their own."""

    name: str
    weight: int
    capacity: int


@dataclass(frozen=True)
class ParticipantLoad:
    """`utilisation` is the highest share of a capacity that is used; above 1, the participant is overfull."""

    id: str
    used: dict[str, int]
    capacities: dict[str, int]
    utilisation: float


@dataclass(frozen=True)
class WeightStatus:
    """`weights` has the partitions with weights of their own. `problems` names the weights that do not fit."""

    dimensions: list[Dimension]
    tolerance_percent: int
    weights: dict[int, dict[str, int]]
    participants: list[ParticipantLoad]
    problems: list[str]


@dataclass(frozen=True)
class WeightPlan:
    """The moves, and the loads with the changed weights before and after these moves."""

    plan: PlacementPlan
    before: list[ParticipantLoad]
    after: list[ParticipantLoad]


Weights = Mapping[int, Mapping[str, int]]


def _change(weights: Weights | None, dimensions: Sequence[Dimension] | None, tolerance_percent: int | None) -> object:
    pairs = [(partition, encode(dict[str, int], amounts)) for partition, amounts in {**(weights or {})}.items()]
    return None if dimensions is None else encode(list[Dimension], dimensions), tolerance_percent, pairs


class PlacementWeights(Handle[Mode]):
    """The dimensions of a placement, and the weights of its partitions."""

    _may_hold = False

    @operation
    async def apply(
        self,
        weights: Weights | None = None,
        *,
        dimensions: Sequence[Dimension] | None = None,
        tolerance_percent: int | None = None,
    ) -> None:
        """Replaces all weights of the given partitions, such as {7: {"cpu": 3}}. None keeps a setting."""
        await self._result(self._inner.apply(_change(weights, dimensions, tolerance_percent)))

    @operation
    async def plan(
        self,
        weights: Weights | None = None,
        *,
        dimensions: Sequence[Dimension] | None = None,
        tolerance_percent: int | None = None,
    ) -> WeightPlan:
        """A dry run of apply()."""
        return decode(WeightPlan, await self._result(self._inner.plan(_change(weights, dimensions, tolerance_percent))))

    @operation
    async def status(self) -> WeightStatus:
        """Reads the whole placement."""
        return decode(WeightStatus, await self._result(self._inner.status()))
