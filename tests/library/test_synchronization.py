"""Shared mutex, semaphore and barriers with real processes that are killed and paused, on Witan and on etcd."""

import contextlib
import signal
import time

import grpc
import pytest

import client
import harness
import library_package
from clusters.hosts import Local

TIMEOUT_S = 30  # for lines that come after the end of a lease


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """The directory of the built programs."""
    directory = tmp_path_factory.mktemp("synchronization")
    library_package.install(directory / "prefix")
    for source in (library_package.PROGRAMS / "synchronizer.cc", harness.REPOSITORY / "examples/barrier.cc"):
        library_package.compile_program(directory / "prefix", source, directory / source.stem)
    return directory


@pytest.fixture
def host(recipe_host):
    return recipe_host


class Program(harness.RunningProcess):
    def answer(self):
        return self.line(TIMEOUT_S)

    def ask(self, command):
        self.send(command + "\n")
        return self.answer()


@pytest.fixture
def start(programs, host, stack):
    return starter(programs, host, stack)


def starter(programs, host, stack):
    """Returns start(name), which runs a synchronizer until the end of the test."""
    return lambda name: stack.enter_context(
        Program([programs / "synchronizer", name, *host.connection], popen=host.popen))


def keys(host, name):
    return host.etcdctl("get", "--prefix", "--keys-only", name + "/").split()


def wait_for_keys(host, name, count):
    limit = time.monotonic() + TIMEOUT_S
    while len(found := keys(host, name)) != count:
        assert time.monotonic() < limit, found


def line_up(start, host, name, *commands):
    """Starts a program for each command, each after the key of the program before exists."""
    lined_up = []
    for command in commands:
        lined_up.append(start(name))
        lined_up[-1].send(command + "\n")
        wait_for_keys(host, name, len(lined_up))
    return lined_up


def kill_and_pause(killed, paused):
    killed.process.kill()
    harness.pause(paused.process)


def check_that_it_lost(paused):
    paused.process.send_signal(signal.SIGCONT)
    assert paused.answer() == "stopped"
    assert paused.ask("write") == "lost"


@harness.on_etcd_in_ci
def test_writer_follows_a_killed_and_a_paused_reader(start, host):
    killed, paused, writer, late = line_up(start, host, "/shop/rw", "share", "share", "lock", "share")
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    kill_and_pause(killed, paused)
    assert writer.answer() == "ok"
    assert len(keys(host, "/shop/rw")) == 2, "the writer did not wait for both readers"
    check_that_it_lost(paused)
    assert writer.ask("write") == "ok"
    assert writer.ask("release") == "ok"
    assert late.answer() == "ok"


def test_permits_of_a_killed_and_a_paused_holder_go_to_the_first_waiters(start, host):
    killed, paused, first, second, third = line_up(start, host, "/shop/permits", *["acquire 2"] * 5)
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    refusal = start("/shop/permits").ask("acquire 3")
    assert refusal.startswith("refused: the key /shop/permits/semaphore.v1.2/"), refusal
    print("the line before:", keys(host, "/shop/permits"))
    kill_and_pause(killed, paused)
    try:
        assert [first.answer(), second.answer()] == ["ok", "ok"]
    finally:  # a new key shows that a waiter has lost its lease, and so its place
        print("the line after:", keys(host, "/shop/permits"))
    assert len(keys(host, "/shop/permits")) == 3
    check_that_it_lost(paused)
    first.process.stdin.close()  # an orderly exit
    assert first.wait() == 0
    assert third.answer() == "ok"


def test_barrier_opens_after_a_killed_and_a_paused_holder(start, host):
    killed, paused = line_up(start, host, "/shop/gate", "close", "close")
    assert [killed.answer(), paused.answer()] == ["ok", "ok"]
    waiter = start("/shop/gate")
    waiter.send("wait\n")
    kill_and_pause(killed, paused)
    assert waiter.answer() == "ok"
    assert keys(host, "/shop/gate") == []
    check_that_it_lost(paused)
    host.etcdctl("put", "/shop/gate/notes", "x")
    for command in ("wait", "close"):
        assert waiter.ask(command).startswith("refused: the key /shop/gate/notes has no lease")


def test_round_reports_a_killed_and_a_paused_participant_and_the_next_round_passes(start, host):
    killed, paused, survivor = line_up(start, host, "/shop/rounds", *["enter 3"] * 3)
    assert [killed.answer(), paused.answer(), survivor.answer()] == ["ok"] * 3
    kill_and_pause(killed, paused)
    assert survivor.ask("leave").startswith("refused: only 1 of 3 participants")
    check_that_it_lost(paused)
    assert paused.ask("leave") == "lost"
    team = [paused, survivor, start("/shop/rounds")]
    for command in ("enter 3", "leave"):
        for each in team:
            each.send(command + "\n")
        assert [each.answer() for each in team] == ["ok"] * 3
    wait_for_keys(host, "/shop/rounds", 0)


def test_exit_ends_waiting_callbacks(start, host):
    assert start("/shop/exit-gate").ask("close") == "ok"
    _, waiter = line_up(start, host, "/shop/exit", "lock", "call-back")
    waiter.process.stdin.close()
    assert waiter.wait() == 0
    assert set(iter(waiter.answer, None)) <= {"unavailable: the session was closed"}
    wait_for_keys(host, "/shop/exit", 1)


@pytest.mark.long
def test_full_quota_refuses_new_attempts_and_serves_the_waiters(programs, make_cluster):
    host = Local(make_cluster(kind="witan", quota_bytes=8 << 20).endpoints)
    with contextlib.ExitStack() as stack:
        start = starter(programs, host, stack)
        holder, first, second = line_up(start, host, "/full", *["acquire 1"] * 3)
        participant = start("/round")
        assert [holder.answer(), participant.ask("enter 1")] == ["ok", "ok"]
        filler = stack.enter_context(client.Client(host.endpoints))
        with pytest.raises(grpc.RpcError):
            for i in range(1000):
                filler.put(b"/filler/%d" % i, bytes(100_000))
        assert start("/shop/gate").ask("wait") == "ok"
        assert participant.ask("enter 1").startswith("exhausted")
        assert participant.ask("leave").startswith("exhausted")
        assert [holder.ask("release"), first.answer(), first.ask("release"), second.answer()] == ["ok"] * 4
        host.etcdctl("del", "--prefix", "/filler/")
        limit = time.monotonic() + TIMEOUT_S
        while (answer := participant.ask("leave")) != "ok":
            assert answer.startswith("exhausted") and time.monotonic() < limit, answer


@pytest.mark.parametrize("server", ["subject", *harness.in_long_run("reference")])
def test_workers_of_the_example_take_the_same_steps(programs, server, request, stack):
    host = Local(request.getfixturevalue(server).endpoints)

    def worker():
        return stack.enter_context(Program([programs / "barrier", host.endpoints, "2"]))

    first, second = worker(), worker()
    lines = first.read(4, TIMEOUT_S)
    assert [line.split()[0] for line in lines] == ["begin", "end"] * 2
    assert second.read(4, TIMEOUT_S) == lines
    assert second.interrupt() == 0
    third = worker()
    while not (line := third.answer()).startswith("end "):
        pass
    while first.answer() != line:
        assert first.process.poll() is None
    assert [first.interrupt(), third.interrupt()] == [0, 0]
    wait_for_keys(host, "/barriers/steps", 0)
