"""Makes the native client of a context, at first and again in each forked child."""

import contextlib
import os
import time
from collections.abc import Callable
from typing import Any

from witan import _native, errors

_COPY_S = 5  # for a tool that replaces the file in place
_POLL_S = 0.1


def connector(reference: bytes, keeps_trying: bool) -> Callable[[Any], Any]:
    """A relative path keeps its meaning in a child that has changed its directory."""
    if b"/" in reference or reference.endswith(b".context"):  # as os::Contexts::read() tells paths from names
        with contextlib.suppress(OSError):
            reference = os.path.join(os.getcwdb(), reference)
    parent = os.getpid()

    def connect(_: object) -> Any:
        deadline = time.monotonic() + _COPY_S
        while keeps_trying and os.getpid() != parent and time.monotonic() < deadline:
            with contextlib.suppress(errors.Error):
                return _native.connect_with_context(reference)
            time.sleep(_POLL_S)
        try:
            return _native.connect_with_context(reference)
        except errors.NotFoundError as error:  # any call can connect, and its NotFoundError would mean a missing key
            raise errors.IoError(*error.args) from None

    return connect
