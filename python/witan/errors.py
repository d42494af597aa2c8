"""The exceptions. After TimeoutError and UnknownError a change may have been made, and after the others it was not."""

import builtins


class Error(Exception):
    """The base of all errors of Witan."""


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
    """The wait has ended."""


class UnknownError(Error):
    """The outcome is lost, or a handler has raised an exception that is no Error."""


class ClosedError(UnknownError):
    """The object or its owner was closed, before or during the call."""


class CorruptError(Error):
    """Stored bytes are unreadable."""


class IoError(Error, OSError):
    """The operating system has reported an error."""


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
