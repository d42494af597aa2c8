"""Ends the sessions of a child of multiprocessing, which leaves by os._exit() and so skips the library's exit."""

import functools
import operator
import os
import sys
import threading
from collections.abc import Callable

from witan import _native, _notices
from witan._modes import Blocking, complete

_ENDING_THREAD = "witan-exit"
_with_clients: set[int] = set()  # this process and its ancestors, as far as they have connected


def end_clients_with_this_process() -> None:
    is_first = os.getpid() not in _with_clients
    _with_clients.add(os.getpid())
    _prepare_children()
    multiprocessing = sys.modules.get("multiprocessing")
    if is_first and multiprocessing is not None and multiprocessing.parent_process() is not None:
        _add_finalizer()


def end_all_clients() -> None:
    if os.getpid() in _with_clients:
        _notices.silence()  # the exit loses no lock by accident
        complete(Blocking().read(_native.Process.make().end_all_clients()))


def _prepare_children() -> None:
    """multiprocessing clears the finalizers when it sets a child up, and a client can connect before that moment."""
    if register := getattr(sys.modules.get("multiprocessing.util"), "register_after_fork", None):
        _register_once(register)


os.register_at_fork(before=_prepare_children)


@functools.cache
def _register_once(register_after_fork: Callable[..., None]) -> None:
    register_after_fork(_add_finalizer, operator.call)


def _add_finalizer() -> None:
    from multiprocessing.util import Finalize

    Finalize(None, _finalize, exitpriority=-1000)


def _finalize() -> None:
    """Older Pythons run finalizers before the child joins its threads, which may still need their clients.

    Newer ones run finalizers afterwards, and would not wait for a new thread.
    """
    if _other_threads():
        threading.Thread(target=_end_after_other_threads, name=_ENDING_THREAD, daemon=False).start()
    else:
        end_all_clients()


def _other_threads() -> list[threading.Thread]:
    """Leaves out all ending threads, because a child can have two finalizers."""
    threads = [one for one in threading.enumerate() if not one.daemon and one.is_alive()]
    return [one for one in threads if one is not threading.main_thread() and one.name != _ENDING_THREAD]


def _end_after_other_threads() -> None:
    while others := _other_threads():
        others[0].join()
    end_all_clients()
