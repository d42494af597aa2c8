"""Group: the programs that run now, as all of them know it."""

from dataclasses import dataclass, field
from typing import Any, Generic

from witan import _native
from witan._codec import Data, decode, expect
from witan._handle import Handle, checked
from witan._handlers import log
from witan._modes import Mode
from witan.holdings import Stop
from witan.streams import Stream

_NO_VIEW = (0, (), None, None)


@dataclass(frozen=True)
class GroupMember:
    """`joined` is the revision of the join."""

    address: str
    data: bytes
    joined: int


@dataclass(frozen=True)
class GroupView(Generic[Mode]):
    """The members in the order of their joins. `index` is that of this program, and a later view sets `stop`."""

    number: int
    members: list[GroupMember]
    index: int | None
    stop: Stop[Mode] = field(repr=False, compare=False)


class Group(Handle[Mode]):
    """A member that loses its lease joins again by itself."""

    _has_warned = False

    def views(self) -> Stream[GroupView[Mode], Mode]:
        """Yields the present view and later ones. Views that follow each other quickly may be left out."""
        return Stream(self, lambda last: self._inner.on_next(last or _NO_VIEW), lambda raw: [self._view_of(raw)])

    @property
    def view(self) -> GroupView[Mode]:
        """The last known view; its number is 0 before the first one. Logs a warning after a refusal."""
        if not self._has_warned and (error := self._inner.final_error()):
            self._has_warned = True
            log.warning("a Group no longer follows its members, so make a new one: %s", error)
        return self._view_of(self._inner.view())

    @property
    def age(self) -> float:
        """The seconds since a server confirmed that there is no later view."""
        return float(self._inner.age())

    def update(self, data: Data) -> None:
        """Replaces the data of this member, in the background."""
        self._inner.update(data)

    def leave(self) -> None:
        """Ends the membership in the background, and goes on observing."""
        self._inner.leave()

    def _first_view(self) -> _native.Channel:
        return expect(_native.Channel, self._object.on_next(_NO_VIEW))

    def _view_of(self, raw: Any) -> GroupView[Mode]:
        number, members, index, stop = checked(raw)
        return GroupView(number, decode(list[GroupMember], members), index, Stop(self._mode, stop))
