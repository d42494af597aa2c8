"""Placement with real processes: a primary that was paused."""

import signal

import pytest

import harness
import library_package
from clients.commands import witan

LIMIT_S = 60


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    directory = tmp_path_factory.mktemp("placement")
    library_package.install(directory / "prefix")
    source = harness.REPOSITORY / "tests/library/programs/paused_primary.cc"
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


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_primary_that_was_paused_past_its_ttl_commits_nothing(kind, programs, make_cluster, start):
    cluster = make_cluster(1, kind=kind)
    witan("placement", "create", "/p", "--partitions", "1", "--replicas", "2", endpoints=cluster.endpoints)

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
    assert witan("get", "/p.data", endpoints=cluster.endpoints).strip() == "second"
