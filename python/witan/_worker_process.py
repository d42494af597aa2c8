"""WorkerProcess: the signals of `python -m witan worker`, and the end of its process while functions hang."""

import contextlib
import os
import pathlib
import signal
import sys
import threading
import time
from collections.abc import Callable
from typing import NoReturn

from witan import _children, errors
from witan._handlers import log
from witan._modes import time_until

_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
# A wrapper, such as sudo or timeout, passes on a signal that the worker has also got as a member of the process group.
_ECHO_S = 1
_REAP_S = 1  # a killed child that waits for a disk may take any time
_PR_SET_PDEATHSIG, _PR_GET_PDEATHSIG = 1, 2


class WorkerProcess:
    """Must be made before the user's module is imported, because a replacement starts from the same state."""

    def __init__(self) -> None:
        self._id, self._folder, self._variables = os.getpid(), os.getcwd(), dict(os.environ)
        self._inherited_children = _children_by_parent().get(self._id, set())  # such as a logger of the start script
        self._death_signal = _parent_death_signal()
        self._first_signal: int | None = None
        self._echo_ends = 0.0
        self._ending = threading.Lock()
        if self._id == 1:  # the first process of a container ignores a signal that has no handler
            signal.signal(signal.SIGTERM, lambda number, _frame: _end_by_signal(number))

    def stop_at_signals(self, stop: Callable[[], None]) -> None:
        """The first signal lets the running tasks end. The second one ends the sessions, so that others take over."""

        def on_signal(number: int, _frame: object) -> None:
            if os.getpid() != self._id:  # the children of a task inherit this handler
                _end_by_signal(number)
            if self._first_signal is None:
                self._echo_ends = time.monotonic() + _ECHO_S
                self._first_signal = number
                stop()
            elif number != self._first_signal or time_until(self._echo_ends) == 0:
                time.sleep(time_until(self._echo_ends))  # the cluster must know of the stop, or it counts a crash
                _end_by_signal(number)

        for number in _STOP_SIGNALS:
            signal.signal(number, on_signal)

    def end_hanging_calls(self, error: errors.Error | None) -> NoReturn:
        """Exits after a stop or an error, and otherwise executes the command again. Any thread may call this.

        Skips the exit handlers of Python, because they may wait for the calls that hang.
        """
        self._ending.acquire()
        may_continue = isinstance(error, errors.TimeoutError)
        code = 1
        try:
            if may_continue and self._first_signal is None:
                _prepare_signals_for_exec(self._death_signal)
            self._kill_descendants()
            _children.end_all_clients()
            if may_continue and self._first_signal is None:
                log.warning("replacing the process, because a function hangs")
                _flush_output()
                os.chdir(self._folder)
                os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], self._variables)
            log.warning("the worker has stopped without the functions that hang%s", f": {error}" if error else "")
            code = 0 if error is None or may_continue else 1
        except OSError as failure:
            log.error("the process cannot be replaced, so start the worker again: %s", failure)
        finally:
            _flush_output()
            os._exit(code)

    def _kill_descendants(self) -> None:
        """The program of a hanging call would run beside the next attempt, and each replacement would add a pool."""
        children = _children_by_parent()
        own = children.pop(self._id, set()) - self._inherited_children
        pending = set(own)
        while pending:
            process = pending.pop()
            pending |= children.pop(process, set())
            with contextlib.suppress(OSError):
                os.kill(process, signal.SIGKILL)
        deadline = time.monotonic() + _REAP_S
        for process in own:
            with contextlib.suppress(ChildProcessError):
                while os.waitpid(process, os.WNOHANG)[0] == 0 and time_until(deadline) > 0:
                    time.sleep(0.01)


def _children_by_parent() -> dict[int, set[int]]:
    """Leaves out daemons, which have a session of their own."""
    children: dict[int, set[int]] = {}
    for folder in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, ValueError):  # the process has ended
            _state, parent, _group, session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            if int(session) == os.getsid(0):
                children.setdefault(int(parent), set()).add(int(folder.name))
    return children


def _parent_death_signal() -> int:
    """The signal that a supervisor has requested for its own end. Only the main thread has this setting."""
    with contextlib.suppress(ImportError):  # Python can be built without ctypes
        import ctypes

        number = ctypes.c_int()
        ctypes.CDLL(None).prctl(_PR_GET_PDEATHSIG, ctypes.byref(number))
        return number.value
    return 0


def _prepare_signals_for_exec(death_signal: int) -> None:
    """A signal that Python has noted but not handled is lost in execve(). signal.signal() needs the main thread."""
    with contextlib.suppress(ImportError):
        import ctypes

        libc = ctypes.CDLL(None)
        libc.prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(death_signal))
        for number in _STOP_SIGNALS:
            libc.signal(int(number), None)  # SIG_DFL


def _flush_output() -> None:
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(Exception):
            stream.flush()


def _end_by_signal(number: int) -> NoReturn:
    _children.end_all_clients()
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
    os._exit(128 + number)  # the first process of a container ignores its own signal
