"""Ends the sessions of a child of multiprocessing, which leaves by os._exit() and so skips the library's exit."""

import functools
import os
import sys
import threading

from witan import _native
from witan._modes import Blocking, complete


def end_clients_with_this_process() -> None:
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing is not None and multiprocessing.parent_process() is not None:
        _register_once(os.getpid())


@functools.cache
def _register_once(_process: int) -> None:
    """Finalizers run before the child joins its threads, which may still need their clients."""
    from multiprocessing.util import Finalize

    Finalize(None, threading.Thread(target=_end_after_other_threads, daemon=False).start, exitpriority=-1000)


def _end_after_other_threads() -> None:
    own = (threading.main_thread(), threading.current_thread())
    while others := [one for one in threading.enumerate() if one.is_alive() and not one.daemon and one not in own]:
        others[0].join()
    complete(Blocking().read(_native.Process.make().end_all_clients()))
