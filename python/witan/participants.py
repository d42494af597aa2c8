"""Participant: a program that serves the partitions of a placement."""

import contextlib
import functools
import inspect
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, Literal

from witan import _native
from witan._cancelling import CancelledAfter
from witan._codec import Data, Duration, decode, expect, text
from witan._handle import Handle, inner_of
from witan._handlers import Handlers, Returns, result_of
from witan._modes import Mode
from witan.attempts import Task
from witan.holdings import Holding, Stop
from witan.messages import Messenger, Request
from witan.placement_records import Holder
from witan.runners import Run, Runner
from witan.tasks import OnHang, TaskQueue

TransitionReason = Literal["assigned", "dropped", "stopped", "lost", "reset"]
DataOrigin = Literal["none", "own", "copy", "new-partition", "new-epoch"]


class Role(Holding[Mode]):
    """A replica in a state. release() makes the replica step down, but close() and `with` only end this object."""

    _may_hold = False  # the participant holds the replica

    def __init__(self, owner: Handle[Mode] | Mode, native: Any) -> None:
        super().__init__(owner, native)
        self.partition: int = native.partition()
        self.state = text(native.state())


@dataclass(frozen=True)
class Transition(Generic[Mode]):
    """One step of a replica from `source` to `target`. `stop` is set when it times out or has become pointless.

    The fields from `origin` on are set on the way up, if the participant has a storage.
    """

    partition: int
    role: Role[Mode]
    stop: Stop[Mode] = field(repr=False)
    source: str
    target: str
    reason: TransitionReason
    origin: DataOrigin
    epoch: int
    held_epoch: int
    online_holders: list[Holder]
    ticket: str


_NO_DATA = (0, 0, 0, (), b"")
CallHandler = Callable[[Request[Mode], Role[Mode]], Returns[Data | None]]
TaskHandler = Callable[[Task[Mode], Role[Mode]], Returns[Data | None]]


def _transition_of(owner: Handle[Mode] | Mode, native: Any, has_data: bool) -> Transition[Mode]:
    role = Role(owner, native.take_role())
    step = (native.source(), native.target(), native.reason())
    data = native.data() if has_data else _NO_DATA
    return decode(Transition, (role.partition, role, Stop(role._mode, native.stop_token()), *step, *data))


class Participant(Handle[Mode]):
    """Takes part while the Runner of transitions() runs."""

    def transitions(
        self, *, storage: str | None = None, version: Callable[[int], Returns[tuple[int, int]]] | None = None
    ) -> Callable[[Callable[[Transition[Mode]], object]], Runner[Mode]]:
        """A decorator that makes a Runner of the handler of transitions. The Runner's stop hands the replicas over.

        An exception puts the replica into the state "error". `storage` identifies the data of replicas that keep some.
        `version` returns the fencing token and the sequence number of a partition's last write (Placement.versions()).
        """

        def decorate(handler: Callable[[Transition[Mode]], object]) -> Runner[Mode]:
            if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
                raise TypeError("a handler with `yield` would never run, although its transitions would succeed")

            async def change(native: Any) -> None:
                transition = _transition_of(self, native, has_data=storage is not None)
                with CancelledAfter(transition.stop, f"a transition of partition {transition.partition}"):
                    await result_of(handler(transition))

            def start(handlers: Handlers) -> Run:
                started = _native.Channel.make()
                changes = handlers.serve(handler, change)
                if storage is None:
                    return Run(self._inner.run(None, changes, (started,)), started)
                data = (storage, handlers.decoding(version, int))
                return Run(self._inner.run_with_data(None, changes, data, (started,)), started)

            return Runner(self, "the participant", start)

        return decorate

    def enter(self, partition: int, state: str = "") -> Role[Mode]:
        """Returns the role for one request; use `with`, because the next transition waits for its end.

        Raises NotLeaderError unless the replica is in `state` or a higher one. The default is the highest.
        """
        return Role(self, self._inner.enter(partition, state))

    def handler(self, messenger: Messenger[Mode], method: str) -> Callable[[CallHandler[Mode]], CallHandler[Mode]]:
        """A decorator for the function that answers the calls of routers. The messenger needs the same id."""
        mode = self._mode

        def register(function: CallHandler[Mode]) -> CallHandler[Mode]:
            async def answer(request: Any, native: Any) -> Data:
                keys, call = request
                with contextlib.closing(Role(mode, native)) as role:
                    return await Request(mode, call, keys)._run(function, role)

            with Handlers(mode) as handlers:
                self._inner.handle(inner_of(messenger), method, handlers.serve(function, answer, may_refuse=True))
            return function

        return register

    def worker(
        self,
        queue: TaskQueue[Mode],
        *,
        capacity: int = 1,
        tags: Sequence[str] = (),
        grace: Duration = 0,
        cancel_at_stop: bool = False,
        spare_threads: int = 0,
        on_hang: OnHang | None = None,
    ) -> Callable[[TaskHandler[Mode]], Runner[Mode]]:
        """As TaskQueue.worker(), but a task with a partition_task_id() runs at the primary of its partition.

        The handler takes two arguments: the Task, and the Role of that primary.
        """

        def decorate(handler: TaskHandler[Mode]) -> Runner[Mode]:
            async def attempt(native_task: Any, native_role: Any) -> Data:
                with contextlib.closing(Role(self._mode, native_role)) as role:
                    return await Task(self._mode, native_task, cancel_at_stop)._run(handler, role)

            def start(handlers: Handlers) -> Run:
                attempts = handlers.serve(handler, attempt, logs_itself=True)
                options = (capacity, tags, "", grace, None)
                work = functools.partial(self._inner.work, expect(TaskQueue, queue)._inner, None, attempts)
                return queue._work(work, options, spare_threads, on_hang)

            return Runner(self, "the worker of the participant", start)

        return decorate
