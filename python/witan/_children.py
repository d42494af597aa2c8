"""Ends the sessions of a child of multiprocessing, which leaves by os._exit() and so skips the library's exit."""

import functools
import os
import sys
import threading

from witan import _native, _notices
from witan._modes import Blocking, complete


def end_clients_with_this_process() -> None:
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing is not None and multiprocessing.parent_process() is not None:
        _register_once(os.getpid())


def end_all_clients() -> None:
    _notices.silence()  # the exit loses no lock by accident
    complete(Blocking().read(_native.Process.make().end_all_clients()))


@functools.cache
def _register_once(_process: int) -> None:
    from multiprocessing.util import Finalize

    Finalize(None, _finalize, exitpriority=-1000)


def _finalize() -> None:
    """Older Pythons run finalizers before the child joins its threads, which may still need their clients.

    Newer ones run finalizers afterwards, and would not wait for a new thread.
    """
    if _other_threads():
        threading.Thread(target=_end_after_other_threads, daemon=False).start()
    else:
        end_all_clients()


def _other_threads() -> list[threading.Thread]:
    own = (threading.main_thread(), threading.current_thread())
    return [one for one in threading.enumerate() if not one.daemon and one not in own and one.is_alive()]


def _end_after_other_threads() -> None:
    while others := _other_threads():
        others[0].join()
    end_all_clients()
