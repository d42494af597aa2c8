"""Descendants: the processes that the functions of `python -m witan worker` have started."""

import contextlib
import ctypes
import os
import pathlib
import signal

_PR_SET_CHILD_SUBREAPER = 36  # linux/prctl.h
_RESOURCE_TRACKER = b"resource_tracker import main"  # in its command line
_MOST_SEARCHES = 100  # against processes that start others as fast as they are killed


class Descendants:
    """Makes this process adopt orphans, so that the processes of a crashed child can still be found.

    A process group of the child would spare the search, but would hide the child from the terminal and from killpg().
    """

    def __init__(self) -> None:
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        # A shell leaves its children to the program of its `exec`, such as the reader of `> >(tee log)`.
        self._inherited = _below(os.getpid(), set())

    def kill(self) -> None:
        """The program of an ended call would run beside the next attempt, and each replacement would add a pool.

        The resource tracker of multiprocessing stays. That process deletes the shared memory and the semaphores of the
        killed processes, and then exits.
        """
        seen: set[int] = set()
        for _ in range(_MOST_SEARCHES):
            if not (found := _below(os.getpid(), self._inherited) - seen):
                return
            seen |= found
            for process in found:
                with contextlib.suppress(OSError):  # the process has ended, or belongs to another user
                    _kill_unless_tracker(process)


def _kill_unless_tracker(process: int) -> None:
    if _RESOURCE_TRACKER not in pathlib.Path(f"/proc/{process}/cmdline").read_bytes():
        os.kill(process, signal.SIGKILL)


def _below(root: int, spared: set[int]) -> set[int]:
    """Leaves out `spared` with their descendants, and daemons, which have a session of their own."""
    children: dict[int, set[int]] = {}
    for folder in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, ValueError):  # the process has ended
            _state, parent, _group, session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            if int(session) == os.getsid(0) and int(folder.name) not in spared:
                children.setdefault(int(parent), set()).add(int(folder.name))
    found, pending = set(), children.pop(root, set())
    while pending:
        found.add(process := pending.pop())
        pending |= children.pop(process, set())
    return found
