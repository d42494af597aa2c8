"""Fenced locks, elections, groups, messages, tasks, configuration, placement and discovery on a cluster of Witan.

    with witan.Client("127.0.0.1:2379") as client, client.session(ttl=10) as session:
        with session.lock("/locks/schema", timeout=5) as lock:
            lock.transaction().put("/schema", "42").commit()

A Client or an AsyncClient makes all other objects. Durations are seconds or a timedelta.
"""

from witan._modes import Async, Blocking
from witan.attempts import Task
from witan.clients import AsyncClient, BaseClient, Client
from witan.config import Config
from witan.config_admin import (
    ConfigAdmin,
    ConfigFollower,
    ConfigStatus,
    ConfigVersion,
    Pushed,
    PushOptions,
    PushProgress,
)
from witan.coordination import Barrier, Counter, Election, Leader, Leadership, Round
from witan.errors import (
    ClosedError,
    CorruptError,
    Error,
    ExhaustedError,
    ExistsError,
    InvalidError,
    IoError,
    LostError,
    NotFoundError,
    NotLeaderError,
    OutOfRangeError,
    RefusedError,
    Retry,
    TaskFailedError,
    TimeoutError,
    UnavailableError,
    UnknownError,
)
from witan.functions import FunctionOptions, TaskFunction, TaskResult
from witan.groups import Group, GroupMember, GroupView
from witan.holdings import Holding, Stop
from witan.keys import Cache, Change, Entry, Listing, Page, Transaction
from witan.messages import Gathered, GroupEvent, Messenger, Peer, Reply, Request
from witan.participants import Participant, Role, Transition
from witan.placement import HolderSet, Placement, partition_of, partition_task_id, plan_placement
from witan.placement_records import (
    LEADER_STANDBY,
    ONLINE_OFFLINE,
    PRIMARY_REPLICA,
    DataStatus,
    Durability,
    FormerHolder,
    Holder,
    Move,
    ParticipantInfo,
    ParticipantStatus,
    PartitionData,
    PartitionStatus,
    PlacementPlan,
    PlacementSettings,
    PlacementSpec,
    PlacementStatus,
    PlanRequest,
    ReplicaStatus,
    StateModel,
)
from witan.placement_versions import DataVersions, SkippedHolder, VersionStatus
from witan.placement_weights import Dimension, ParticipantLoad, PlacementWeights, WeightPlan, WeightStatus
from witan.registry import Instance, Probe, Registration, Service, ServiceCondition, ServiceGuard
from witan.routers import Route, Router, Scattered, ScatteredPart
from witan.runners import Runner
from witan.sessions import Session
from witan.streams import Stream
from witan.task_records import SubmittedTask, TaskCounts, TaskInfo, TaskListing, TaskSchedule, TaskSpec, WorkerInfo
from witan.tasks import TaskQueue

__version__ = "0.7.0"

__all__ = [
    "Async", "AsyncClient", "Barrier", "BaseClient", "Blocking", "Cache", "Change", "Client", "ClosedError", "Config",
    "ConfigAdmin", "ConfigFollower", "ConfigStatus", "ConfigVersion", "CorruptError", "Counter", "DataStatus",
    "DataVersions", "Dimension", "Durability", "Election", "Entry", "Error", "ExhaustedError", "ExistsError",
    "FormerHolder", "FunctionOptions", "Gathered", "Group", "GroupEvent", "GroupMember", "GroupView", "Holder",
    "HolderSet", "Holding", "Instance", "InvalidError", "IoError", "LEADER_STANDBY", "Leader", "Leadership", "Listing",
    "LostError", "Messenger", "Move", "NotFoundError", "NotLeaderError", "ONLINE_OFFLINE", "OutOfRangeError",
    "PRIMARY_REPLICA", "Page", "Participant", "ParticipantInfo", "ParticipantLoad", "ParticipantStatus",
    "PartitionData", "PartitionStatus", "Peer", "Placement", "PlacementPlan", "PlacementSettings", "PlacementSpec",
    "PlacementStatus", "PlacementWeights", "PlanRequest", "Probe", "PushOptions", "PushProgress", "Pushed",
    "RefusedError", "Registration", "ReplicaStatus", "Reply", "Request", "Retry", "Role", "Round", "Route", "Router",
    "Runner", "Scattered", "ScatteredPart", "Service", "ServiceCondition", "ServiceGuard", "Session", "SkippedHolder",
    "StateModel", "Stop", "Stream", "SubmittedTask", "Task", "TaskCounts", "TaskFailedError", "TaskFunction",
    "TaskInfo", "TaskListing", "TaskQueue", "TaskResult", "TaskSchedule", "TaskSpec", "TimeoutError", "Transaction",
    "Transition", "UnavailableError", "UnknownError", "VersionStatus", "WeightPlan", "WeightStatus", "WorkerInfo",
    "partition_of", "partition_task_id", "plan_placement",
]  # fmt: skip
