"""The keys that belong to an attempt; see docs/internals/formats/tasks.md."""

import re
from typing import NamedTuple

_ASSIGNMENT = re.compile(r"(.*?/state)/assigned/([0-9a-f]{16}/[0-9a-f]+)/(.+)", re.DOTALL)


class AttemptKeys(NamedTuple):
    task_id: str
    record: str  # the key of the task's record
    worker: str  # the key of the worker's record


def keys_of(assignment: str) -> AttemptKeys:
    """`assignment` is Task.key of a worker's attempt. Raises ValueError for another key."""
    if (found := _ASSIGNMENT.fullmatch(assignment)) is None:
        raise ValueError(f"{assignment!r} is no assignment of a task")
    state, worker, task_id = found.groups()
    return AttemptKeys(task_id, f"{state}/tasks/{task_id}", f"{state}/workers/{worker}")
