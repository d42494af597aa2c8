"""Keys, transactions and caches."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Self

from witan import _native, errors
from witan._codec import Data, Duration, decode, encode, expect
from witan._explanations import name_of
from witan._handle import Handle, inner_of
from witan._modes import Mode
from witan._operations import operation

if TYPE_CHECKING:
    from witan.sessions import Session


@dataclass(frozen=True)
class Entry:
    """A key. `version` is 1 at its creation, and rises with each put."""

    key: str
    value: bytes
    create_revision: int
    mod_revision: int
    version: int


@dataclass(frozen=True)
class Change:
    """One changed key. The entry of a deletion has only `key` and `mod_revision`.

    `previous` is the key before the change, if the watch has asked for it and the history has it. `ends_revision` marks
    the last watched change of a transaction.
    """

    entry: Entry
    deleted: bool
    previous: Entry | None = field(default=None, compare=False)
    ends_revision: bool = field(default=True, compare=False)


@dataclass(frozen=True)
class Page:
    """A part of the keys with a prefix, in their order. `more`: further keys follow."""

    entries: list[Entry]
    revision: int
    more: bool


class Listing(list[Entry]):
    """Entries in the order of their keys. A watch that starts at `revision + 1` misses nothing."""

    revision: int


def listing_of(raw: Any) -> Listing:
    listing = Listing(decode(list[Entry], raw[0]))
    listing.revision = raw[1]
    return listing


class Transaction(Handle[Mode]):
    """Changes several keys at once, if all conditions hold. Nothing is sent before commit()."""

    _may_hold = False

    def __init__(self, owner: Handle[Mode], native: Any, on_commit: Callable[[], None] = lambda: None) -> None:
        super().__init__(owner, native)
        self._on_commit = on_commit
        self._keys: dict[str, None] = {}  # an ordered set, for errors

    def _with_key(self, key: Data) -> Self:
        self._keys[name_of(key)] = None
        return self

    def if_unchanged(self, entry: Entry) -> Self:
        """The key was neither changed nor deleted since `entry` was read."""
        self._inner.if_unchanged(encode(Entry, entry))
        return self._with_key(entry.key)

    def if_value(self, key: Data, value: Data) -> Self:
        """The key has this value."""
        self._inner.if_value(key, value)
        return self._with_key(key)

    def if_exists(self, key: Data) -> Self:
        """The key exists."""
        self._inner.if_exists(key)
        return self._with_key(key)

    def if_absent(self, key: Data) -> Self:
        """The key does not exist."""
        self._inner.if_absent(key)
        return self._with_key(key)

    def put(self, key: Data, value: Data, *, session: Session[Mode] | None = None) -> Self:
        """As Client.put(). A transaction can change a key only once."""
        self._inner.put(key, value, inner_of(session))
        return self._with_key(key)

    def delete(self, key: Data) -> Self:
        """Deletes the key if it exists."""
        self._inner.erase(key)
        return self._with_key(key)

    def delete_all(self, prefix: Data) -> Self:
        """Deletes all keys with the prefix."""
        self._inner.erase_all(prefix)
        return self._with_key(prefix)

    @operation
    async def commit(self) -> int:
        """Returns the revision. Raises RefusedError if a condition fails, and LostError if the holding is lost."""
        revision = int(await self._result(self._inner.commit(), about=list(self._keys) or None))
        self._on_commit()
        return revision

    def _closed(self) -> errors.Error:
        owner = self._owner
        return owner._closed() if isinstance(owner, Handle) and owner._object is None else super()._closed()

    async def _begin(self) -> None:
        raise TypeError("a Transaction needs commit(), and no `with`")


class Cache(Handle[Mode]):
    """The keys with a prefix in memory, which stay readable while no server answers."""

    _may_hold = False

    def get(self, key: Data) -> Entry | None:
        """Returns None if the key does not exist."""
        try:
            return decode(Entry, self._inner.get(key))
        except errors.NotFoundError:
            return None

    def list(self, prefix: Data = "") -> Listing:
        """Returns the keys with the prefix, at one revision."""
        return listing_of(self._inner.list(prefix))

    @property
    def revision(self) -> int:
        """The cache has all changes up to this revision."""
        return int(self._inner.revision())

    @property
    def age(self) -> float:
        """The cache has all changes that are older than this many seconds."""
        return float(self._inner.age())

    @operation
    async def wait_for(self, revision: int, timeout: Duration | None = None) -> None:
        """Waits until the cache has a revision, such as the result of put()."""
        if self.revision < max(revision, 1):
            await self._result(self._inner.on_revision(revision), timeout)

    def _first_view(self) -> _native.Channel:
        return expect(_native.Channel, self._object.on_revision(0))
