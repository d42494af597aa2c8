"""Session: a lease, and the recipes that need one."""

import dataclasses
import os
from collections.abc import Callable, Sequence
from typing import TypeVar

from witan import _native
from witan._codec import Data, Duration, encode, expect
from witan._config_source import ConfigSource, Following
from witan._endings import Ending
from witan._handle import Handle
from witan._handlers import Handlers, log
from witan._listeners import Listener
from witan._modes import Blocking, Mode
from witan._operations import opening
from witan.config import Config
from witan.coordination import Barrier, Counter, Election, Round
from witan.holdings import Holding, OnLoss
from witan.messages import Messenger
from witan.participants import Participant
from witan.placement import Planner
from witan.placement_records import PlanRequest
from witan.registry import Instance, Probe, Registration
from witan.tasks import TaskQueue

T = TypeVar("T")
File = str | os.PathLike[str] | None


def paths_of(*files: File) -> list[bytes]:
    return [b"" if file is None else os.fsencode(file) for file in files]


class Session(Handle[Mode]):
    """A lease that is renewed without the GIL. If it is lost, so is all that it holds, and a new lease is taken.

    Nothing else may be stored below the name of a recipe. A timeout of 0 waits only for the answer of a server. While
    a full quota keeps the session from getting a lease, its calls wait, and a warning is logged.
    """

    def __init__(self, client: Handle[Mode], ttl: Duration, raise_on_loss: bool) -> None:
        super().__init__(client, _native.Session.make(client._inner, ttl))
        self._ttl, self._raises = ttl, raise_on_loss
        self._listeners: list[Listener] = []
        self._watch = self._client._notify("of_losses", self._inner, self._report_loss)

    def on_loss(self, function: OnLoss) -> OnLoss:
        """A decorator for a function that runs each time that the lease is lost. The loss is logged anyway."""
        self._listeners.append(Listener(self._mode, function))
        return function

    def _report_loss(self) -> None:
        log.warning("a session has lost its lease with all its locks, and takes a new lease")
        for listener in self._listeners.copy():
            listener()

    @property
    def _raises_on_loss(self) -> bool:
        return self._raises

    def _add_to(self, ending: Ending) -> None:
        if (native := self._object) is not None:
            ending.sessions.append(native)
        super()._add_to(ending)

    def _close(self) -> None:
        self._watch = None
        super()._close()

    @property
    def remaining(self) -> float:
        """The seconds for which the lease is certainly valid; 0 while there is none."""
        return float(self._inner.remaining())

    @opening
    async def lock(self, name: str, timeout: Duration | None = None) -> Holding[Mode]:
        """Waits for the lock, which is fair and not reentrant. The attempts of one session exclude each other, too.

        Raises RefusedError if a foreign key is below the name, as the other recipes do.
        """
        attempt = _native.Mutex.make(self._inner, name).lock(timeout)
        return Holding(self, await self._result(attempt, about=name))

    @opening
    async def read_lock(self, name: str, timeout: Duration | None = None) -> Holding[Mode]:
        """Waits until all earlier attempts of write_lock() have ended. The name must not be one of lock()."""
        attempt = _native.SharedMutex.make(self._inner, name).lock_shared(timeout)
        return Holding(self, await self._result(attempt, about=name))

    @opening
    async def write_lock(self, name: str, timeout: Duration | None = None) -> Holding[Mode]:
        """Waits until all earlier attempts of read_lock() and write_lock() have ended."""
        attempt = _native.SharedMutex.make(self._inner, name).lock(timeout)
        return Holding(self, await self._result(attempt, about=name))

    @opening
    async def semaphore(self, name: str, permits: int, timeout: Duration | None = None) -> Holding[Mode]:
        """Waits for one of the permits, whose number all programs must agree on; else raises RefusedError."""
        attempt = _native.Semaphore.make(self._inner, name, permits).acquire(timeout)
        return Holding(self, await self._result(attempt, about=name))

    @opening
    async def double_barrier(self, name: str, count: int, timeout: Duration | None = None) -> Round[Mode]:
        """Waits until `count` participants have arrived. Raises RefusedError if others use another count."""
        attempt = _native.DoubleBarrier.make(self._inner, name, count).enter(timeout)
        return Round(self, await self._result(attempt, about=name))

    def barrier(self, name: str) -> Barrier[Mode]:
        """Names a barrier."""
        return Barrier(self, _native.Barrier.make(self._inner, name))._about(name)

    def election(self, name: str) -> Election[Mode]:
        """Names an election."""
        return Election(self, _native.Election.make(self._inner, name))._about(name)

    def counter(self, key: str) -> Counter[Mode]:
        """Names a counter. Keep the object, which combines increments."""
        return Counter(self, _native.Counter.make(self._inner, key))._about(key)

    def queue(self, name: str) -> TaskQueue[Mode]:
        """Names a queue whose workers have the TTL of this session, and end with it."""
        return TaskQueue(self, _native.TaskQueue.make(self._inner, name), name)._about(name)

    def messenger(
        self,
        group: str,
        *,
        id: str = "",
        listen: str = "",
        advertise: str = "",
        data: Data = b"",
        concurrency: int = 8,
        queue_bytes: int = 16 << 20,
        cacert: File = None,
        cert: File = None,
        key: File = None,
        crl: File = None,
        insecure: bool = False,
    ) -> Messenger[Mode]:
        """Follows a group. Of each method, `concurrency` calls run at once, and `queue_bytes` wait.

        By default, a member listens on this machine's address towards the cluster. On a secured cluster, calls are
        encrypted, and only programs that may read the group can call. With `insecure`, everybody can, in plain text.
        """
        tls = paths_of(cacert, cert, key, crl)
        options = (id, listen, advertise, data, concurrency, queue_bytes, tls, insecure)
        return Messenger(self, _native.Messenger.make(self._inner, group, options))._about(group)

    @opening
    async def config(
        self,
        name: str,
        parser: Callable[[bytes], T],
        *,
        fallback: Data | None = None,
        cache_file: File = None,
        program: str = "",
        parse_timeout: Duration = 10,
        timeout: Duration | None = 30,
        follow_in_children: bool = False,
        observe: bool = False,
    ) -> Config[T, Mode]:
        """Follows a configuration, and waits for a version: from the servers, the cache file, or the fallback.

        The parser runs on a thread, and also gets versions that are never activated. It rejects one by an exception.
        After an OSError it is asked again. A forked child follows from its first use of the Config on, and with
        `follow_in_children` from the fork on. Raises InvalidError if the parser rejects the fallback, and RefusedError
        without the right to answer pushes. With `observe`, pushes do not ask the program, which then only reads.
        With `keep_trying`, the call also returns without a version after `timeout`.
        """
        [file] = paths_of(cache_file)
        following = Following(
            ConfigSource(name, parser, file, fallback, program, parse_timeout, self._ttl, follow_in_children, observe)
        )
        with Handlers(Blocking()) as handlers:
            config = Config(self, await self._result(following.start(handlers, self._inner)), following)
        return await config._about(name)._ready(timeout)

    @opening
    async def register(
        self, service: str, instance: Instance, probe: Probe | None = None, *, weight: int | None = None
    ) -> Registration[Mode]:
        """Waits until the cluster has the instance. With a probe, it is critical until the first success.

        `weight` replaces that of the instance.
        With `keep_trying`, also returns after a refusal or the client's timeout, and registers as soon as it can.
        """
        if weight is not None:
            instance = dataclasses.replace(expect(Instance, instance), weight=weight)
        records = encode(Instance, instance), encode(Probe, probe or Probe("none"))
        registration = Registration(self, _native.Registration.make(self._inner, service, *records))
        return await registration._about(service)._ready(timeout=0)

    def participant(
        self,
        placement: str,
        *,
        id: str,
        zone: str = "",
        address: str = "",
        weight: int = 1,
        capacity: int = 0,
        capacities: dict[str, int] | None = None,
        tags: Sequence[str] = (),
        hand_over: Duration = 10,
        controls: bool = True,
        planner: Planner | None = None,
    ) -> Participant[Mode]:
        """Names a participant, whose id stays the same when the program restarts.

        At its stop, it waits `hand_over` for its successors. With `controls`, it may become the controller.
        `capacity` limits the number of its replicas, and `capacities` their weights (Placement.weights()).
        """
        with Handlers(self._mode) as handlers, Handlers(Blocking()) as notices:
            control = ("", handlers.decoding(planner, PlanRequest), None)
            on_notice = notices.decoding(log.info, str)
            amounts = encode(dict[str, int], capacities or {})
            options = (id, zone, address, weight, capacity, tags, hand_over, controls, control, on_notice, amounts)
            return Participant(self, _native.Participant.make(self._inner, placement, options))._about(placement)
