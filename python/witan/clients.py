"""Client and AsyncClient: the connection to a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Self

from witan import _children, _native, errors
from witan._codec import Data, Duration, decode, encode
from witan._handle import Handle, checked, inner_of, operation
from witan._handlers import Handlers, log
from witan._modes import Async, Blocking, Mode
from witan.config_admin import ConfigAdmin
from witan.groups import Group
from witan.keys import Cache, Change, Entry, Listing, Transaction, listing_of
from witan.placement import Placement
from witan.registry import NO_VIEW, Balance, Service
from witan.routers import Router
from witan.sessions import File, Session, paths_of
from witan.streams import Stream
from witan.tasks import TaskQueue


class BaseClient(Handle[Mode]):
    """The methods of both clients. Keys and values are bytes, or a str that is sent as UTF-8."""

    _mode: Mode

    def __init__(
        self,
        endpoints: str | Sequence[str] = "127.0.0.1:2379",
        *,
        timeout: Duration = 5,
        cacert: File = None,
        cert: File = None,
        key: File = None,
        user: str = "",
        password: str | None = None,
    ) -> None:
        """Connects at the first call, which also reports wrong addresses and files.

        `timeout` limits each request with its retries. TLS is used with "https://" or one of the files, which are PEM.
        """
        if password is not None and not user:
            raise errors.InvalidError("a password needs a user")
        addresses = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
        options = (timeout, *paths_of(cacert, cert, key), user if password is None else user + ":" + password)
        self._adopt(_native.Client.make(addresses, options))

    @classmethod
    def from_context(cls, context: File = None) -> Self:
        """Connects with a context: a file, or a name of `witan context list`. None: WITAN_CONTEXT, or the selected one.

        Raises NotFoundError without such a name or selection, and InvalidError for a damaged file.
        """
        inner = _native.connect_with_context(*paths_of(context))
        client = cls.__new__(cls)
        client._adopt(inner)
        return client

    def _adopt(self, inner: object) -> None:
        super().__init__(self._mode, inner)
        self._registry: Any = None
        with Handlers(Blocking()) as handlers:
            self._troubles = self._inner.watch_troubles(handlers.decoding(log.warning, errors.Error))
        _children.end_clients_with_this_process()

    def close(self) -> None:
        super().close()
        self._registry = self._troubles = None

    @operation
    async def get(self, key: Data) -> Entry | None:
        """Returns None if the key does not exist. A read sees all changes that were acknowledged before."""
        try:
            return decode(Entry, await self._result(self._inner.get(key)))
        except errors.NotFoundError:
            return None

    @operation
    async def list(self, prefix: Data) -> Listing:
        """Returns all keys with the prefix, at one revision."""
        return listing_of(await self._result(self._inner.list(prefix)))

    @operation
    async def put(self, key: Data, value: Data, *, session: Session[Mode] | None = None) -> int:
        """Returns the revision. With a session, the key ends with the present lease."""
        return int(await self._result(self._inner.put(key, value, inner_of(session))))

    @operation
    async def delete(self, key: Data) -> bool:
        """Returns whether the key existed."""
        return bool(await self._result(self._inner.erase(key)))

    def transaction(self) -> Transaction[Mode]:
        """Begins a transaction."""
        return Transaction(self, self._inner.transaction())

    def watch(self, prefix: Data, start: int = 0) -> Stream[Change, Mode]:
        """Yields each change of the keys with the prefix once, in order, from the revision `start` on; 0: from now on.

        The stream raises OutOfRangeError if the history that it needs was compacted, or if the cluster was restored.
        """
        return Stream(
            self,
            lambda last: self._inner.watch(prefix, last[1] + 1 if last else start),
            lambda raw: decode(list[Change], checked(raw)[0]),
        )

    @operation
    async def cache(self, prefix: Data, timeout: Duration | None = 30) -> Cache[Mode]:
        """Follows the keys with the prefix, and waits until it has read them."""
        cache = Cache(self, _native.Cache.make(self._inner, prefix))
        return await cache._ready(cache._inner.wait_for(0, timeout))

    def session(self, ttl: Duration = 10) -> Session[Mode]:
        """Takes a lease in the background. Others wait for `ttl` after this program has died."""
        return Session(self, _native.Session.make(self._inner, ttl))

    def join_group(self, name: str, *, address: str = "", data: Data = b"", ttl: Duration = 10) -> Group[Mode]:
        """Joins a group in the background, with a lease of its own."""
        return Group(self, _native.Group.make(self._inner, name, (address, data, ttl)))

    def observe_group(self, name: str) -> Group[Mode]:
        """Follows a group without joining."""
        return Group(self, _native.Group.observe(self._inner, name))

    def queue(self, name: str) -> TaskQueue[Mode]:
        """Names a queue. Each of its workers takes a session with the default TTL."""
        return TaskQueue(self, _native.TaskQueue.of_client(self._inner, name))

    def config_admin(self, name: str) -> ConfigAdmin[Mode]:
        """Names a configuration for its operator."""
        return ConfigAdmin(self, _native.ConfigAdmin.make(self._inner, name))

    def placement(self, name: str) -> Placement[Mode]:
        """Names a placement for its operator."""
        return Placement(self, _native.Placement.make(self._inner, name))

    def router(self, placement: str) -> Router[Mode]:
        """Follows the replicas of a placement."""
        return Router(self, _native.Router.make(self._inner, placement))

    @operation
    async def service(
        self,
        name: str,
        *,
        balance: Balance = "round-robin",
        zone: str = "",
        quarantine: Duration = 10,
        fallbacks: Sequence[Service[Mode]] = (),
        timeout: Duration | None = 30,
    ) -> Service[Mode]:
        """Follows a service, and waits for its first view. Picks prefer `zone`, and use `fallbacks` last."""
        if self._registry is None:
            self._registry = _native.Registry.make(self._inner)
        options = (encode(Balance, balance), zone, quarantine)
        service = Service(self, _native.Service.make(self._registry, name, options, map(inner_of, fallbacks)))
        return await service._ready(service._inner.next(NO_VIEW, timeout))


class Client(BaseClient[Blocking]):
    """A client whose calls block. Threads can share it and its objects. Handlers run on threads."""

    _mode = Blocking()


class AsyncClient(BaseClient[Async]):
    """A client for asyncio, with the names of Client. Handlers run on the event loop that has registered them."""

    _mode = Async()
