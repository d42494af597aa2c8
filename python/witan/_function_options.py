"""Applies the options of @queue.task to the tasks of producers that do not know these options.

The queue enforces only the options in a task's record. So a worker that finds an option missing writes the option into
the record, and returns the task to the queue in the same transaction, before the function runs. An option is missing
if the record has the queue's default, unless the call lists the option in `keep`. See docs/internals/formats/tasks.md.
"""

import json
import math
import operator
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from witan import errors
from witan._codec import Duration, expect, seconds, text
from witan._function_calls import LONGEST_TAG, with_tags
from witan._handlers import log, result_of
from witan._task_keys import keys_of
from witan.attempts import Task
from witan.task_records import TaskSpec

_MOST_TAGS = 32  # with the tag of the function
_CENTURY_MS = 100 * 31_556_952_000
# The field of each option in a record, with the lowest and the highest value that a worker reads.
_FIELDS = {
    "priority": ("priority", -(1 << 31), (1 << 31) - 1),
    "max_attempts": ("max_attempts", 1, 1_000_000),
    "timeout": ("timeout_ms", 1, _CENTURY_MS),
    "backoff": ("backoff_ms", 0, _CENTURY_MS),
    "retention": ("retention_ms", 1000, _CENTURY_MS),
}
_RETRY_S = 1  # after a failed request, so that a lasting refusal makes no busy loop


def _stored_value(spec: TaskSpec, option: str) -> int:
    """Raises InvalidError outside the limits, because the queue would ignore a record with such a value."""
    field, lowest, highest = _FIELDS[option]
    given = getattr(spec, option)
    value = _milliseconds(given) if field.endswith("_ms") else operator.index(given)
    if not lowest <= value <= highest:
        unit = " ms" if field.endswith("_ms") else ""
        raise errors.InvalidError(f"{option} must be between {lowest} and {highest}{unit}, and not {given!r}")
    return int(value)


def _milliseconds(duration: Duration) -> float:
    """Rounds up to whole milliseconds, as the library does."""
    exact = seconds(duration) * 1000
    return math.ceil(round(exact, 6)) if math.isfinite(exact) else exact


_DEFAULTS = {option: _stored_value(TaskSpec(), option) for option in _FIELDS}


class DeclaredOptions:
    """The options of a function that differ from the defaults of the queue."""

    def __init__(self, spec: TaskSpec) -> None:
        """Raises InvalidError or TypeError for a wrong option."""
        values = {option: _stored_value(spec, option) for option in _FIELDS}
        self._values = {option: value for option, value in values.items() if value != _DEFAULTS[option]}
        self._tags = with_tags(spec.tags, ())
        if len(self._tags) >= _MOST_TAGS or not all(map(_is_tag, self._tags)):
            raise errors.InvalidError(f"a function has up to {_MOST_TAGS - 1} tags, each of 1 to {LONGEST_TAG} bytes")

    def to_keep(self, spec: TaskSpec, chosen: Iterable[str]) -> list[str]:
        """Returns the `chosen` options of a producer that a worker would take for missing in `spec`."""

        def seems_missing(option: str) -> bool:
            if option == "tags":
                return not set(self._tags) <= set(spec.tags)
            return option in _FIELDS and _stored_value(spec, option) == _DEFAULTS[option]

        return sorted(filter(seems_missing, chosen))

    async def apply(self, client: Any, task: Task[Any], keep: Collection[str]) -> bool:
        """Returns whether the function may run. Otherwise the task has returned to the queue, and spends no attempt.

        Raises InvalidError if the options leave the task no attempt.
        """
        if not self._values and not self._tags:
            return True
        key = keys_of(task.key).record
        try:
            entry = await result_of(client.get(key))
        except errors.Error as error:
            return await _give_back_after(error, task)
        if entry is None or entry.mod_revision != task.fencing_token:  # the attempt has ended meanwhile
            task._release()
            return False
        record = json.loads(text(entry.value))
        if not (missing := self._missing_in(record, keep)):
            return True
        change: Any = task.transaction().if_unchanged(entry).delete(task.key)
        change.put(key, _returned(record | missing))
        try:
            await result_of(change.commit())
        except errors.Error as error:
            return await _give_back_after(error, task)
        task._release()
        return False

    def _missing_in(self, record: Mapping[str, Any], keep: Collection[str]) -> dict[str, Any]:
        """Returns fields of a record."""
        missing: dict[str, Any] = {}
        for option, value in self._values.items():
            field = _FIELDS[option][0]
            if option not in keep and record.get(field, _DEFAULTS[option]) == _DEFAULTS[option]:
                missing[field] = value
        tags = record.get("tags", [])
        if "tags" not in keep and (added := [tag for tag in self._tags if tag not in tags]):
            missing["tags"] = [*tags, *added]
        return missing


def _is_tag(tag: str) -> bool:
    return expect(str, tag).isprintable() and 0 < len(tag.encode()) <= LONGEST_TAG


def _returned(record: dict[str, Any]) -> str:
    """Encodes the record of a running task as given_back() of src/recipes/tasks/records.cc changes it."""
    spent = record["attempts"] - 1
    if spent >= record.get("max_attempts", _DEFAULTS["max_attempts"]):
        raise errors.InvalidError(f"the function allows no further attempt after: {record.get('error', '')}")
    if len(record.get("tags", ())) > _MOST_TAGS:
        raise errors.InvalidError(f"the task and its function have more than {_MOST_TAGS} tags together")
    kept = {field: value for field, value in record.items() if field not in ("worker", "not_before_ms")}
    return json.dumps(kept | {"state": "waiting", "attempts": spent}, ensure_ascii=False, separators=(",", ":"))


async def _give_back_after(error: errors.Error, task: Task[Any]) -> bool:
    log.warning("the task %r is given back, because the options of its function are not stored: %s", task.id, error)
    stop: Any = task.stop  # result_of() takes both modes
    await result_of(stop.wait(_RETRY_S))
    task._release()
    return False
