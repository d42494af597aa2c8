"""Runs the client programs of `failover.py --lasting`, and places some clients of each kind at the victim.

A program starts a client for each line of its input, which is the client's name. The client holds a session, writes
2 KiB to its own key again and again, and watches that key. It prints lines of the form TIME NAME WORD [DETAIL]:

    held            the client has a new session
    lost            the client has learnt that its session has ended
    wrote           a write was acknowledged
    saw             the watch delivered a change
    Watch, LeaseKeepAlive
                    etcd's Go client has opened this stream at the member whose address is DETAIL
"""

import dataclasses
import re
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any

from _lasting_goals import Line

from waiting import eventually

VALUE_BYTES = 2048
FIRST_CLIENTS = 3
MOST_CLIENTS = 30
SAMPLE_S = 1.5  # longer than the interval of each kind's writes
STREAMS = ("Watch", "LeaseKeepAlive")


@dataclasses.dataclass
class Program:
    machine: Any
    words: Sequence[object]


class Group:
    """The clients of one kind. `new_program` prepares a machine, which no other group uses."""

    wanted_at_victim = 2

    def __init__(self, kind: str, new_program: Callable[[], Program]) -> None:
        self.kind, self.new_program = kind, new_program
        self.names: list[str] = []
        self.processes: dict[Any, Any] = {}  # by machine

    def _start_program(self) -> None:
        program = self.new_program()
        folder = program.machine.folder
        with (folder / "lines").open("w") as lines, (folder / "errors.log").open("w") as errors:
            self.processes[program.machine] = program.machine.popen(program.words, stdin=subprocess.PIPE,
                                                                    stdout=lines, stderr=errors)

    def _needs_program(self) -> bool:
        return not self.processes

    def add(self, count: int) -> None:
        for _ in range(count):
            if self._needs_program():
                self._start_program()
            self.names.append(f"{self.kind}{len(self.names)}")
            print(self.names[-1], file=list(self.processes.values())[-1].stdin, flush=True)

    def lines(self) -> list[Line]:
        for machine, process in self.processes.items():
            if process.poll() is not None:
                raise RuntimeError(f"{self.kind} has ended: {(machine.folder / 'errors.log').read_text()[-2000:]}")
        text = "".join((machine.folder / "lines").read_text() for machine in self.processes)
        return [Line(float(moment), *fields) for moment, *fields in re.findall(r"(\d+\.\d+) (\S+) (\w+) ?(.*)\n", text)]

    def is_served(self, since: float) -> bool:
        """Whether each client has had a session, and has written and seen a change after the time `since`."""
        said = {(line.client, line.word) for line in self.lines() if line.time > since or line.word == "held"}
        return all((name, word) in said for name in self.names for word in ("held", "wrote", "saw"))

    def at_victim(self, victim: Any, writers: Sequence[str]) -> int:
        """`writers` has an address for each connection on which the victim receives writes."""
        return sum(writers.count(machine.address) for machine in self.processes)


class EtcdGroup(Group):
    """etcd's Go client sends writes to all members in turn, but each of its streams stays at one member."""

    def at_victim(self, victim: Any, writers: Sequence[str]) -> int:
        members = {(line.client, line.word): line.detail for line in self.lines()}
        return min([members.get((name, stream)) for name in self.names].count(victim.address) for stream in STREAMS)


class AgentGroup(Group):
    """Each client has a machine and an agent of its own."""

    wanted_at_victim = 1

    def _needs_program(self) -> bool:
        return True

    def at_victim(self, victim: Any, writers: Sequence[str]) -> int:
        return sum(machine.address in writers for machine in self.processes)  # an agent can have several connections


def _received_bytes(machine: Any) -> dict[str, int]:
    """By the address and port of the connection's other end."""
    text = machine.run("ss --no-header --oneline --numeric --tcp --info state established")
    return {peer: int(count) for peer, count in re.findall(r"(?m)^\d+ +\d+ +\S+ +(\S+) .*bytes_received:(\d+)", text)}


def count_at_victim(groups: Sequence[Group], victim: Any) -> dict[str, int]:
    """Waits until all clients are served. An idle connection does not count."""
    began = time.time()
    for group in groups:
        eventually(lambda group=group: group.is_served(began), 90, f"a client of {group.kind} is not served",
                   pause_s=0.3)
    before = _received_bytes(victim)
    time.sleep(SAMPLE_S)
    writers = [peer.rpartition(":")[0].strip("[]").removeprefix("::ffff:")
               for peer, count in _received_bytes(victim).items() if count - before.get(peer, count) >= VALUE_BYTES]
    return {group.kind: group.at_victim(victim, writers) for group in groups}


def place(groups: Sequence[Group], victim: Any) -> dict[str, int]:
    """The clients choose their members, so each group grows until enough of its clients use the victim.

    Returns their number for each kind.
    """
    for group in groups:
        group.add(FIRST_CLIENTS)
    while True:
        counts = count_at_victim(groups, victim)
        short = [group for group in groups if counts[group.kind] < group.wanted_at_victim]
        if not short:
            return counts
        for group in short:
            if len(group.names) >= MOST_CLIENTS:
                raise RuntimeError(f"only {counts[group.kind]} of {len(group.names)} {group.kind} use the victim")
            group.add(FIRST_CLIENTS)
