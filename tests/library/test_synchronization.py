"""Shared mutex, semaphore and barriers with real processes that are killed and paused, on Witan and on etcd."""

import contextlib
import signal
import time

import grpc
import pytest

import client
import harness
import library_package

TIMEOUT_S = 30  # for lines that come after the end of a lease


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """The directory of the built programs."""
    directory = tmp_path_factory.mktemp("synchronization")
    library_package.install(directory / "prefix")
    for source in (library_package.PROGRAMS / "synchronizer.cc", harness.REPOSITORY / "examples/barrier.cc"):
        library_package.compile_program(directory / "prefix", source, directory / source.stem)
    return directory


@pytest.fixture(params=["subject", pytest.param("reference", marks=pytest.mark.long)])
def endpoints(request):
    return request.getfixturevalue(request.param).endpoints


class Program(harness.RunningProcess):
    def answer(self):
        return self.line(TIMEOUT_S)

    def ask(self, command):
        self.send(command + "\n")
        return self.answer()


@pytest.fixture
def start(programs, endpoints):
    """start(program, argument) runs a program until the end of the test."""
    running = []

    def start_program(name, argument):
        running.append(Program([programs / name, endpoints, argument]))
        return running[-1]

    yield start_program
    for each in running:
        each.close()


def keys(endpoints, name):
    return harness.etcdctl(endpoints, "get", "--prefix", "--keys-only", name + "/").out.split()


def wait_for_keys(endpoints, name, count):
    limit = time.monotonic() + TIMEOUT_S
    while len(found := keys(endpoints, name)) != count:
        assert time.monotonic() < limit, found


def line_up(start, endpoints, name, *commands):
    """Starts a program for each command, each after the key of the program before exists."""
    lined_up = []
    for command in commands:
        lined_up.append(start("synchronizer", name))
        lined_up[-1].send(command + "\n")
        wait_for_keys(endpoints, name, len(lined_up))
    return lined_up


def kill_and_pause(killed, paused):
    killed.process.kill()
    harness.pause(paused.process)


def check_that_it_lost(paused):
    paused.process.send_signal(signal.SIGCONT)
    assert paused.answer() == "stopped"
    assert paused.ask("write") == "lost"


def test_writer_follows_a_killed_and_a_paused_reader(start, endpoints):
    killed, paused, writer, late = line_up(start, endpoints, "/rw", "share", "share", "lock", "share")
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    kill_and_pause(killed, paused)
    assert writer.answer() == "ok"
    assert len(keys(endpoints, "/rw")) == 2, "the writer did not wait for both readers"
    check_that_it_lost(paused)
    assert writer.ask("write") == "ok"
    assert writer.ask("release") == "ok"
    assert late.answer() == "ok"


def test_permits_of_a_killed_and_a_paused_holder_go_to_the_first_waiters(start, endpoints):
    killed, paused, first, second, third = line_up(start, endpoints, "/permits", *["acquire 2"] * 5)
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    refusal = start("synchronizer", "/permits").ask("acquire 3")
    assert refusal.startswith("refused: the key /permits/semaphore.v1.2/"), refusal
    print("the line before:", keys(endpoints, "/permits"))
    kill_and_pause(killed, paused)
    try:
        assert [first.answer(), second.answer()] == ["ok", "ok"]
    finally:  # a new key shows that a waiter has lost its lease, and so its place
        print("the line after:", keys(endpoints, "/permits"))
    assert len(keys(endpoints, "/permits")) == 3
    check_that_it_lost(paused)
    first.process.stdin.close()  # an orderly exit
    assert first.wait() == 0
    assert third.answer() == "ok"


def test_barrier_opens_after_a_killed_and_a_paused_holder(start, endpoints):
    killed, paused = line_up(start, endpoints, "/gate", "close", "close")
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    waiter = start("synchronizer", "/gate")
    waiter.send("wait\n")
    kill_and_pause(killed, paused)
    assert waiter.answer() == "ok"
    assert keys(endpoints, "/gate") == []
    check_that_it_lost(paused)
    harness.etcdctl(endpoints, "put", "/gate/notes", "x")
    for command in ("wait", "close"):
        assert waiter.ask(command).startswith("refused: the key /gate/notes has no lease")


def test_round_reports_a_killed_and_a_paused_participant_and_the_next_round_passes(start, endpoints):
    killed, paused, survivor = line_up(start, endpoints, "/rounds", *["enter 3"] * 3)
    assert [killed.answer(), paused.answer(), survivor.answer()] == ["ok"] * 3
    kill_and_pause(killed, paused)
    assert survivor.ask("leave").startswith("refused: only 1 of 3 participants")
    check_that_it_lost(paused)
    assert paused.ask("leave") == "lost"
    team = [paused, survivor, start("synchronizer", "/rounds")]
    for command in ("enter 3", "leave"):
        for each in team:
            each.send(command + "\n")
        assert [each.answer() for each in team] == ["ok"] * 3
    wait_for_keys(endpoints, "/rounds", 0)


def test_exit_ends_waiting_callbacks(start, endpoints):
    assert start("synchronizer", "/exit-gate").ask("close") == "ok"
    _, waiter = line_up(start, endpoints, "/exit", "lock", "call-back")
    waiter.process.stdin.close()
    assert waiter.wait() == 0
    assert set(iter(waiter.answer, None)) <= {"unavailable: the session was closed"}
    wait_for_keys(endpoints, "/exit", 1)


@pytest.mark.long
def test_full_quota_refuses_new_attempts_and_serves_the_waiters(programs, make_cluster):
    endpoints = make_cluster(kind="witan", quota_bytes=8 << 20).endpoints
    with contextlib.ExitStack() as stack:

        def start(program, name):
            return stack.enter_context(Program([programs / program, endpoints, name]))

        holder, first, second = line_up(start, endpoints, "/full", *["acquire 1"] * 3)
        participant = start("synchronizer", "/round")
        assert [holder.answer(), participant.ask("enter 1")] == ["ok", "ok"]
        filler = stack.enter_context(client.Client(endpoints))
        with pytest.raises(grpc.RpcError):
            for i in range(1000):
                filler.put(b"/filler/%d" % i, bytes(100_000))
        assert start("synchronizer", "/gate").ask("wait") == "ok"
        assert participant.ask("enter 1").startswith("exhausted")
        assert participant.ask("leave").startswith("exhausted")
        assert [holder.ask("release"), first.answer(), first.ask("release"), second.answer()] == ["ok"] * 4
        harness.etcdctl(endpoints, "del", "--prefix", "/filler/")
        limit = time.monotonic() + TIMEOUT_S
        while (answer := participant.ask("leave")) != "ok":
            assert answer.startswith("exhausted") and time.monotonic() < limit, answer


def test_workers_of_the_example_take_the_same_steps(start, endpoints):
    first, second = start("barrier", "2"), start("barrier", "2")
    lines = first.read(4, TIMEOUT_S)
    assert [line.split()[0] for line in lines] == ["begin", "end"] * 2
    assert second.read(4, TIMEOUT_S) == lines
    assert second.interrupt() == 0
    third = start("barrier", "2")
    while not (line := third.answer()).startswith("end "):
        pass
    while first.answer() != line:
        assert first.process.poll() is None
    assert [first.interrupt(), third.interrupt()] == [0, 0]
    wait_for_keys(endpoints, "/barriers/steps", 0)
