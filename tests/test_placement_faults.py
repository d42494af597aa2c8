"""Placement with real processes: a rolling restart under load, and a primary that was paused."""

import collections
import itertools
import json
import signal
import subprocess
import threading

import pytest

import harness
import library_package
from test_cluster import eventually

LIMIT_S = 60
COUNTERS = "/placement/counters"


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    directory = tmp_path_factory.mktemp("placement")
    library_package.install(directory / "prefix")
    for source in (harness.REPOSITORY / name for name in ("examples/shards.cc", "tests/library/paused_primary.cc")):
        library_package.compile_program(directory / "prefix", source, directory / source.stem)
    return directory


@pytest.fixture
def start():
    """start(*argv) runs a process until the end of the test."""
    processes = []

    def run(*argv):
        processes.append(harness.RunningProcess([str(word) for word in argv]))
        return processes[-1]

    yield run
    for process in processes:
        process.close()


def witan(cluster, *words):
    return library_package.run(harness.require_witan(), *words, "--endpoints", cluster.endpoints)


def primaries(cluster, name):
    """The number of primaries of each live participant, once the placement is settled."""
    done = subprocess.run([harness.require_witan(), "placement", "show", name, "--json",
                           "--endpoints", cluster.endpoints], capture_output=True, timeout=LIMIT_S)
    status = json.loads(done.stdout) if done.returncode == 0 else {"settled": False}
    return status["settled"] and {each["id"]: each["primaries"] for each in status["participants"] if each["live"]}


class Load(threading.Thread):
    """Sends requests through the example's router, one after the other, and keeps the answers."""

    def __init__(self, client, keys):
        super().__init__(daemon=True)
        self.client = client
        self.keys = keys
        self.answers = []
        self.ending = threading.Event()
        self.start()

    def run(self):
        for key in itertools.takewhile(lambda _: not self.ending.is_set(), itertools.cycle(self.keys)):
            self.client.send(key + "\n")
            self.answers.append(self.client.line(LIMIT_S))


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_rolling_restart_of_six_participants_fails_no_request(kind, programs, make_cluster, start):
    cluster = make_cluster(3, kind=kind)
    ids = [f"s{number}" for number in range(6)]
    even = dict.fromkeys(ids, 4)
    shards = {name: start(programs / "shards", cluster.endpoints, "--id", name) for name in ids}
    eventually(lambda: primaries(cluster, COUNTERS) == even, LIMIT_S, "an even placement")
    loads = [Load(start(programs / "shards", cluster.endpoints), [f"k{i}-{k}" for k in range(40)]) for i in range(4)]

    def served():
        before = [len(load.answers) for load in loads]
        eventually(lambda: all(len(load.answers) > old + 40 for load, old in zip(loads, before, strict=True)),
                   LIMIT_S, "answers for all keys")

    # First by signals alone, then with each kind of drain.
    for name, drain in [*((name, None) for name in ids), *zip(ids, itertools.cycle([[], ["--restart"]]))]:
        if drain is not None:
            witan(cluster, "placement", "drain", COUNTERS, name, *drain)
        shards[name].process.send_signal(signal.SIGTERM)
        assert shards[name].wait(LIMIT_S) == 0
        served()
        shards[name] = start(programs / "shards", cluster.endpoints, "--id", name)
        if drain is not None:
            witan(cluster, "placement", "enable", COUNTERS, name)
        eventually(lambda: primaries(cluster, COUNTERS) == even, LIMIT_S, f"the return of {name}")

    counts = collections.Counter()
    for load in loads:
        load.ending.set()
        load.join(LIMIT_S)
        for answer in load.answers:
            key = answer.split(":")[0]
            counts[key] += 1
            assert answer.startswith(f"{key}: {counts[key]} at s")
    assert len(counts) == 160
    assert {answer.split()[-1] for load in loads for answer in load.answers} == set(ids)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_primary_that_was_paused_past_its_ttl_commits_nothing(kind, programs, make_cluster, start):
    cluster = make_cluster(1, kind=kind)
    witan(cluster, "placement", "create", "/p", "--partitions", "1", "--replicas", "2")

    def until(process, beginning):
        while not (line := process.line(LIMIT_S)).startswith(beginning):
            pass
        return line.split()

    old = start(programs / "paused_primary", cluster.endpoints, "/p", "old")
    old_token = int(until(old, "primary assigned")[2])
    new = start(programs / "paused_primary", cluster.endpoints, "/p", "new")
    until(new, "replica assigned")
    old.send("first\n")
    assert old.line(LIMIT_S) == "committed while held"

    harness.pause(old.process)
    assert int(until(new, "primary assigned")[2]) > old_token
    new.send("second\n")
    assert new.line(LIMIT_S) == "committed while held"
    old.send("stale\n")  # waits in the pipe, so that the write races with the library's threads
    old.process.send_signal(signal.SIGCONT)
    lines = old.read(4, LIMIT_S)
    assert "lost" in lines
    assert [line.rsplit(" ", 1)[0] for line in lines if line != "lost"] == [
        "replica lost", "offline lost", "replica assigned"]
    assert witan(cluster, "get", "/p.data").strip() == "second"
