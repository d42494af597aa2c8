"""TaskQueue: a task may run more than once, and ends exactly once."""

from __future__ import annotations

import builtins
import functools
import dataclasses
from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import Any, ParamSpec, TypeVar, Unpack, overload

from witan import _function_calls, _native, errors
from witan._codec import Data, Duration, decode, delay_of, encode, expect
from witan._function_options import DeclaredOptions
from witan._function_workers import Functions, current_task
from witan._handle import Handle, checked
from witan._handlers import Handlers, Returns, check_handler, log
from witan._modes import Blocking, Mode
from witan._operations import operation
from witan.attempts import Task as Task
from witan.functions import FunctionOptions, TaskDecorator, TaskFunction
from witan.keys import Transaction
from witan.runners import Run, Runner
from witan.streams import Stream, one_event
from witan.task_records import (
    Overlap,
    SubmittedTask,
    TaskCounts,
    TaskId,
    TaskInfo,
    TaskListing,
    TaskSchedule,
    TaskSpec,
    TaskState,
    WorkerInfo,
    id_of,
    ids_of,
)

P = ParamSpec("P")
R = TypeVar("R")
TaskRule = Callable[[TaskInfo, list[WorkerInfo]], Returns[int | None]]
OnHang = Callable[[errors.Error | None], object]


class TaskQueue(Handle[Mode]):
    """Tasks start, and schedules tick, only while the queue has a worker."""

    def __init__(self, owner: Handle[Mode], native: Any, name: str) -> None:
        super().__init__(owner, native)
        self.name = name
        self._functions = Functions()
        self._has_patient_stop = False  # set by `python -m witan worker`
        self._remake = lambda client: _native.TaskQueue.of_client(client, name)

    @overload
    def task(
        self, function: Callable[P, Coroutine[Any, Any, R]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, R], R, Mode]: ...
    @overload
    def task(self, function: Callable[P, R], /) -> TaskFunction[P, R, R, Mode]: ...
    @overload
    def task(self, /, *, name: str = "", **options: Unpack[FunctionOptions]) -> TaskDecorator[Mode]: ...
    def task(self, function: Any = None, /, *, name: str = "", **options: Unpack[FunctionOptions]) -> Any:
        """A decorator, with or without options, that makes a TaskFunction. Arguments and result travel as JSON.

        Tasks refer to the function by `name`, which is "module.function" by default. Raises ExistsError if another
        function has the name, and InvalidError above 97 bytes or for a wrong option. The options also apply to the
        tasks of other producers, as far as these tasks have the defaults of submit().
        """

        def decorate(function: Callable[..., Any]) -> Any:
            check_handler(self._mode, function)
            spec = TaskSpec(**options)
            declared = DeclaredOptions(spec)
            return TaskFunction(self, function, self._functions.add(function, name, declared), spec, declared)

        return decorate if function is None else decorate(function)

    def function_worker(
        self,
        *,
        capacity: int = 1,
        tags: Sequence[str] = (),
        name: str = "",
        grace: Duration = 0,
        spare_threads: int = 0,
        on_hang: OnHang | None = None,
    ) -> Runner[Mode]:
        """Returns a worker for the functions that task() of this object has decorated. Raises InvalidError without any.

        When the worker stops, `async def` functions are cancelled after `grace`, and their tasks are given back.
        worker() explains the other options.
        """
        tags = _function_calls.with_tags(tags, self._functions.names())
        worker = self.worker(
            capacity=capacity,
            tags=tags,
            name=name,
            grace=grace,
            cancel_at_stop=True,
            spare_threads=spare_threads,
            on_hang=on_hang,
        )
        return worker(self._functions.handler(self._client))

    def current_task(self) -> Task[Mode]:
        """Within a function of task(): returns its attempt. Raises NotFoundError unless a worker has called it."""
        return current_task()

    def completion(self, result: object = None) -> Transaction[Mode]:
        """Within a function of task(): as Task.completion(). `result` replaces the value that the function returns.

        Raises RefusedError in a function that another task's function calls directly, because it would end that task.
        """
        return self.current_task().completion(_function_calls.encode_result(result) or b"")

    @operation
    async def submit(
        self,
        data: Data = b"",
        *,
        id: str = "",
        priority: int = 0,
        tags: Sequence[str] = (),
        after: Sequence[TaskId] = (),
        delay: Duration = 0,
        max_attempts: int = TaskSpec.max_attempts,
        timeout: Duration = TaskSpec.timeout,
        backoff: Duration = TaskSpec.backoff,
        retention: Duration = TaskSpec.retention,
    ) -> SubmittedTask:
        """Adds a task unless its id exists, so a call with an id can be repeated after any error.

        The task needs a worker with all `tags`, and the tasks `after` must be done. `timeout` limits each attempt. The
        pause `backoff` doubles after each failure. The task stays for `retention` after its end. Raises
        NotFoundError for an unknown task in `after`.
        """
        spec = (id, data, priority, tags, ids_of(after), delay_of(delay), max_attempts, timeout, backoff, retention)
        return decode(SubmittedTask, await self._result(self._inner.submit(spec)))

    @operation
    async def submit_all(self, tasks: Iterable[TaskSpec]) -> builtins.list[SubmittedTask]:
        """Submits many tasks, but not atomically. Raises the first error. With ids, the call can be repeated."""
        specs = [dataclasses.replace(task, delay=delay_of(expect(TaskSpec, task).delay)) for task in tasks]
        results = await self._result(self._inner.submit_all(encode(list[TaskSpec], specs)))
        if failed := [index for index, result in enumerate(results) if isinstance(result, errors.Error)]:
            first = results[failed[0]]
            first.args = (f"{len(failed)} of {len(results)} tasks have failed, first index {failed[0]}: {first}",)
            first.ran = first.ran if len(results) == 1 else None  # other tasks may be stored
            checked(first)
        return decode(list[SubmittedTask], results)

    def worker(
        self,
        *,
        capacity: int = 1,
        tags: Sequence[str] = (),
        name: str = "",
        grace: Duration = 0,
        rule: TaskRule | None = None,
        cancel_at_stop: bool = False,
        spare_threads: int = 0,
        on_hang: OnHang | None = None,
    ) -> Callable[[Callable[[Task[Mode]], Returns[Data | None]]], Runner[Mode]]:
        """A decorator that makes a Runner of a handler, of which `capacity` run at once.

        The handler returns the result. An exception fails the attempt, and InvalidError the whole task. When the worker
        stops, Task.stop is set after `grace`; only with `cancel_at_stop` does that cancel an `async def` handler.
        `rule` returns the index of the worker for a task, or None to wait.

        Up to `spare_threads` further handlers run in place of handlers that ignore the end of their attempts. With
        `on_hang`, a handler that runs 5 s beyond its timeout or beyond `grace` makes the worker leave the queue after
        its other tasks. That plain function then gets the Runner's error or None, and should end the process.
        """

        def decorate(handler: Callable[[Task[Mode]], Returns[Data | None]]) -> Runner[Mode]:
            async def attempt(native: Any, is_given_back: bool) -> Data:
                if is_given_back:
                    log.warning("a task of %r was given back, because the event loop or the GIL was blocked", self.name)
                    return b""
                return await Task(self._mode, native, cancel_at_stop)._run(handler)

            def start(handlers: Handlers) -> Run:
                options = (capacity, tags, name, grace, handlers.decoding(rule, TaskInfo, list[WorkerInfo]))
                attempts = handlers.serve(handler, attempt, logs_itself=True)
                work = functools.partial(self._inner.work, None, attempts)
                return self._work(work, options, spare_threads, on_hang)

            return Runner(self, f"the worker of {self.name!r}", start)

        return decorate

    def _work(
        self, work: Callable[[Any], _native.Channel], options: tuple[object, ...], spares: int, on_hang: OnHang | None
    ) -> Run:
        """Calls `work` with the fields of WorkOptions, of which `options` has those up to the rule."""
        started = _native.Channel.make()
        with Handlers(Blocking()) as handlers:  # a handler that hangs may block the event loop
            hangs = handlers.decoding(on_hang, errors.Error)
            return Run(work((*options, spares, hangs, self._has_patient_stop, started)), started)

    @operation
    async def get(self, id: TaskId) -> TaskInfo | None:
        """Returns None for an unknown id, also after the retention."""
        try:
            return decode(TaskInfo, await self._result(self._inner.get(id_of(id))))
        except errors.NotFoundError:
            return None

    @operation
    async def list(self) -> TaskListing:
        """Reads the whole queue at one revision."""
        tasks, _schedules, workers, ignored = await self._result(self._inner.list())
        return decode(TaskListing, (tasks, workers, ignored))

    @operation
    async def wait(self, id: TaskId, timeout: Duration | None = None) -> TaskInfo:
        """Waits until the task has ended in any way, which its `state` tells. Raises NotFoundError without it."""
        return decode(TaskInfo, await self._result(self._inner.wait(id_of(id)), timeout))

    @operation
    async def wait_all(self, timeout: Duration | None = None) -> TaskCounts:
        """Waits until no task is waiting or running."""
        return decode(TaskCounts, await self._result(self._inner.on_idle(), timeout))

    def observe(self) -> Stream[TaskCounts, Mode]:
        """Yields the present numbers and later ones."""
        return Stream(self, lambda _: self._inner.observe(), one_event(TaskCounts))

    @operation
    async def cancel(self, id: TaskId) -> None:
        """Ends a waiting or running task, which fails its dependants. Raises NotFoundError, or RefusedError."""
        await self._result(self._inner.cancel(id_of(id)))

    @operation
    async def retry(self, id: TaskId) -> None:
        """Starts a new generation of a failed or cancelled task. Raises NotFoundError, or RefusedError."""
        await self._result(self._inner.retry(id_of(id)))

    @operation
    async def purge(self, state: TaskState) -> int:
        """Deletes the tasks in a state other than "running", and returns their number."""
        return int(await self._result(self._inner.purge(encode(TaskState, state))))

    @operation
    async def set_limit(self, most_unfinished: int | None) -> None:
        """Makes submit() raise ExhaustedError while this many tasks are waiting or running."""
        await self._result(self._inner.set_limit(most_unfinished))

    @operation
    async def limit(self) -> int | None:
        """Reads the limit."""
        most: int | None = await self._result(self._inner.limit())
        return most

    @operation
    async def schedule(
        self,
        name: str,
        task: TaskSpec | None = None,
        *,
        every: Duration = 0,
        cron: str = "",
        time_zone: str = "",
        overlap: Overlap = "allow",
    ) -> None:
        """Creates or replaces a schedule, which makes the task at each tick of either `every` or `cron`."""
        schedule = (name, every, cron, encode(TaskSpec, task or TaskSpec()), time_zone, encode(Overlap, overlap))
        await self._result(self._inner.schedule(schedule))

    @operation
    async def schedules(self) -> builtins.list[TaskSchedule]:
        """Reads the schedules in the order of their names."""
        found = await self._result(self._inner.schedules())
        return [decode(TaskSchedule, (*schedule, error)) for schedule, error in found]

    @operation
    async def unschedule(self, name: str) -> None:
        """Deletes a schedule. Its tasks stay. Raises NotFoundError."""
        await self._result(self._inner.unschedule(name))
