"""The data, tags and results of tasks that are functions; see docs/internals/formats/tasks.md."""

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from witan import errors

_TAG = "fn:"
LONGEST_TAG = 100  # bytes
LONGEST_NAME = LONGEST_TAG - len(_TAG)
_to_json = json.JSONEncoder(allow_nan=False, separators=(",", ":")).encode


class Call(NamedTuple):
    function: str
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    keep: Sequence[str] = ()  # the options of the task that the function's options do not replace


def with_tags(tags: Sequence[str], functions: Iterable[str]) -> list[str]:
    """Adds the tag of each function, by which the queue gives a task only to workers that know its function."""
    if isinstance(tags, str | bytes):
        raise TypeError(f"expected a list of tags, not {type(tags).__name__}")
    return [*tags, *(_TAG + name for name in functions)]


def encode_call(call: Call) -> str:
    fields = call._asdict()
    if not call.keep:
        del fields["keep"]
    try:
        return _to_json(fields)
    except (TypeError, ValueError) as error:
        raise TypeError(f"the arguments of {call.function} must be JSON: {error}") from None


def decode_call(data: bytes) -> Call:
    """Raises InvalidError, which ends the task, because no other worker could read the data either."""
    try:
        fields = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise errors.InvalidError(f"the data of the task is no JSON: {error}") from None
    match {"args": [], "kwargs": {}, "keep": [], **fields} if isinstance(fields, dict) else None:
        case {"function": str(function), "args": list(args), "kwargs": dict(kwargs), "keep": list(keep)}:
            return Call(function, args, kwargs, keep)
    raise errors.InvalidError('the data of the task must be {"function": "NAME", "args": [...], "kwargs": {...}}')


def encode_result(result: object) -> str | None:
    """Raises InvalidError, so that finished work does not run again."""
    try:
        return None if result is None else _to_json(result)
    except (TypeError, ValueError, RecursionError) as error:
        raise errors.InvalidError(f"the function has run, but its result must be JSON: {error}") from None


def decode_result(result: bytes) -> Any:
    try:
        return json.loads(result) if result else None
    except (ValueError, RecursionError) as error:
        raise errors.CorruptError(f"the task is done, but its result is no JSON: {error}") from None
