"""Functions: the functions of a queue by name, and the handler that calls them."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import inspect
import pathlib
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from witan import errors
from witan._direct_calls import called_by_worker
from witan._function_calls import LONGEST_NAME, decode_call, encode_result
from witan._function_options import DeclaredOptions
from witan._handlers import result_of
from witan._modes import Async
from witan.attempts import Task

Function = Callable[..., Any]
_current: contextvars.ContextVar[Task[Any]] = contextvars.ContextVar("witan.task")


def current_task() -> Task[Any]:
    if (task := _current.get(None)) is None:
        raise errors.NotFoundError("no worker has called this function, so there is no current task")
    return task


@contextlib.contextmanager
def as_current(task: Task[Any]) -> Iterator[None]:
    token = _current.set(task)
    try:
        yield
    finally:
        _current.reset(token)


class Functions:
    def __init__(self) -> None:
        self._by_name: dict[str, Function] = {}
        self._options: dict[str, DeclaredOptions] = {}  # has the same names
        self.around_call: Callable[[Task[Any]], contextlib.AbstractContextManager[object]] = contextlib.nullcontext

    def add(self, function: Function, name: str, options: DeclaredOptions) -> str:
        """Returns the name."""
        name = name or _default_name(function)
        if not name.isprintable() or len(name.encode()) > LONGEST_NAME:
            raise errors.InvalidError(f"{name!r} must be printable and at most {LONGEST_NAME} bytes; use name=")
        known = self._by_name.get(name, function)
        if known is not function and not _is_imported_again(known, function):
            raise errors.ExistsError(f"the queue has another function with the name {name}; use name=")
        self._options[name], self._by_name[name] = options, function
        return name

    def names(self) -> list[str]:
        if not self._by_name:
            raise errors.InvalidError("the queue has no functions; import the modules that use its @task first")
        return sorted(self._by_name)

    def handler(self, client: Any) -> Callable[[Task[Any]], Awaitable[str | None]]:
        """The result is no `async def`, because a worker of a Client refuses those."""
        return lambda task: self._call(client, task)

    async def _call(self, client: Any, task: Task[Any]) -> str | None:
        name, args, kwargs, keep = decode_call(task.data)
        if (function := self._by_name.get(name)) is None:
            raise errors.NotFoundError(f"this worker has no function {name!r}; give such tasks the tag fn:NAME")
        may_run = await self._options[name].apply(client, task, keep)
        if not may_run:
            return None
        call = functools.partial(function, *args, **kwargs)
        try:
            blocks_loop = isinstance(task._mode, Async) and not inspect.iscoroutinefunction(function)
            with as_current(task), self.around_call(task), called_by_worker(function):
                return encode_result(await result_of(await _on_thread(task, call) if blocks_loop else call()))
        except Exception as error:
            error.add_note(f"in attempt {task.attempt} of the task {task.id!r}, function {name}")
            raise


async def _on_thread(task: Task[Any], call: Callable[[], Any]) -> Any:
    """The pool of the loop may have fewer threads than the worker's capacity, and would delay the exit."""
    ended: concurrent.futures.Future[None] = concurrent.futures.Future()
    ended.set_running_or_notify_cancel()
    # An exception in the future would form a cycle with these frames, which would keep the function's local variables.
    results: list[Any] = []
    failures: list[BaseException] = []

    def run() -> None:
        try:
            results.append(call())
        except BaseException as error:
            failures.append(error)
        ended.set_result(None)

    threading.Thread(target=contextvars.copy_context().run, args=[run], name="witan-task", daemon=True).start()
    task._runs_on_thread = True
    await asyncio.wrap_future(ended)
    task._runs_on_thread = False
    if failures:
        raise failures.pop()
    return results.pop()


def _default_name(function: Function) -> str:
    """A module that runs as the main program gets the name by which a worker imports that module."""
    if not hasattr(function, "__qualname__"):
        raise TypeError(f"a {type(function).__name__} has no name of its own; use name=")
    module = function.__module__
    if module in ("__main__", "__mp_main__"):
        main = vars(sys.modules[module])
        module = main["__spec__"].name if main.get("__spec__") else pathlib.Path(main.get("__file__", module)).stem
    return f"{module}.{function.__qualname__}"


def _is_imported_again(old: Function, new: Function) -> bool:
    """Lambdas and nested functions have a `<` in their names, and several of them can share a name."""
    if any("<" in getattr(function, "__qualname__", "<") for function in (old, new)):
        return False
    return _default_name(old) == _default_name(new)
