"""Keeps a task's function that another task calls directly from completing that other task."""

import contextlib
import contextvars
import dataclasses
import inspect
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

from witan import errors


@dataclasses.dataclass(frozen=True)
class _Calls:
    own: object  # the function that the worker has called, without its decorators
    guest: str = ""  # the name of the other function that runs now


_calls: contextvars.ContextVar[_Calls | None] = contextvars.ContextVar("witan.calls", default=None)


@contextlib.contextmanager
def _within(calls: _Calls) -> Iterator[None]:
    token = _calls.set(calls)
    try:
        yield
    finally:
        _calls.reset(token)


def called_by_worker(function: Callable[..., Any]) -> contextlib.AbstractContextManager[None]:
    return _within(_Calls(inspect.unwrap(function)))


def call_directly(name: str, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    """The task's own function may also arrive here: by recursion, or because it has a second name."""
    calls = _calls.get()
    if calls is None or inspect.unwrap(function) == calls.own:
        return function(*args, **kwargs)
    calls = _Calls(calls.own, guest=name)
    with _within(calls):
        result = function(*args, **kwargs)
    return _await_within(calls, result) if inspect.iscoroutine(result) else result


async def _await_within(calls: _Calls, coroutine: Coroutine[Any, Any, Any]) -> Any:
    with _within(calls):
        return await coroutine


def check_completion(task_id: str) -> None:
    if (calls := _calls.get()) is not None and calls.guest:
        raise errors.RefusedError(
            f"{calls.guest} was called directly, and its completion() would end the caller's task {task_id!r}; "
            "submit the function, or commit only in the outer one"
        )
