"""The records of task queues; include/witan/tasks.h has their limits."""

import datetime
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from witan._codec import Data, Duration

TaskState = Literal["waiting", "running", "done", "failed", "cancelled"]
Overlap = Literal["allow", "skip"]


class HasId(Protocol):
    @property
    def id(self) -> str: ...


TaskId = str | HasId  # an id, or the result of a submission


def id_of(task: TaskId) -> Any:
    """Leaves wrong types to the native module, as ids_of() does."""
    return getattr(task, "id", task)


def ids_of(tasks: Sequence[TaskId]) -> Any:
    return tasks if isinstance(tasks, str | bytes) else [id_of(task) for task in tasks]


@dataclass(frozen=True, kw_only=True)
class TaskSpec:
    """A new task; see TaskQueue.submit()."""

    id: str = ""
    data: Data = b""
    priority: int = 0
    tags: Sequence[str] = ()
    after: Sequence[str] = ()
    delay: Duration = 0
    max_attempts: int = 3
    timeout: Duration = 3600
    backoff: Duration = 1
    retention: Duration = 86400


@dataclass(frozen=True)
class SubmittedTask:
    """`existed`: the queue had this id, so nothing was changed."""

    id: str
    existed: bool


@dataclass(frozen=True)
class TaskInfo:
    """A stored task. `error` is that of the last failed attempt. Lists and rules get no `data` and no `result`."""

    id: str
    state: TaskState
    priority: int
    tags: list[str]
    after: list[str]
    generation: int
    attempts: int
    max_attempts: int
    not_before: datetime.datetime | None
    worker: str
    error: str
    data: bytes
    result: bytes


@dataclass(frozen=True)
class WorkerInfo:
    """A worker that runs now."""

    name: str
    tags: list[str]
    capacity: int
    running: int


@dataclass(frozen=True)
class TaskListing:
    """A whole queue, oldest first. `ignored` names foreign and unreadable keys."""

    tasks: list[TaskInfo]
    workers: list[WorkerInfo]
    ignored: list[str]


@dataclass(frozen=True)
class TaskSchedule:
    """A stored schedule. `error` says why it does not tick."""

    name: str
    every: float
    cron: str
    task: TaskSpec
    time_zone: str
    overlap: Overlap
    error: str


@dataclass(frozen=True)
class TaskCounts:
    """The numbers of a queue."""

    waiting: int
    running: int
    done: int
    failed: int
    cancelled: int
    workers: int
    ignored: int
