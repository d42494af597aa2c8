"""Client and AsyncClient: the connection to a cluster."""

from __future__ import annotations

import copy
import types
from collections.abc import Callable, Sequence
from typing import Any, Literal, Self, TypeVar

from witan import _children, _contexts, _native, _notices, errors
from witan._codec import Data, Duration, decode, encode
from witan._handle import Handle, checked, inner_of
from witan._modes import Async, Blocking, Mode
from witan._operations import always_async, opening, operation
from witan.config_admin import ConfigAdmin
from witan.groups import Group
from witan.keys import Cache, Change, Entry, Listing, Page, Transaction, listing_of
from witan.placement import Placement
from witan.registry import Balance, Service, ServiceGuard
from witan.routers import Router
from witan.sessions import File, Session, paths_of
from witan.streams import Stream
from witan.tasks import TaskQueue

Made = TypeVar("Made", bound=Handle[Any])
_UNMADE = object()  # in place of the native object of a postponed Handle


class BaseClient(Handle[Mode]):
    """The methods of both clients. Keys and values are bytes, or a str that is sent as UTF-8."""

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
        keep_trying: bool = False,
    ) -> None:
        """Connects at the first call, which also reports wrong addresses and files.

        `timeout` limits each request with its retries. TLS is used with "https://" or one of the files, which are PEM.

        Long-lived objects that have started wait and log the reason while no server answers, a quota is full, a right
        is missing or the credentials are rejected. With `keep_trying`, they also do so at their start.
        """
        if password is not None and not user:
            raise errors.InvalidError("a password needs a user")
        addresses = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
        options = (timeout, *paths_of(cacert, cert, key), user if password is None else user + ":" + password)
        self._connect(lambda _: _native.Client.make(addresses, options), keep_trying)

    @classmethod
    def from_context(cls, context: File = None, *, keep_trying: bool = False) -> Self:
        """Connects with a context: a file, or a name of `witan context list`. None: WITAN_CONTEXT, or the selected one.

        If the context is unusable, each use of the client reads the context again. The use raises IoError without such
        a file, name or selection, and InvalidError for a damaged file. queue() and its task() need no context.
        """
        client = cls.__new__(cls)
        [reference] = paths_of(context)
        try:
            client._connect(_contexts.connector(reference, keep_trying), keep_trying)
        except errors.Error:
            client._object = _UNMADE
            client._postpone()
        return client

    def _connect(self, make: Callable[[Any], Any], keep_trying: bool) -> None:
        super().__init__(copy.copy(self._mode), None)  # a mode remembers the loop of its client
        self._keeps_trying = keep_trying
        self._remake = make
        self._revive(make)

    def _revive(self, remake: Callable[[Any], Any]) -> None:
        self._object = remake(None)
        if self._keeps_trying:
            self._object.keep_trying()
        self._registry: Any = None
        self._notices = _notices.serve(self._object)
        _children.end_clients_with_this_process()

    def _close(self) -> None:
        super()._close()
        self._registry = self._notices = None

    def _keeps_trying_after(self, error: errors.Error) -> bool:
        if not self._keeps_trying or type(error) not in errors.BY_CODE:
            return False
        return bool(self._inner.may_pass((errors.BY_CODE.index(type(error)), error.args[0])))

    def _notify(self, event: Literal["of_stop", "of_losses", "of_end"], source: Any, method: types.MethodType) -> Any:
        """Calls `method` at the event of a native object. Returns the subscription, which the caller must keep."""
        notices = self._notices
        return notices and getattr(notices, event)(source, _notices.number_for(method))

    def _make(self, kind: Callable[[Handle[Mode], Any], Made], name: Data, make: Callable[[Any], Any]) -> Made:
        """Returns an object that a forked child makes again. `make` gets the native client."""
        made = kind(self, make(self._inner))._about(name)
        made._remake = make
        return made

    @operation
    async def get(self, key: Data) -> Entry | None:
        """Returns None if the key does not exist. A read sees all changes that were acknowledged before."""
        try:
            return decode(Entry, await self._result(self._inner.get(key), about=key))
        except errors.NotFoundError:
            return None

    @operation
    async def list(self, prefix: Data) -> Listing:
        """Returns all keys with the prefix, at one revision."""
        return listing_of(await self._result(self._inner.list(prefix), about=prefix))

    @operation
    async def page(self, prefix: Data, *, after: Data = "", limit: int = 1000, revision: int = 0) -> Page:
        """Returns up to `limit` keys with the prefix that follow the key `after`.

        Pages with the `revision` of the first page show one state. Raises OutOfRangeError once that is compacted.
        """
        return decode(Page, await self._result(self._inner.page((prefix, after, limit, revision)), about=prefix))

    @operation
    async def put(self, key: Data, value: Data, *, session: Session[Mode] | None = None) -> int:
        """Returns the revision. With a session, the key ends with the present lease."""
        return int(await self._result(self._inner.put(key, value, inner_of(session)), about=key))

    @operation
    async def delete(self, key: Data) -> bool:
        """Returns whether the key existed."""
        return bool(await self._result(self._inner.erase(key), about=key))

    @operation
    async def swap(self, key: Data, value: Data) -> Entry | None:
        """Puts the key, and returns it as it was before; None if it is new."""
        previous = await self._result(self._inner.swap(key, value), about=key)
        return None if previous is None else decode(Entry, previous)

    @operation
    async def pop(self, key: Data) -> Entry | None:
        """Deletes the key, and returns it; None if it did not exist. Only one of several callers gets the key."""
        previous = await self._result(self._inner.pop(key), about=key)
        return None if previous is None else decode(Entry, previous)

    def transaction(self) -> Transaction[Mode]:
        """Begins a transaction."""
        return Transaction(self, self._inner.transaction())

    def watch(self, prefix: Data, start: int = 0, *, previous: bool = False) -> Stream[Change, Mode]:
        """Yields each change of the keys with the prefix once, in order, from the revision `start` on; 0: from now on.

        The stream raises OutOfRangeError if the history that it needs was compacted, or if the cluster was restored.
        """
        return self._watch(prefix, True, start, previous)

    def watch_key(self, key: Data, start: int = 0, *, previous: bool = False) -> Stream[Change, Mode]:
        """As watch(), for exactly one key."""
        return self._watch(key, False, start, previous)

    def _watch(self, key: Data, is_prefix: bool, start: int, previous: bool) -> Stream[Change, Mode]:
        return Stream(
            self,
            lambda last: self._inner.watch((key, is_prefix, last[1] + 1 if last else start, previous)),
            lambda raw: decode(list[Change], checked(raw)[0]),
        )._about(key)

    @opening
    async def cache(self, prefix: Data, timeout: Duration | None = 30) -> Cache[Mode]:
        """Follows the keys with the prefix, and waits until it has read them.

        With `keep_trying`, also returns after `timeout`. Reads then raise an error until a server has answered.
        """
        cache: Cache[Mode] = self._make(Cache, prefix, lambda client: _native.Cache.make(client, prefix))
        return await cache._ready(timeout)

    def session(self, ttl: Duration = 10, *, raise_on_loss: bool = True) -> Session[Mode]:
        """Takes a lease in the background. Others wait for `ttl` after this program has died.

        The `with` block of a lost lock or a failed round ends with an error. Without `raise_on_loss`, it only warns.
        """
        return Session(self, ttl, raise_on_loss)

    def join_group(self, name: str, *, address: str = "", data: Data = b"", ttl: Duration = 10) -> Group[Mode]:
        """Joins a group in the background, with a lease of its own. A forked child only observes."""
        group = Group(self, _native.Group.make(self._inner, name, (address, data, ttl)))._about(name)
        group._remake = lambda client: _native.Group.observe(client, name)
        return group

    def observe_group(self, name: str) -> Group[Mode]:
        """Follows a group without joining."""
        return self._make(Group, name, lambda client: _native.Group.observe(client, name))

    def queue(self, name: str) -> TaskQueue[Mode]:
        """Names a queue. Each of its workers has a lease with the default TTL."""
        if self._object is _UNMADE:  # tests and type checkers import a module of tasks without its context
            return TaskQueue(self, _UNMADE, name)._about(name)._postpone()
        return TaskQueue(self, _native.TaskQueue.of_client(self._inner, name), name)._about(name)

    def config_admin(self, name: str) -> ConfigAdmin[Mode]:
        """Names a configuration for its operator."""
        return self._make(ConfigAdmin, name, lambda client: _native.ConfigAdmin.make(client, name))

    def placement(self, name: str) -> Placement[Mode]:
        """Names a placement for its operator."""
        return self._make(Placement, name, lambda client: _native.Placement.make(client, name))

    def router(self, placement: str) -> Router[Mode]:
        """Follows the replicas of a placement."""
        return self._make(Router, placement, lambda client: _native.Router.make(client, placement))

    @opening
    async def service(
        self,
        name: str,
        *,
        balance: Balance = "round-robin",
        zone: str = "",
        quarantine: Duration = 10,
        fallbacks: Sequence[Service[Mode]] = (),
        guard: ServiceGuard | None = None,
        cache_file: File = None,
        weighted: bool = False,
        timeout: Duration | None = 30,
    ) -> Service[Mode]:
        """Follows a service, and waits for its first view. Picks prefer `zone`, and use `fallbacks` last.

        The instances in `cache_file` are the first view, so the program starts without the cluster. With
        `keep_trying`, the call also returns after `timeout`, and picks raise an error until there is a view.
        """
        policy = (None if guard is None else encode(ServiceGuard, guard), *paths_of(cache_file), weighted)
        options, others = (encode(Balance, balance), zone, quarantine, *policy), tuple(fallbacks)

        def make(client: Any) -> Any:
            self._registry = self._registry or _native.Registry.make(client)
            return _native.Service.make(self._registry, name, options, map(inner_of, others))

        service: Service[Mode] = self._make(Service, name, make)
        return await service._ready(timeout)


class Client(BaseClient[Blocking]):
    """A client whose calls block. Threads can share it and its objects. Handlers run on threads."""

    _mode = Blocking()


@always_async
class AsyncClient(BaseClient[Async]):
    """A client for asyncio, with the names of Client. Handlers run on the event loop that has registered them."""

    _mode = Async()
