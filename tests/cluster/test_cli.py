"""Runs the commands that use a cluster: `witan get`, `put`, `delete`, `watch`, `lock`, `elect` and `completion`."""

import base64
import fcntl
import json
import os
import pty
import re
import shutil
import signal
import subprocess
import termios
import time

import pytest

import harness
import secure_etcd
from commands import run_witan

ALL_BYTES = bytes(range(256))
MISSING, NOT_OBTAINED, LOST = 4, 124, 125


def argv(cluster, command, *args):
    return [harness.require_witan(), command, "--endpoints", cluster.endpoints, *args]


def run(cluster, command, *args, stdin=b"", code=0):
    """Returns the standard output of a command as bytes."""
    done = subprocess.run(argv(cluster, command, *args), input=stdin, capture_output=True, timeout=30)
    assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
    return done.stdout


def start(cluster, command, *args):
    return harness.RunningProcess(argv(cluster, command, *args), interactive=False)


def wait_for_keys(cluster, prefix, count):
    """Waits until `count` keys start with `prefix`, and returns the keys."""
    deadline = time.monotonic() + 10
    while True:
        keys = run(cluster, "get", "--prefix", prefix, "--keys").decode().split()
        if len(keys) == count or time.monotonic() > deadline:
            assert len(keys) == count, keys
            return keys


# ---------------------------------------------------------------- keys


def test_values_keep_all_bytes(subject):
    run(subject, "put", "/bytes/all", stdin=ALL_BYTES)
    assert run(subject, "get", "/bytes/all") == ALL_BYTES
    entry = json.loads(run(subject, "get", "/bytes/all", "--json"))
    assert entry["key"] == "/bytes/all" and base64.b64decode(entry["value_base64"]) == ALL_BYTES
    assert "value" not in entry
    run(subject, "put", "/bytes/text", "grün\n")
    first, second = map(json.loads, run(subject, "get", "--prefix", "/bytes/", "--json").splitlines())
    assert (first, second["value"]) == (entry, "grün\n")


def test_keys_are_those_of_etcdctl(subject):
    harness.etcdctl(subject.endpoints, "put", "/k/a", "1")
    revision = int(run(subject, "put", "/k/b", "2 3").removeprefix(b"revision "))
    assert run(subject, "get", "/k/a") == b"1"
    assert run(subject, "get", "--prefix", "/k/") == b"/k/a\t1\n/k/b\t2 3\n"
    assert run(subject, "get", "--prefix", "/k/", "--keys") == b"/k/a\n/k/b\n"
    assert json.loads(run(subject, "get", "/k/b", "--json"))["mod_revision"] == revision
    run(subject, "delete", "/k/a")
    run(subject, "delete", "/k/a", code=MISSING)
    assert harness.etcdctl(subject.endpoints, "get", "--prefix", "/k/").out == "/k/b\n2 3\n"
    run(subject, "delete", "--prefix", "/k/")
    run(subject, "get", "/k/b", code=MISSING)
    assert run(subject, "get", "--prefix", "/k/") == b""


def test_watch_prints_all_changes_from_a_revision_on(subject):
    revision = run(subject, "put", "/w", "1").decode().split()[1]
    with start(subject, "watch", "/w", "--from", revision) as text, \
            start(subject, "watch", "--prefix", "/w", "--from", revision, "--json") as as_json:
        assert text.line() == "put\t/w\t1"
        run(subject, "put", "/w-other", "x")
        run(subject, "delete", "/w")
        assert text.line() == "delete\t/w"
        changes = [json.loads(line) for line in as_json.read(3)]
        assert [(c["type"], c["key"], c.get("value")) for c in changes] == [
            ("put", "/w", "1"), ("put", "/w-other", "x"), ("delete", "/w", None)]


def test_watch_ends_when_its_reader_has_gone(subject):
    revision = run(subject, "put", "/head", "1").decode().split()[1]
    words = argv(subject, "watch", "/head", "--from", revision)
    done = subprocess.run(["bash", "-c", '"$@" | head -1', "-", *words], capture_output=True, text=True, timeout=10)
    assert (done.stdout, done.stderr) == ("put\t/head\t1\n", "")


def test_errors_name_the_address_and_the_next_step():
    port = harness.Port()
    for words in (["get", "/a"], ["put", "/a", "1"], ["lock", "/l", "--", "true"], ["watch", "/a"],
                  ["elect", "/e", "--observe"]):
        done = subprocess.run([harness.require_witan(), words[0], "--endpoints", port.address, "--timeout", "300ms",
                               *words[1:]], capture_output=True, text=True, timeout=20)
        assert done.returncode == 1 and done.stdout == ""
        assert done.stderr.startswith("witan: cannot ") and port.address in done.stderr, done.stderr
        assert "--endpoints" in done.stderr and "witan status" in done.stderr


def test_certificates_and_passwords_are_those_of_etcdctl(tmp_path):
    with secure_etcd.running(tmp_path) as server:
        def witan(command, *args):
            return run_witan(command, *args, endpoints=server.address)

        secrets = [*server.flags, "--user", server.user]
        assert witan("put", "/a", "1", *secrets).returncode == 0
        assert witan("lock", "/l", *secrets, "--", "echo", "locked").stdout == "locked\n"
        assert harness.etcdctl(server.address, *server.flags, "--user", server.user, "get", "/a").out == "/a\n1\n"
        for incomplete, advice in (([], "--cacert"), (server.flags, "--user"),
                                   ([*server.flags, "--user", "root:wrong"], "authentication failed")):
            refused = witan("get", "/a", *incomplete)
            assert refused.returncode == 1 and refused.stderr.startswith("witan: cannot read /a: "), refused.stderr
            assert advice in refused.stderr


# ---------------------------------------------------------------- lock and elect


def test_lock_and_etcdctl_exclude_each_other(subject):
    with harness.RunningCtl(subject.endpoints, "lock", "both") as other:
        assert other.line().startswith("both/")
        run(subject, "lock", "both", "--wait", "0", "--", "true", code=NOT_OBTAINED)
        run(subject, "lock", "both", "--wait", "300ms", "--", "true", code=NOT_OBTAINED)
        with start(subject, "lock", "both") as waiter:
            wait_for_keys(subject, "both/", 2)
            with pytest.raises(harness.queue.Empty):
                waiter.line(0.2)
            other.interrupt()
            key = waiter.line()
            assert key.startswith("both/")
            with harness.RunningCtl(subject.endpoints, "lock", "both") as third:
                assert harness.etcdctl(subject.endpoints, "get", key).out == f"{key}\n\n"
                assert waiter.interrupt() == 0
                assert third.line().startswith("both/")


def test_program_gets_the_key_and_the_fencing_token(subject):
    script = 'echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV"'
    tokens = []
    for command in ("lock", "lock", "elect"):
        key, token = run(subject, command, "variables", "--", "sh", "-c", script).decode().split()
        assert re.fullmatch(r"variables/[0-9a-f]+", key)
        tokens.append(int(token))
    assert tokens == sorted(set(tokens))
    wait_for_keys(subject, "variables", 0)


def test_lock_returns_the_exit_code_of_the_program(subject, tmp_path):
    text = tmp_path / "text"
    text.write_text("not a program")
    run(subject, "lock", "codes", "--", "sh", "-c", "exit 7", code=7)
    run(subject, "lock", "codes", "--", "sh", "-c", "kill -KILL $$", code=128 + signal.SIGKILL)
    run(subject, "lock", "codes", "--", "/nowhere/program", code=127)
    run(subject, "lock", "codes", "--", str(text), code=126)


def test_lock_passes_signals_to_the_program(subject):
    # The signal also ends `sleep`, which the shell reports on standard error.
    script = "exec 2>/dev/null; trap 'echo bye; exit 9' TERM; echo ready; while :; do sleep 0.05; done"
    with start(subject, "lock", "signals", "--", "sh", "-c", script) as holder:
        assert holder.line() == "ready"
        holder.process.terminate()
        assert holder.line() == "bye"
        assert holder.wait() == 9


def test_a_signal_ends_the_wait_and_removes_its_key(subject):
    with start(subject, "lock", "queue") as holder:
        own = holder.line()
        with start(subject, "lock", "queue", "--", "true") as waiter:
            wait_for_keys(subject, "queue/", 2)
            assert waiter.interrupt() == 128 + signal.SIGINT
        assert wait_for_keys(subject, "queue/", 1) == [own]


def _last_beat(process):
    """Reads lines with times until the output ends or pauses for two seconds. Returns the last time."""
    last = None
    while True:
        try:
            line = process.line(2)
        except harness.queue.Empty:
            return last
        if line is None:
            return last
        if line.startswith("beat "):
            last = float(line.split()[1])


TTL_S = 5
BEATS = "while :; do date '+beat %s.%N'; sleep 0.05; done"


@pytest.mark.parametrize("reaction", ["trap 'echo stopped; exit 0' TERM;", "trap '' TERM;"])
def test_program_ends_before_the_lease_when_the_server_is_silent(make_cluster, reaction):
    cluster = make_cluster(1)
    with start(cluster, "lock", "l", "--ttl", f"{TTL_S}s", "--", "bash", "-c", reaction + BEATS) as holder:
        assert holder.line().startswith("beat ")
        paused = time.time()
        cluster[0].pause()
        assert _last_beat(holder) < paused + TTL_S
        assert ("stopped" in holder.lines) == ("stopped" in reaction)
        assert holder.wait() == LOST
        cluster[0].resume()


def test_program_ends_before_the_lease_when_witan_is_stopped(subject):
    with start(subject, "lock", "stopped", "--ttl", f"{TTL_S}s", "--", "bash", "-c", BEATS) as holder:
        assert holder.line().startswith("beat ")
        stopped = time.time()
        harness.pause(holder.process)
        assert _last_beat(holder) < stopped + TTL_S
        holder.process.send_signal(signal.SIGCONT)
        assert holder.wait() == LOST


def test_nothing_of_the_program_survives_witan(subject):
    with start(subject, "lock", "killed", "--", "sh", "-c", "sleep 1000 & sleep 1000 & echo ready; wait") as holder:
        assert holder.line() == "ready"
        holder.process.kill()
        assert holder.line() is None  # No process has the output open any more.


def test_elections_are_shared_with_etcdctl(subject):
    with start(subject, "elect", "e", "--value", "first") as leader:
        assert leader.line().startswith("e/")
        with start(subject, "elect", "e", "--observe", "--json") as observer:
            assert json.loads(observer.line())["value"] == "first"
            with harness.RunningCtl(subject.endpoints, "elect", "e", "second") as candidate:
                wait_for_keys(subject, "e/", 2)
                assert leader.interrupt() == 0
                assert candidate.line().startswith("e/")
                leaders = iter(lambda: json.loads(observer.line())["value"], "second")
                assert set(leaders) <= {None}


# ---------------------------------------------------------------- terminals and shells


class Screen:
    """A shell with job control on a terminal of its own."""

    prompt = "prompt> "

    def __init__(self):
        self.master, slave = pty.openpty()

        def take_terminal():
            os.setsid()
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)

        self.shell = subprocess.Popen(["bash", "--norc", "--noprofile", "-i"], stdin=slave, stdout=slave, stderr=slave,
                                      preexec_fn=take_terminal, env=os.environ | {"PS1": self.prompt, "TERM": "dumb"})
        os.close(slave)
        self.seen = b""

    def type(self, text):
        os.write(self.master, text.encode())

    def expect(self, text, timeout_s=15):
        """Reads until `text` appears, and forgets everything up to there."""
        os.set_blocking(self.master, False)
        deadline = time.monotonic() + timeout_s
        while text.encode() not in self.seen:
            assert time.monotonic() < deadline, (text, self.seen)
            try:
                self.seen += os.read(self.master, 4096)
            except BlockingIOError:
                time.sleep(0.02)
        self.seen = self.seen.partition(text.encode())[2]

    def close(self):
        self.shell.kill()
        self.shell.wait()
        os.close(self.master)


@pytest.fixture
def screen():
    screen = Screen()
    yield screen
    screen.close()


def test_program_has_the_terminal(subject, screen):
    command = " ".join(argv(subject, "lock", "tty", "--ttl", "60s", "--"))
    screen.type(f"{command} sh -c 'echo re\"\"ady; exec sed -u s/^/got:/'\n")
    screen.expect("ready")
    screen.type("one\n")
    screen.expect("got:one")
    screen.type("\x1a")  # Ctrl-Z
    screen.expect("Stopped")
    screen.expect(screen.prompt)
    screen.type("echo the shell \"\"answers\n")
    screen.expect("the shell answers")
    screen.type("fg\n")
    screen.type("two\n")
    screen.expect("got:two")
    screen.type("\x03")  # Ctrl-C
    screen.expect(screen.prompt)  # The terminal discards what is typed earlier.
    screen.type("echo code=$?\n")
    screen.expect(f"code={128 + signal.SIGINT}")


def test_program_in_a_pipeline_gets_the_terminal_on_demand(subject, screen):
    command = " ".join(argv(subject, "lock", "pipeline", "--"))
    screen.type(f"{command} sh -c 'echo re\"\"ady; read line; echo got:$line' | cat\n")
    screen.expect("ready")
    screen.type("one\n")
    screen.expect("got:one")
    screen.type("echo code=$?\n")
    screen.expect("code=0")


def completion(shell):
    return subprocess.run([harness.require_witan(), "completion", shell], capture_output=True, text=True,
                          check=True).stdout


@pytest.mark.parametrize("line,expected", [
    ("witan imp", ["import"]),
    ("witan import ", ["zookeeper"]),
    ("witan import zookeeper --data-l", ["--data-log-dir"]),
    ("witan get --pre", ["--prefix"]),
    ("witan lock x -- bas", ["base64", "basename", "bash"]),
])
def test_bash_completes(line, expected):
    words = line.split(" ")
    script = f'{completion("bash")}\nCOMP_WORDS=("$@"); COMP_CWORD={len(words) - 1}; _witan; echo "${{COMPREPLY[*]}}"'
    done = subprocess.run(["bash", "--norc", "-c", script, "-", *words], capture_output=True, text=True, check=True)
    assert done.stderr == ""
    assert set(expected) <= set(done.stdout.split())
    assert all(word.startswith(words[-1]) for word in done.stdout.split())


@pytest.mark.parametrize("shell,load", [
    ("bash", 'source "$1"'),
    pytest.param("zsh", 'autoload -U compinit; compinit -u -D; source "$1"; (( $+functions[_witan] ))',
                 marks=pytest.mark.long),
    pytest.param("fish", "source $argv[-1]; and complete -C 'witan import ' | string match -q 'zookeeper*'",
                 marks=pytest.mark.long),
])
def test_completion_scripts_load(shell, load, tmp_path):
    if shutil.which(shell) is None:
        pytest.skip(f"there is no {shell}")
    script = tmp_path / "script"
    script.write_text(completion(shell))
    first = [] if shell == "fish" else ["-"]
    done = subprocess.run([shell, "-c", load, *first, str(script)], capture_output=True, text=True, timeout=30,
                          env=os.environ | {"HOME": str(tmp_path)})
    assert (done.returncode, done.stderr) == (0, "")


def test_examples_of_the_help_run(subject, tmp_path):
    """Runs them as they are typed. Only the address of the server is added."""
    program = tmp_path / "witan"
    program.write_text(f'#!/bin/sh\ncommand=$1\nshift\nexec {harness.require_witan()} "$command"'
                       f' --endpoints {subject.endpoints} "$@"\n')
    program.chmod(0o755)
    path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    count = 0
    for command in ("put", "get", "watch", "delete", "lock", "elect", "services"):
        text = subprocess.run([harness.require_witan(), command, "--help"], capture_output=True, text=True).stdout
        for example in re.findall(r"^  (witan .*)$", text.partition("Examples:")[2], flags=re.M):
            done = subprocess.run(["timeout", "2", "bash", "-c", example], env=os.environ | path, capture_output=True,
                                  stdin=subprocess.DEVNULL, text=True, cwd=tmp_path)
            assert done.returncode in (0, 124), (example, done.stdout, done.stderr)  # 124: it runs until Ctrl-C
            assert "witan: " not in done.stderr, (example, done.stderr)
            count += 1
    assert count >= 12
