"""Python and C++ programs share a lock, a group, a queue and a placement, while they and the leader fail."""

import contextlib
import itertools
import pathlib
import random
import signal
import subprocess
import sys
import time

import pytest

import consul_server
import library_package
import witan
from waiting import eventually

PROGRAMS = pathlib.Path(__file__).parent / "programs"
NAMES = ["cc1", "cc2", "py1", "py2"]
TASKS = 10_000
FAULT_S = 5  # longer than the TTL of the programs


class Program:
    def __init__(self, stack, *words):
        self.words = words
        self.start()
        stack.callback(self.kill)

    def start(self):
        self.process = subprocess.Popen(self.words)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)


def call_partitions(router, node, seconds):
    deadline = time.monotonic() + seconds
    for key in itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count()):
        with contextlib.suppress(witan.Error):
            router.call(node, str(key), "count", timeout=0.3)


@pytest.mark.parametrize("is_fresh", [False, pytest.param(True, marks=pytest.mark.accept)])
def test_ten_thousand_tasks_end_once_and_nothing_has_two_holders(tmp_path, is_fresh):
    faults = list(itertools.product(("leader", "cc1", "py1"), (("kill", "start"), ("pause", "resume"))))
    random.Random(None if is_fresh else 1).shuffle(faults)
    print(faults)
    library_package.install(tmp_path / "prefix")
    library_package.compile_program(tmp_path / "prefix", PROGRAMS / "mixed.cc", tmp_path / "mixed")
    commands = {"cc": [tmp_path / "mixed"], "py": [sys.executable, PROGRAMS / "mixed.py"]}
    with consul_server.cluster(3, tmp_path) as cluster, contextlib.ExitStack() as stack:
        client = stack.enter_context(witan.Client(cluster.endpoints, timeout=30))
        client.placement("/placement").ensure(witan.PlacementSpec(8, replicas=2, max_absent_percent=100))
        programs = {name: Program(stack, *commands[name[:2]], cluster.endpoints, name) for name in NAMES}
        queue, router, node = client.queue("/queue"), client.router("/placement"), client.session().messenger("/group")
        for number, (name, (fault, cure)) in enumerate(faults):
            node.members(len(NAMES), 60)
            victim = programs.get(name) or eventually(lambda: consul_server.leader_of(cluster), ignoring=OSError)
            tasks = [witan.TaskSpec(id=str(i), max_attempts=100) for i in range(number, TASKS, len(faults))]
            eventually(lambda tasks=tasks: queue.submit_all(tasks), 120, ignoring=witan.Error)
            getattr(victim, fault)()
            call_partitions(router, node, FAULT_S)
            getattr(victim, cure)()

        assert queue.wait_all(300).done == TASKS
        receipts = client.list("/receipts/")
        assert [entry.version for entry in receipts] == [1] * TASKS
        assert {entry.value[:2] for entry in receipts} == {b"cc", b"py"}
        assert all(int(entry.value) == entry.version for entry in client.list("/counts/"))
        holders = {("lock" in entry.key, entry.key[-3:-1]) for entry in client.list("/seen/")}
        assert holders == set(itertools.product((False, True), ("cc", "py")))
        eventually(lambda: sorted(one.body.decode() for one in node.gather("name").replies) == NAMES, 60,
                   ignoring=witan.Error)
