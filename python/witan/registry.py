"""The service registry: servers register their instances, and callers pick a healthy one."""

import sys
import warnings
import weakref
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from witan import _native, errors
from witan._codec import Data, Duration, decode, encode, expect
from witan._handle import Handle, checked
from witan._modes import Mode
from witan._operations import operation
from witan.streams import Stream

Health = Literal["passing", "warning", "critical"]
Balance = Literal["round-robin", "random-of-two"]


class _RawView(NamedTuple):
    """The fields of witan::ServiceView. A wait for the next view needs only the number of the last one."""

    number: int = 0  # 0: no view is known yet
    instances: object = ()


def _keep_alive(kept: object, *, while_exists: object) -> None:
    """A finalizer holds its arguments until it has run."""
    weakref.finalize(while_exists, lambda _: None, kept).atexit = False


@dataclass(frozen=True)
class Instance:
    """One instance of a service. `node` is named after the address by default, and `id` is "<service>-<port>"."""

    address: str
    port: int
    zone: str = ""
    tags: Sequence[str] = field(default=(), hash=False)
    meta: dict[str, str] = field(default_factory=dict, hash=False)
    node: str = ""
    id: str = ""
    health: Health = "passing"
    weight: int = 1

    @property
    def endpoint(self) -> str:
        """Such as "10.0.0.5:8080" or "[::1]:8080"."""
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"


@dataclass(frozen=True)
class Probe:
    """A health check that the cluster runs. A `target` that is empty or a path follows the instance's endpoint."""

    kind: Literal["none", "http", "tcp", "grpc"]
    target: str = ""
    interval: Duration = 10
    timeout: Duration = 10
    tls: bool = False


@dataclass(frozen=True)
class ServiceGuard:
    """If more than this share of the instances expires or vanishes within `window`, they stay in use for `limit`."""

    share_percent: int = 50
    limit: Duration = 300
    window: Duration = 30


@dataclass(frozen=True)
class ServiceCondition:
    """The instances that only the guard keeps; whether no server has answered yet; why the cache file fails."""

    kept: list[Instance]
    from_cache: bool
    cache_problem: str


class Registration(Handle[Mode]):
    """Keeps an instance registered, again after each lost lease."""

    @operation
    async def set_health(self, health: Health, note: str = "") -> None:
        """Waits until the cluster has the health. After an outage the attempts go on in the background.

        Raises ExistsError if a later registration has replaced the instance.
        """
        self._inner.set_health(encode(Health, health), note)
        await self._result(self._inner.confirm())

    async def _confirm_start(self, limit: float) -> None:
        """The client's timeout replaces `limit`."""
        await self._result(self._inner.confirm())

    def __del__(self, is_exit: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_exit() and self._object is not None and not self._is_inherited:
            message = "a Registration has lost its last reference, so its instance is gone; keep it, or use `with`"
            warnings.warn(message, ResourceWarning, stacklevel=2)


class Service(Handle[Mode]):
    """The last known instances of a service, also while no server answers."""

    _may_hold = False

    def pick(self, key: Data | None = None) -> Instance:
        """Returns an instance that is not critical, the same for the same key. Raises NotFoundError without one.

        The result counts as load for "random-of-two" as long as it exists.
        """
        pick = self._inner.pick(key)
        instance = decode(Instance, pick.instance())
        _keep_alive(pick, while_exists=instance)
        return instance

    def report_failure(self, instance: Instance) -> None:
        """Leaves the instance out for the quarantine, unless all others are left out, too."""
        self._inner.report_failure(encode(Instance, instance))

    @property
    def instances(self) -> list[Instance]:
        """All instances, also the critical ones. Raises UnavailableError in a forked child that has no view yet."""
        number, instances = self._inner.view()
        if number == 0:
            raise errors.UnavailableError("the registry is not read yet")
        return decode(list[Instance], instances)

    @property
    def age(self) -> float:
        """The instances have all changes that are older than this many seconds."""
        return float(self._inner.age())

    @property
    def condition(self) -> ServiceCondition:
        """How the instances differ from the registry. The logger "witan" also warns when the guard begins."""
        return decode(ServiceCondition, self._inner.condition())

    def views(self) -> Stream[list[Instance], Mode]:
        """Yields the instances, now and after changes."""
        return Stream(
            self,
            lambda last: self._inner.on_next(_RawView(number=_RawView(*last).number) if last else _RawView()),
            lambda raw: [decode(list[Instance], _RawView(*checked(raw)).instances)],
        )

    def _first_view(self) -> _native.Channel:
        return expect(_native.Channel, self._object.on_next(_RawView()))
