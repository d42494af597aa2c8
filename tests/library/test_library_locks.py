"""Locks of the C++ library, `witan lock`, `etcdctl lock` and Go's package concurrency exclude each other, and a holder
that was paused for too long can change nothing."""

import json
import signal
import time

import pytest

import harness
import library_package


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """program(NAME) builds tests/library/NAME.cc with the installed library."""
    directory = tmp_path_factory.mktemp("locks")
    library_package.install(directory / "prefix")
    built = {}

    def build(name):
        if name not in built:
            built[name] = directory / name
            source = library_package.PROGRAMS / f"{name}.cc"
            library_package.compile_program(directory / "prefix", source, built[name])
        return built[name]

    return build


class Holder(harness.RunningProcess):
    """A process that holds a lock."""

    def __init__(self, program, endpoints, name, ttl_s):
        super().__init__([str(program), endpoints, name, str(ttl_s)])
        said = self.line(60)
        assert said and said.startswith("holds "), said
        self.token = int(said.split()[1])

    def ask(self, question):
        self.send(question + "\n")
        return self.line(30)


def lock_once(endpoints, name, command):
    """Takes the lock with etcdctl, runs `command` in a shell, and returns its output."""
    done = harness.etcdctl(endpoints, "lock", name, "--", "sh", "-c", command, timeout_s=60)
    assert done.code == 0, done
    return done.out


def test_paused_holder_changes_nothing(program, subject):
    holder = Holder(program("holder"), subject.endpoints, "/locks/paused", ttl_s=2)
    try:
        assert holder.ask("put /paused 1") == "done"
        harness.pause(holder.process)
        token = int(lock_once(subject.endpoints, "/locks/paused", "echo $ETCD_LOCK_REV"))
        assert token > holder.token
        assert harness.etcdctl(subject.endpoints, "put", "/paused", "2").code == 0
        holder.process.send_signal(signal.SIGCONT)
        assert holder.ask("put /paused 3").startswith("refused: ")
        assert holder.ask("remaining") == "0"
        assert harness.etcdctl(subject.endpoints, "get", "/paused", "--print-value-only").out == "2\n"
    finally:
        holder.close()


def test_server_refuses_a_former_holder_that_does_not_know_its_loss(program, subject):
    """The lease ends long before the local deadline, so only the condition of the transaction protects the key."""
    holder = Holder(program("holder"), subject.endpoints, "/locks/revoked", ttl_s=60)
    try:
        found = harness.etcdctl(subject.endpoints, "get", "/locks/revoked/", "--prefix", "-w", "json")
        lease = json.loads(found.out)["kvs"][0]["lease"]
        assert harness.etcdctl(subject.endpoints, "lease", "revoke", f"{lease:x}").code == 0
        lock_once(subject.endpoints, "/locks/revoked", "true")
        assert int(holder.ask("remaining")) > 10_000
        assert holder.ask("put /revoked 1").startswith("refused: ")
        assert harness.etcdctl(subject.endpoints, "get", "/revoked").out == ""
    finally:
        holder.close()


def shell_turns(lock_command, record, kind, seconds):
    """A shell that takes a lock again and again, as scripts do."""
    turn = f"echo begin $ETCD_LOCK_REV {kind} >> {record}; sleep 0.002; echo end $ETCD_LOCK_REV {kind} >> {record}"
    script = f"end=$(($(date +%s) + {seconds})); while [ $(date +%s) -lt $end ]; do {lock_command} sh -c '{turn}'; done"
    return ["sh", "-c", script]


def check_turns(lines):
    """No turn begins before the previous one has ended, and tokens rise. Returns the number of turns of each kind."""
    turns = {}
    last = 0
    for begin, end in zip(lines[::2], lines[1::2], strict=True):
        what, token, kind = begin.split()
        assert (what, end) == ("begin", f"end {token} {kind}"), f"{begin} was followed by {end}"
        assert int(token) > last, f"{begin} came after the token {last}"
        last = int(token)
        turns[kind] = turns.get(kind, 0) + 1
    return turns


@pytest.mark.long
def test_all_kinds_of_clients_share_a_lock(program, make_cluster, tmp_path):
    """Three clients of each kind for 30 s. Run it with WITAN_TEST_SUBJECT=etcd to see the same with etcd."""
    seconds = 30
    cluster = make_cluster()
    record = tmp_path / "turns"
    record.touch()
    words = [cluster.endpoints, "/locks/shared", str(record), str(seconds)]
    etcdctl = f"/usr/bin/etcdctl --endpoints={cluster.endpoints} lock /locks/shared --"
    witan = f"{harness.require_witan()} lock --endpoints {cluster.endpoints} /locks/shared --"
    commands = {
        "c++": [str(program("locker")), *words],
        "go": [str(library_package.build_go("locker", tmp_path)), *words],
        "etcdctl": shell_turns(etcdctl, record, "etcdctl", seconds),
        "witan": shell_turns(witan, record, "witan", seconds),
    }
    running = [harness.RunningProcess(command, interactive=False, env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"})
               for command in commands.values() for _ in range(3)]
    try:
        deadline = time.monotonic() + seconds + 60
        for process in running:
            assert process.wait(deadline - time.monotonic()) == 0, process.lines
    finally:
        for process in running:
            process.close()
    turns = check_turns(record.read_text().splitlines())
    assert set(turns) == set(commands), turns
    assert min(turns.values()) > 10, turns
