"""TaskFunction and TaskResult: tasks that are calls of functions, as their callers see them."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, Protocol, Self, TypedDict, TypeVar, Unpack, overload

from witan import errors
from witan._codec import Duration, delay_of
from witan._direct_calls import call_directly
from witan._function_calls import Call, decode_call, decode_result, encode_call, with_tags
from witan._function_options import DeclaredOptions
from witan._handlers import log, result_of, signature_of
from witan._modes import Mode
from witan._operations import InMode, operation
from witan.task_records import Overlap, TaskId, TaskInfo, TaskSpec, ids_of

if TYPE_CHECKING:
    from witan.tasks import TaskQueue

P = ParamSpec("P")
R = TypeVar("R")
Returned = TypeVar("Returned")  # by a direct call: R, or a coroutine with that result


class FunctionOptions(TypedDict, total=False):
    """The options of all tasks of a function, as in TaskQueue.submit()."""

    priority: int
    tags: Sequence[str]
    max_attempts: int
    timeout: Duration
    backoff: Duration
    retention: Duration


class TaskResult(InMode[Mode], Generic[R, Mode]):
    """A submitted call. `existed`: the queue had a task with this `id`, so nothing was changed."""

    def __init__(self, queue: TaskQueue[Mode], id: str, existed: bool, _function: str = "") -> None:
        self._mode = queue._mode
        self._queue: Any = queue  # its operations go through result_of(), which takes both modes
        self.id, self.existed = id, existed
        self._unchecked_function = _function  # is compared with that of the task at the first read

    @operation
    async def result(self, timeout: Duration | None = None) -> R:
        """Waits for the function's result. Raises TaskFailedError, and NotFoundError after the retention."""
        task: TaskInfo = await result_of(self._queue.wait(self.id, timeout))
        self._check_function(task)
        if task.state != "done":
            raise _failure_of(task)
        result: R = decode_result(task.result)
        return result

    @operation
    async def info(self) -> TaskInfo | None:
        """Reads the present state; None after the retention."""
        task: TaskInfo | None = await result_of(self._queue.get(self.id))
        if task is not None:
            self._check_function(task)
        return task

    @operation
    async def cancel(self) -> None:
        """Ends the task. Raises RefusedError if it is done or has failed."""
        await result_of(self._queue.cancel(self.id))

    def _check_function(self, task: TaskInfo) -> None:
        """Only warns, because a program may read the tasks of a function's former name."""
        expected, self._unchecked_function = self._unchecked_function, ""
        if not expected:
            return
        found = None
        with contextlib.suppress(errors.InvalidError):
            found = decode_call(task.data).function
        if found != expected:
            log.warning("the task %r is a call of %s, and not of %s", self.id, found or "no function", expected)

    def __repr__(self) -> str:
        return f"<witan.TaskResult {self.id!r}>"


def _failure_of(task: TaskInfo) -> errors.TaskFailedError:
    end = "was cancelled" if task.state == "cancelled" else f"has failed: {task.error}"
    failure = errors.TaskFailedError(f"the task {task.id} {end}")
    failure.ran = bool(task.worker)
    return failure


class TaskFunction(InMode[Mode], Generic[P, Returned, R, Mode]):
    """The result of @queue.task. A plain call still runs the function here and now. Tasks refer to its `name`."""

    def __init__(
        self, queue: TaskQueue[Mode], function: Callable[P, Returned], name: str, spec: TaskSpec, own: DeclaredOptions
    ) -> None:
        functools.update_wrapper(self, function, updated=())
        # With these, inspect.iscoroutinefunction() answers as for the function.
        functools.update_wrapper(self, function, ("__code__", "__defaults__", "__kwdefaults__"), ())
        self._mode = queue._mode
        self._queue: Any = queue
        self._function, self._signature, self._spec = function, signature_of(function), spec
        self._declared = own
        self._chosen: frozenset[str] = frozenset()  # the names that options() has got
        self.name = name

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Returned:
        result: Returned = call_directly(self.name, self._function, args, kwargs)
        return result

    @operation
    async def submit(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult[R, Mode]:
        """Stores a task for the call. Raises TypeError if the arguments do not fit the function, or are no JSON."""
        task = await result_of(self._queue.submit(**vars(self._spec_of(args, kwargs))))
        return TaskResult(self._queue, task.id, task.existed)

    def options(
        self, *, id: str = "", delay: Duration = 0, after: Sequence[TaskId] = (), **options: Unpack[FunctionOptions]
    ) -> Self:
        """Returns a copy whose tasks have these options of TaskQueue.submit(), in place of those of the function."""
        old = self._spec
        spec = dataclasses.replace(
            old, id=id or old.id, delay=delay_of(delay or old.delay), after=ids_of(after or old.after), **options
        )
        changed = object.__new__(type(self))  # copy.copy() would return this object, because of __reduce__()
        vars(changed).update(vars(self), _spec=spec, _chosen=self._chosen.union(options))
        return changed

    def spec(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskSpec:
        """Returns the task for a call, for the queue's submit_all() or schedule(). Raises as submit() does."""
        return self._spec_of(args, kwargs)

    def by_id(self, id: str) -> TaskResult[R, Mode]:
        """Names a task of this function that any program has submitted. Reading another task logs a warning."""
        return TaskResult(self._queue, id, True, self.name)

    @operation
    async def schedule(
        self,
        name: str,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        *,
        every: Duration = 0,
        cron: str = "",
        time_zone: str = "",
        overlap: Overlap = "allow",
    ) -> None:
        """Creates or replaces a schedule for a call. The cluster keeps it until TaskQueue.unschedule()."""
        if isinstance(args, str | bytes | Mapping):
            raise TypeError(f"expected a list of arguments, not {type(args).__name__}")
        task = self._spec_of(args, kwargs or {})
        await result_of(self._queue.schedule(name, task, every=every, cron=cron, time_zone=time_zone, overlap=overlap))

    def _spec_of(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskSpec:
        self._signature.bind(*args, **kwargs)
        keep = self._declared.to_keep(self._spec, self._chosen)
        data = encode_call(Call(self.name, list(args), dict(kwargs), keep))
        return dataclasses.replace(self._spec, data=data, tags=with_tags(self._spec.tags, [self.name]))

    def __reduce__(self) -> str:
        """A pool of processes finds the function by its name, as it would without the decorator."""
        return self._function.__qualname__

    def __repr__(self) -> str:
        return f"<witan.TaskFunction {self.name}>"


class TaskDecorator(Protocol[Mode]):
    @overload
    def __call__(
        self, function: Callable[P, Coroutine[Any, Any, R]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, R], R, Mode]: ...
    @overload
    def __call__(self, function: Callable[P, R], /) -> TaskFunction[P, R, R, Mode]: ...
