"""The exceptions. Error.ran tells whether a change may have been made."""

import builtins
import datetime


class Error(Exception):
    """The base of all errors of Witan.

    `ran` is False if the call has changed nothing, and None if that is unknown. It is True if the handler of a call or
    task has run and failed, whatever the class: the handler may have made changes.

    If a server has refused the call, the text ends with the key or name and with advice. `args[0]` has neither.
    """

    ran: bool | None = False
    _explanation = ""

    def __str__(self) -> str:
        return super().__str__() + self._explanation


class InvalidError(Error, ValueError):
    """An argument, a password or a certificate is wrong. A repetition fails in the same way."""


class NotFoundError(Error, LookupError):
    """The named thing does not exist."""


class ExistsError(Error):
    """The named thing exists already."""


class RefusedError(Error):
    """The present state does not allow the call: a condition does not hold, or a right is missing."""


class LostError(RefusedError):
    """The lock, leadership, task or role is no longer held."""


class NotLeaderError(Error):
    """This participant does not serve the partition now."""


class UnavailableError(Error):
    """No server or member has taken the request."""


class ExhaustedError(Error):
    """A limit or a quota is reached."""


class OutOfRangeError(Error):
    """The revision was compacted, or a restore has taken it back."""


class TimeoutError(Error, builtins.TimeoutError):
    """The wait has ended. `busy`: a server has answered that others hold the lock, permit, lead or barrier."""

    ran: bool | None = None
    busy: bool = False


class UnknownError(Error):
    """The outcome is lost, or a handler has raised an exception that is no Error."""

    ran: bool | None = None


class ClosedError(UnknownError):
    """The object or its owner was closed, before or during the call."""


class CorruptError(Error):
    """Stored bytes are unreadable."""


class IoError(Error, OSError):
    """The operating system has reported an error."""


class TaskFailedError(Error):
    """The task has no result, because it has failed for good or was cancelled."""


class Retry(Exception):
    """Raised by a task: spends the attempt, and starts the next one after `delay` in place of the backoff."""

    def __init__(self, delay: float | datetime.timedelta, reason: str = "") -> None:
        super().__init__(delay, reason)
        self.delay, self.reason = delay, reason

    def __str__(self) -> str:
        return self.reason or "the task has asked for another attempt"


# In the order of Code in include/witan/result.h.
BY_CODE = (
    InvalidError,
    NotFoundError,
    ExistsError,
    RefusedError,
    NotLeaderError,
    UnavailableError,
    ExhaustedError,
    OutOfRangeError,
    TimeoutError,
    UnknownError,
    CorruptError,
    IoError,
)
