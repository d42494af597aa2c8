"""Supervisor: the parent process of `python -m witan worker`. It runs no code of the user, so it cannot hang.

Only the end of a process ends a function that hangs. So a child runs the functions, and promises on the Board when it
will show progress again (_heartbeat.py). The parent passes signals on, replaces a child that breaks this promise or
crashes, and otherwise ends as its child does.
"""

import contextlib
import importlib
import logging
import math
import os
import resource
import signal
import sys
import time
from typing import NoReturn

from witan import _native
from witan._descendants import Descendants
from witan._task_keys import keys_of
from witan._worker_board import BEAT_S, Board, Phase

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_PASSED_ON = {*STOP_SIGNALS, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2, signal.SIGABRT}
_AWAITED = {*_PASSED_ON, signal.SIGCHLD}
_SI_KERNEL = 0x80  # the origin of a terminal's signal, which the child has got, too
# A wrapper, such as sudo or timeout, passes on a signal that the worker has also got as a member of the process group.
_ECHO_S = 1
_HANGS_AFTER_S = 5  # as in the library
_HEAD_START_S = 1  # a child that is not blocked ends its functions itself, and says why
_LEAVE_S = 3  # the child waits a second for its stop to reach the cluster, and a second for the end of its sessions
_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 1, 30  # between two children that fail before their first call of a function


class Supervisor:
    def __init__(self, log: logging.Logger, grace_s: float | None) -> None:
        self._log = log
        self._grace_s = math.inf if grace_s is None else grace_s
        self._grace_ends = math.inf
        self._child = 0
        self._board = Board()
        self._first_signal: int | None = None
        self._echo_ends = 0.0
        self._passed_on: set[int] = set()  # the signals for the present child
        self._has_worked = False  # a child has imported the module
        self._pause_s = _FIRST_PAUSE_S
        self._descendants = Descendants()

    def fork(self) -> Board:
        """Returns in each child, and never in the parent. Requires a process without threads and clients."""
        parent = os.getpid()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _AWAITED)
        on_child = signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # an ignored SIGCHLD would drop the exit code
        while (child := os.fork()) != 0:
            self._child, self._passed_on = child, set()
            self._board = self._board_after(self._watch())
        _native.end_with_parent()
        if os.getppid() != parent:
            os._exit(1)
        signal.signal(signal.SIGCHLD, on_child)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        importlib.invalidate_caches()
        return self._board

    def _board_after(self, code: int | None) -> Board:
        """Takes the result of _watch(). Returns when the next child should start, or ends this process."""
        board, crashed_attempt = self._board, ""
        self._has_worked = self._has_worked or board.phase != Phase.IMPORTING
        if code is None:
            self._log.warning("replacing the process, because a function hangs")
            self._pause_s = _FIRST_PAUSE_S
        elif not self._has_worked or self._stops() or board.exits or self._was_sent(-code):
            _end_as(code)
        else:
            self._descendants.kill()
            crashed_attempt = board.last_attempt or board.crashed_attempt
            self._recover_from_crash(code)
        return Board(board.stops_at_hangup, crashed_attempt)

    def _was_sent(self, number: int) -> bool:
        """Whether the command has got the signal. A signal for the whole group may end the child first."""
        return number in self._passed_on or number in signal.sigpending()

    def _recover_from_crash(self, code: int) -> None:
        """A crash after a call needs no pause, because the attempts of the tasks limit such crashes."""
        end = f"the exit code {code}" if code >= 0 else f"the signal {-code} ({signal.strsignal(-code)})"
        if attempt := self._board.last_attempt:
            message = "replacing the process, which has ended with %s; its running attempts fail; its last task was %r"
            self._log.error(message, end, keys_of(attempt).task_id)
            self._pause_s = _FIRST_PAUSE_S
            return
        # The module has worked before, so an outage or a deploy is the likely cause of a failed import.
        failure = "could not import the module" if self._board.phase == Phase.IMPORTING else "has run no task"
        self._log.error("the process %s, and has ended with %s; the next try is in %d s", failure, end, self._pause_s)
        if signal.sigtimedwait(self._stop_signals(), self._pause_s) is not None:
            _end_as(0)
        self._pause_s = min(2 * self._pause_s, _LONGEST_PAUSE_S)

    def _stops(self) -> bool:
        return self._first_signal is not None or bool(self._board.stops)

    def _stop_signals(self) -> tuple[int, ...]:
        return (*STOP_SIGNALS, signal.SIGHUP) if self._board.stops_at_hangup else STOP_SIGNALS

    def _watch(self) -> int | None:
        """Waits for the end of the child. Returns the code for _end_as(), or None if a new child should follow."""
        # Late beats are counted in place of seconds, so that a pause of both processes is not taken for a hang.
        late_beats = 0
        while (code := self._reap()) is None:
            if self._board.phase >= Phase.HANGS or late_beats * BEAT_S >= _HANGS_AFTER_S:
                return self._end_hanging_child()
            arrived = signal.sigtimedwait(_AWAITED, BEAT_S)
            if arrived is None:
                late_beats = late_beats + 1 if time.monotonic() > self._deadline() else 0
            elif arrived.si_signo in _PASSED_ON:
                self._on_signal(arrived)
        return code

    def _deadline(self) -> float:
        """The grace limits only functions. A child without a deadline runs its import or its exit handlers."""
        if self._board.stops and self._grace_ends == math.inf:  # the signal has reached only the child
            self._begin_grace()
        deadline = self._board.deadline
        return deadline if deadline == math.inf else min(deadline, self._grace_ends)

    def _begin_grace(self) -> None:
        self._grace_ends = time.monotonic() + self._grace_s + _HEAD_START_S

    def _reap(self) -> int | None:
        """Returns the child's code if it has ended. Also reaps the orphans that this process has adopted."""
        with contextlib.suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0] != 0:
                if ended[0] == self._child:
                    return os.waitstatus_to_exitcode(ended[1])
        return None

    def _on_signal(self, arrived: signal.struct_siginfo) -> None:
        """The first stop lets the running tasks end. The second one ends the sessions, so that others take over.

        SIGHUP is never the second stop, because a closed terminal and systemd send SIGHUP in addition to other signals.
        """
        number = arrived.si_signo
        if number in STOP_SIGNALS and self._first_signal is not None:
            if number != self._first_signal or time.monotonic() >= self._echo_ends:
                self._kill_child()
                _end_as(-number)
            return
        self._passed_on.add(number)
        is_stop = number in self._stop_signals()
        if is_stop and self._first_signal is None:
            self._first_signal, self._echo_ends = number, time.monotonic() + _ECHO_S
            self._begin_grace()
        # A closed terminal signals only the leader of its session.
        if arrived.si_code != _SI_KERNEL or (is_stop and number == signal.SIGHUP):
            os.kill(self._child, number)

    def _end_hanging_child(self) -> int | None:
        if self._board.phase < Phase.HANGS:
            self._log.warning("the GIL, the event loop or its pool of threads is blocked beyond the end of an attempt")
        has_failed, stops = self._board.phase == Phase.HANGS_AFTER_ERROR, self._stops()
        self._kill_child()
        self._descendants.kill()
        if not has_failed and not stops and signal.sigtimedwait(self._stop_signals(), 0) is None:
            return None
        self._log.warning("the worker has stopped without the functions that hang")
        return 1 if has_failed else 0

    def _kill_child(self) -> None:
        self._board.must_leave = True
        limit = time.monotonic() + _LEAVE_S
        while self._board.phase != Phase.IMPORTING and not self._board.has_left and time.monotonic() < limit:
            if self._reap() is not None:
                return
            time.sleep(0.01)
        os.kill(self._child, signal.SIGKILL)
        # A killed process that waits for a disk may take any time.
        limit = time.monotonic() + _LEAVE_S
        while self._reap() is None and time.monotonic() < limit:
            time.sleep(0.01)


def _end_as(code: int) -> NoReturn:
    """Exits with `code`, or ends by the signal -`code`."""
    sys.stderr.flush()
    if code < 0:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # the core file of the child must stay
        if -code != signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {-code})
        signal.raise_signal(-code)
    os._exit(code if code >= 0 else 128 - code)  # the first process of a container ignores its own signal
