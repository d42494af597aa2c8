"""The rare events of a client: troubles, losses, and the ends of Runners. See python/native/notices.cc."""

import itertools
import types
import weakref
from typing import Any

from witan import _native, errors
from witan._handlers import Handlers, log
from witan._modes import Blocking

_numbers = itertools.count(1)
# Objects with the names of their methods. A WeakMethod can print an error of its own at the exit.
_receivers: dict[int, tuple[weakref.ref[Any], str]] = {}


def serve(client: Any) -> Any:
    """Returns the native Notices of a native client. Their thread ends with their last subscription."""
    with Handlers(Blocking()) as handlers:
        return _native.Notices.make(client, handlers.decoding(_deliver, int, errors.Error))


def number_for(method: types.MethodType) -> int:
    """Returns the number for a subscription. The method must not block, and its object is not kept alive."""
    number, forget = next(_numbers), _receivers.pop
    _receivers[number] = weakref.ref(method.__self__, lambda _: forget(number, None)), method.__name__
    return number


def silence() -> None:
    """Drops all later notices of the present objects."""
    _receivers.clear()


def _deliver(number: int, trouble: errors.Error | None) -> None:
    if trouble is not None:
        log.warning(trouble)
    elif found := _receivers.get(number):
        reference, method = found
        if (receiver := reference()) is not None:
            getattr(receiver, method)()
