"""For unit tests: a server of its own, and constructed arguments for handlers."""

import contextlib
import os
import pathlib
from collections.abc import Sequence
from typing import Any

import witan_command

from witan import _native
from witan._codec import Data, Duration, encode, text
from witan._function_workers import as_current
from witan._handle import Handle, inner_of
from witan._modes import Blocking, complete
from witan.attempts import Task
from witan.participants import DataOrigin, Role, Transition, TransitionReason, _transition_of
from witan.placement_records import Holder
from witan.sessions import Session


class Server(Handle[Blocking]):
    """Runs `witan serve` on 127.0.0.1 with temporary data, until close(). Clients connect to `endpoint`.

    The variable WITAN_BIN names the program. If it is missing, it is set to the program of this package.
    A `secured` server has TLS and access control, as after `witan init`, and its clients need a context.
    """

    _may_hold = False

    def __init__(self, *, secured: bool = False) -> None:
        os.environ.setdefault("WITAN_BIN", witan_command.PROGRAM)
        super().__init__(Blocking(), _native.Process.make())
        self._object = complete(self._result(self._inner.start_server((secured,))))
        self.endpoint = text(self._inner.endpoint())

    def grant(self, name: str, *flags: str) -> pathlib.Path:
        """Runs `witan grant NAME FLAGS` on a secured server, and returns the context for Client.from_context()."""
        return pathlib.Path(text(complete(self._result(self._inner.grant(name, flags)))))

    def admin_context(self) -> pathlib.Path:
        """Returns the context of a secured server that has all rights."""
        return pathlib.Path(text(self._inner.admin_context()))

    def kill(self) -> None:
        """Ends the process, as a crash does."""
        self._inner.kill()

    def restart(self) -> None:
        """Starts the server again with its data and its endpoint."""
        complete(self._result(self._inner.restart()))

    def pause(self) -> None:
        """Stops the process until resume(). No lease ends meanwhile."""
        self._inner.pause()

    def resume(self) -> None:
        """Ends pause()."""
        self._inner.resume()

    def cut_off(self) -> None:
        """Separates the server from its clients until reconnect(), so that their leases end."""
        self._inner.cut_off()

    def reconnect(self) -> None:
        """Ends cut_off()."""
        self._inner.reconnect()


def make_task(
    data: Data = b"",
    *,
    id: str = "sample",
    attempt: int = 1,
    generation: int = 1,
    queue: str = "/samples",
    session: Session[Any] | None = None,
) -> Task[Any]:
    """Returns an attempt for a direct call of a handler. It is held until release(), which simulates a loss.

    Its transactions raise UnavailableError unless it has a `session`. With one, they commit and are fenced, and the
    queue, which must have no worker, shows the result of completion(). The attempt has the mode of that session.
    """
    timeout: Duration = 3600
    native = _sample("task", session, (id, data, attempt, generation, timeout, queue))
    return Task(Blocking() if session is None else session._mode, native, cancel_at_stop=False)


def make_transition(
    source: str = "offline",
    target: str = "replica",
    *,
    partition: int = 0,
    reason: TransitionReason = "assigned",
    origin: DataOrigin = "none",
    epoch: int = 0,
    held_epoch: int = 0,
    online_holders: Sequence[Holder] = (),
    ticket: str = "",
    placement: str = "/samples",
    session: Session[Any] | None = None,
) -> Transition[Any]:
    """As make_task(), for a transition. Its role is in the state `target`, and has its key below `placement`."""
    step = (partition, source, target, encode(TransitionReason, reason))
    data = (encode(DataOrigin, origin), epoch, held_epoch, encode(list[Holder], list(online_holders)), ticket)
    native = _sample("transition", session, (*step, *data, placement))
    return _transition_of(Blocking() if session is None else session._mode, native, has_data=True)


def request_stop(sample: Task[Any] | Transition[Any] | Role[Any]) -> None:
    """Sets `stop` of a constructed task, or of a transition and its role, as an orderly hand-over does."""
    inner_of(sample.role if isinstance(sample, Transition) else sample).request_stop()


def running(task: Task[Any]) -> contextlib.AbstractContextManager[None]:
    """Within this block, current_task() and completion() of a queue refer to `task`."""
    return as_current(task)


def _sample(kind: str, session: Session[Any] | None, fields: tuple[object, ...]) -> Any:
    process = _native.Process.make()
    if session is None:
        return getattr(process, kind)(fields)
    waiter = Handle(Blocking(), process)  # blocks also for the session of an AsyncClient
    return complete(waiter._result(getattr(process, f"stored_{kind}")(inner_of(session), fields)))
