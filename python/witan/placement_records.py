"""The records of placements; include/witan/placement.h explains each field."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from witan import _native
from witan._codec import Duration, decode

Drain = Literal["none", "evacuate", "restart"]


@dataclass(frozen=True)
class StateModel:
    """The states of a replica with their bounds (0: none), the highest first, and the legal transitions."""

    states: Sequence[tuple[str, int]]
    transitions: Sequence[tuple[str, str]]


PRIMARY_REPLICA, LEADER_STANDBY, ONLINE_OFFLINE = decode(list[StateModel], _native.state_models())


@dataclass(frozen=True)
class PlacementSpec:
    """The definition of a placement. The replicas of an absent participant wait for it during `delay`."""

    partitions: int
    replicas: int = 1
    model: StateModel = PRIMARY_REPLICA
    tags: Sequence[str] = ()
    min_replicas: int = 0
    delay: Duration = 30
    throttle: int = 10
    total_throttle: int = 1000
    transition_timeout: Duration = 300
    max_absent_percent: int = 50
    maintenance: bool = False
    own_planner: bool = False


@dataclass(frozen=True)
class Durability:
    """In a strict placement, only a holder becomes the primary, and a write needs `min_holders`."""

    strict: bool
    min_holders: int


@dataclass(frozen=True)
class PlacementSettings:
    """All that is stored about a placement's definition."""

    spec: PlacementSpec
    durability: Durability


@dataclass(frozen=True)
class ParticipantInfo:
    """A participant as a planner sees it. A `capacity` of 0 is no limit."""

    id: str
    zone: str = ""
    address: str = ""
    weight: int = 1
    capacity: int = 0
    tags: Sequence[str] = ()


@dataclass(frozen=True)
class PlanRequest:
    """The input of a planner. `present` has the ids for each partition, the primary first, as the result must."""

    spec: PlacementSpec
    participants: Sequence[ParticipantInfo]
    present: Sequence[Sequence[str]] = ()


@dataclass(frozen=True)
class Move:
    """The move of a replica or of the primary's state. `source` or `target` may be empty."""

    partition: int
    primary: bool
    source: str
    target: str
    why: str


@dataclass(frozen=True)
class PlacementPlan:
    """`frozen` says why the moves do not begin."""

    moves: list[Move]
    problems: list[str]
    frozen: str


@dataclass(frozen=True)
class ReplicaStatus:
    """`next` is the state that the replica is told to enter. The state is "error" after a failed transition."""

    participant: str
    state: str
    next: str
    fencing_token: int
    error: str


@dataclass(frozen=True)
class PartitionStatus:
    """The replicas by state, and the ids of Placement.prefer()."""

    replicas: list[ReplicaStatus]
    preference: list[str]


@dataclass(frozen=True)
class ParticipantStatus:
    """`expired`: absent or drained for longer than the delay."""

    info: ParticipantInfo
    live: bool
    leaving: bool
    expired: bool
    drain: Drain
    replicas: int
    primaries: int


@dataclass(frozen=True)
class PlacementStatus:
    """A whole placement at one revision. `settled`: no transition runs or is due."""

    spec: PlacementSpec
    revision: int
    controller: str
    settled: bool
    frozen: str
    participants: list[ParticipantStatus]
    partitions: list[PartitionStatus]
    problems: list[str]


@dataclass(frozen=True)
class Holder:
    """A participant that has the data of a partition."""

    id: str
    storage: str
    address: str
    state: str
    present: bool
    primary: bool


@dataclass(frozen=True)
class FormerHolder:
    """A participant that was a holder in this epoch, and was not told to delete its data."""

    id: str
    storage: str
    epoch: int


@dataclass(frozen=True)
class PartitionData:
    """Above the epoch 1, data may have been lost."""

    epoch: int
    holders: list[Holder]
    former: list[FormerHolder]


@dataclass(frozen=True)
class DataStatus:
    """For each partition its holders, and why it waits for one; the text is empty if it does not."""

    placement: PlacementStatus
    durability: Durability
    partitions: list[tuple[PartitionData, str]]
