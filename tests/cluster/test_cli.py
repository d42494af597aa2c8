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
from clients.commands import run_witan
from clusters.hosts import Local

ALL_BYTES = bytes(range(256))
MISSING, NOT_OBTAINED, LOST = 4, 124, 125


@pytest.fixture(scope="module")
def app(recommended):
    """It also has the rights for the examples of the help."""
    prefixes = (f"--write=/{name}/" for name in ("app", "locks", "leaders"))
    return recommended.grant("app", *prefixes, "--discover", "*")


def argv(host, command, *args):
    return [harness.require_witan(), command, *host.connection, *args]


def run(host, command, *args, stdin=b"", code=0):
    """Returns the standard output of a command as bytes."""
    return host.execute(*argv(host, command, *args), stdin=stdin, code=code).stdout


def start(host, command, *args):
    return host.running(*argv(host, command, *args), interactive=False)


def start_etcdctl(host, *args):
    return host.running("etcdctl", *args, env=host.exports())


def wait_for_keys(host, prefix, count):
    """Waits until `count` keys start with `prefix`, and returns the keys."""
    deadline = time.monotonic() + 10
    while True:
        keys = run(host, "get", "--prefix", prefix, "--keys").decode().split()
        if len(keys) == count or time.monotonic() > deadline:
            assert len(keys) == count, keys
            return keys


# ---------------------------------------------------------------- keys


def test_values_keep_all_bytes(app):
    run(app, "put", "/app/bytes/all", stdin=ALL_BYTES)
    assert run(app, "get", "/app/bytes/all") == ALL_BYTES
    entry = json.loads(run(app, "get", "/app/bytes/all", "--json"))
    assert entry["key"] == "/app/bytes/all" and base64.b64decode(entry["value_base64"]) == ALL_BYTES
    assert "value" not in entry
    run(app, "put", "/app/bytes/text", "grün\n")
    first, second = map(json.loads, run(app, "get", "--prefix", "/app/bytes/", "--json").splitlines())
    assert (first, second["value"]) == (entry, "grün\n")


def test_keys_are_those_of_etcdctl(app):
    app.etcdctl("put", "/app/k/a", "1")
    revision = int(run(app, "put", "/app/k/b", "2 3").removeprefix(b"revision "))
    assert run(app, "get", "/app/k/a") == b"1"
    assert run(app, "get", "--prefix", "/app/k/") == b"/app/k/a\t1\n/app/k/b\t2 3\n"
    assert run(app, "get", "--prefix", "/app/k/", "--keys") == b"/app/k/a\n/app/k/b\n"
    assert json.loads(run(app, "get", "/app/k/b", "--json"))["mod_revision"] == revision
    run(app, "delete", "/app/k/a")
    run(app, "delete", "/app/k/a", code=MISSING)
    assert app.etcdctl("get", "--prefix", "/app/k/") == "/app/k/b\n2 3\n"
    run(app, "delete", "--prefix", "/app/k/")
    run(app, "get", "/app/k/b", code=MISSING)
    assert run(app, "get", "--prefix", "/app/k/") == b""


def test_watch_prints_all_changes_from_a_revision_on(app):
    revision = run(app, "put", "/app/w", "1").decode().split()[1]
    with start(app, "watch", "/app/w", "--from", revision) as text, \
            start(app, "watch", "--prefix", "/app/w", "--from", revision, "--json") as as_json:
        assert text.line() == "put\t/app/w\t1"
        run(app, "put", "/app/w-other", "x")
        run(app, "delete", "/app/w")
        assert text.line() == "delete\t/app/w"
        changes = [json.loads(line) for line in as_json.read(3)]
        assert [(c["type"], c["key"], c.get("value")) for c in changes] == [
            ("put", "/app/w", "1"), ("put", "/app/w-other", "x"), ("delete", "/app/w", None)]


def test_watch_ends_when_its_reader_has_gone(app):
    revision = run(app, "put", "/app/head", "1").decode().split()[1]
    words = argv(app, "watch", "/app/head", "--from", revision)
    watch = app.popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert watch.stdout.readline() == "put\t/app/head\t1\n"
    watch.stdout.close()
    assert (watch.wait(30), watch.stderr.read()) == (0, "")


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


def test_lock_and_etcdctl_exclude_each_other(app):
    with start_etcdctl(app, "lock", "/app/both") as other:
        assert other.line().startswith("/app/both/")
        run(app, "lock", "/app/both", "--wait", "0", "--", "true", code=NOT_OBTAINED)
        run(app, "lock", "/app/both", "--wait", "300ms", "--", "true", code=NOT_OBTAINED)
        with start(app, "lock", "/app/both") as waiter:
            wait_for_keys(app, "/app/both/", 2)
            with pytest.raises(harness.queue.Empty):
                waiter.line(0.2)
            other.interrupt()
            key = waiter.line()
            assert key.startswith("/app/both/")
            with start_etcdctl(app, "lock", "/app/both") as third:
                assert app.etcdctl("get", key) == f"{key}\n\n"
                assert waiter.interrupt() == 0
                assert third.line().startswith("/app/both/")


def test_program_gets_the_key_and_the_fencing_token(app):
    script = 'echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV"'
    tokens = []
    for command in ("lock", "lock", "elect"):
        key, token = run(app, command, "/app/variables", "--", "sh", "-c", script).decode().split()
        assert re.fullmatch(r"/app/variables/[0-9a-f]+", key)
        tokens.append(int(token))
    assert tokens == sorted(set(tokens))
    wait_for_keys(app, "/app/variables", 0)


def test_lock_returns_the_exit_code_of_the_program(app, tmp_path):
    text = tmp_path / "text"
    text.write_text("not a program")
    run(app, "lock", "/app/codes", "--", "sh", "-c", "exit 7", code=7)
    run(app, "lock", "/app/codes", "--", "sh", "-c", "kill -KILL $$", code=128 + signal.SIGKILL)
    run(app, "lock", "/app/codes", "--", "/nowhere/program", code=127)
    run(app, "lock", "/app/codes", "--", str(text), code=126)


def test_lock_passes_signals_to_the_program(app):
    # The signal also ends `sleep`, which the shell reports on standard error.
    script = "exec 2>/dev/null; trap 'echo bye; exit 9' TERM; echo ready; while :; do sleep 0.05; done"
    with start(app, "lock", "/app/signals", "--", "sh", "-c", script) as holder:
        assert holder.line() == "ready"
        holder.process.terminate()
        assert holder.line() == "bye"
        assert holder.wait() == 9


def test_a_signal_ends_the_wait_and_removes_its_key(app):
    with start(app, "lock", "/app/queue") as holder:
        own = holder.line()
        with start(app, "lock", "/app/queue", "--", "true") as waiter:
            wait_for_keys(app, "/app/queue/", 2)
            assert waiter.interrupt() == 128 + signal.SIGINT
        assert wait_for_keys(app, "/app/queue/", 1) == [own]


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
    host = Local(cluster.endpoints)
    with start(host, "lock", "l", "--ttl", f"{TTL_S}s", "--", "bash", "-c", reaction + BEATS) as holder:
        assert holder.line().startswith("beat ")
        paused = time.time()
        cluster[0].pause()
        assert _last_beat(holder) < paused + TTL_S
        assert ("stopped" in holder.lines) == ("stopped" in reaction)
        assert holder.wait() == LOST
        cluster[0].resume()


def test_program_ends_before_the_lease_when_witan_is_stopped(app):
    with start(app, "lock", "/app/stopped", "--ttl", f"{TTL_S}s", "--", "bash", "-c", BEATS) as holder:
        assert holder.line().startswith("beat ")
        stopped = time.time()
        harness.pause(holder.process)
        assert _last_beat(holder) < stopped + TTL_S
        holder.process.send_signal(signal.SIGCONT)
        assert holder.wait() == LOST


def test_nothing_of_the_program_survives_witan(app):
    with start(app, "lock", "/app/killed", "--", "sh", "-c", "sleep 1000 & sleep 1000 & echo ready; wait") as holder:
        assert holder.line() == "ready"
        holder.process.kill()
        assert holder.line() is None  # No process has the output open any more.


def test_elections_are_shared_with_etcdctl(app):
    with start(app, "elect", "/app/e", "--value", "first") as leader:
        assert leader.line().startswith("/app/e/")
        with start(app, "elect", "/app/e", "--observe", "--json") as observer:
            assert json.loads(observer.line())["value"] == "first"
            with start_etcdctl(app, "elect", "/app/e", "second") as candidate:
                wait_for_keys(app, "/app/e/", 2)
                assert leader.interrupt() == 0
                assert candidate.line().startswith("/app/e/")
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
    command = " ".join(argv(Local(subject.endpoints), "lock", "tty", "--ttl", "60s", "--"))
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
    command = " ".join(argv(Local(subject.endpoints), "lock", "pipeline", "--"))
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


def test_examples_of_the_help_run(recommended, app):
    count = 0
    for command in ("put", "get", "watch", "delete", "lock", "elect", "services"):
        text = subprocess.run([harness.require_witan(), command, "--help"], capture_output=True, text=True).stdout
        text = text.replace("\\\n", "")
        for example in re.findall(r"^  (witan .*)$", text.partition("Examples:")[2], flags=re.M):
            host = recommended.operator if "--problems" in example else app
            done = host.execute("timeout", "2", "bash", "-c", example, code=None)
            assert done.returncode in (0, 124), (example, done.stdout, done.stderr)  # 124: it runs until Ctrl-C
            assert "witan: " not in done.stderr, (example, done.stderr)
            count += 1
    assert count >= 12
