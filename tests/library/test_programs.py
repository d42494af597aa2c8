"""All commands and servers end a program with its descendants, and `witan task work` judges the end of its program."""

import contextlib
import json
import os
import signal
import subprocess
import time

import pytest

import consul_server
import harness
from processes import Family, runs
from scenes import access
from waiting import eventually

TIMEOUT_S = 60


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with consul_server.cluster(1, tmp_path_factory.mktemp("server")) as cluster:
        yield cluster[0]


class Commands(contextlib.ExitStack):
    """Runs commands on one name, and ends all processes after the test."""

    def __init__(self, server, name, directory):
        super().__init__()
        self.server, self.name, self.directory = server, name, directory

    def argv(self, command, *words):
        return [harness.require_witan(), *command.split(), self.name, "--endpoints", self.server.endpoint, *words]

    def run(self, command, *words, code=0, stdin=""):
        done = access.run(*self.argv(command, *words), stdin=stdin)
        assert done.returncode == code, done.stdout + done.stderr
        return done

    def spawn(self, *argv):
        return self.enter_context(harness.RunningProcess(argv, interactive=False))

    def start(self, command, *words, script=None):
        return self.spawn(*self.argv(command, *words), *(["--", "sh", "-c", script] if script else []))

    def family(self, name="family"):
        return self.enter_context(contextlib.closing(Family(self.directory / name)))

    def tasks(self):
        return {task["id"]: task for task in map(json.loads, self.run("task list", "--json").stdout.splitlines())}

    def member(self, definitions):
        file = self.directory / "definitions.json"
        file.write_text(json.dumps(definitions))
        return self.enter_context(consul_server.cluster(1, self.directory, "--consul-definitions", str(file)))[0]

    def owner(self, kind, script):
        """Returns the process of a command or server that runs the script."""
        consul = [harness.require_witan(), "consul", kind.split()[-1], "-http-addr", self.server.consul_listen]
        words = ["sh", "-c", script]
        match kind:
            case "lock" | "elect":
                owner = self.start(kind, script=script)
            case "consul lock":
                owner = self.spawn(*consul, "-shell=false", self.name, *words)
            case "consul watch":
                owner = self.spawn(*consul, "-shell=false", "-type=nodes", *words)
            case "task work":
                self.run("task submit", "data")
                owner = self.start(kind, script=script)
            case "placement join":
                self.run("placement create", "--partitions=1")
                owner = self.start(kind, "--id=a", "--hand-over=100ms", script=script)
            case "group join":
                owner = self.start(kind, "--id=a", script=script)
                eventually(lambda: "is a member" in owner.line(TIMEOUT_S))
                self.start("group call", "method", "body", "--timeout=1h")
            case "--check" | "--reload":
                self.run("config push", "--create", "-", stdin="1")
                owner = self.start("config follow", self.directory / "file", "--limit=1h", kind, script)
            case "script check":
                owner = self.member({"check": {"name": "c", "args": words, "interval": "1s", "timeout": "1h"}})
            case "watch handler":
                owner = self.member({"watches": [{"type": "nodes", "args": words}]})
        return owner.process


@pytest.fixture
def witan(server, tmp_path):
    with Commands(server, "/" + tmp_path.name, tmp_path) as commands:
        yield commands


AWAITING = ("lock", "elect", "task work")  # these commands wait for the process group of their program
# The processes that outlive a program which succeeds.
DAEMONS = {"group", "daemon"}
SURVIVORS = {
    **dict.fromkeys(["consul lock", "consul watch", "watch handler"], Family.KINDS),
    **dict.fromkeys([*AWAITING, "placement join", "group join", "--check", "--reload", "script check"], DAEMONS),
}


@pytest.mark.parametrize("kind", SURVIVORS)
def test_killed_owner_leaves_no_process(witan, kind):
    family = witan.family()
    owner = witan.owner(kind, family.script + "wait")
    assert family.running() == Family.KINDS
    owner.kill()
    eventually(lambda: not family.running())


# `group join` and a reload finish their work after SIGTERM.
@pytest.mark.parametrize("kind", [kind for kind in SURVIVORS if kind not in ("group join", "--reload")])
def test_stopped_owner_leaves_no_process(witan, kind):
    family = witan.family()
    owner = witan.owner(kind, family.script + "wait")
    assert family.running() == Family.KINDS
    owner.terminate()
    owner.wait(TIMEOUT_S)
    assert not family.running()
    assert not list(witan.directory.glob(".witan-*"))


@pytest.mark.parametrize("kind", SURVIVORS)
def test_program_that_succeeds_keeps_its_daemons(witan, kind):
    family = witan.family()
    watchdog = witan.directory / "watchdog"
    owner = witan.owner(kind, family.script + f"echo $PPID > {watchdog}")
    eventually(lambda: watchdog.exists() and watchdog.read_text(), TIMEOUT_S)
    if kind in AWAITING:
        time.sleep(0.5)
        assert runs(int(watchdog.read_text())) and family.running() == Family.KINDS
        os.kill(family.started()["child"], signal.SIGKILL)
    eventually(lambda: not runs(int(watchdog.read_text())), TIMEOUT_S)
    owner.kill()
    owner.wait()
    assert family.running() == SURVIVORS[kind]


def test_timed_out_script_check_and_reload_leave_no_process(witan):
    check, reload = witan.family("check"), witan.family("reload")
    witan.run("config push", "--create", "-", stdin="1")
    witan.start("config follow", witan.directory / "file", "--limit=3s", "--reload", reload.script + "wait")
    words = ["sh", "-c", check.script + "wait"]
    witan.member({"check": {"name": "c", "args": words, "interval": "1s", "timeout": "3s"}})
    eventually(lambda: not check.running() and not reload.running())


def test_timed_out_task_leaves_no_process_and_spares_its_neighbour(witan):
    late, failing, neighbour = (witan.family(name) for name in ("late", "failing", "neighbour"))
    witan.start("task work", "--capacity=3", script='eval "$(cat)"')
    witan.run("task submit", neighbour.script + "wait")
    assert neighbour.running() == Family.KINDS
    witan.run("task submit", late.script + "wait", "--attempts=1", "--attempt-timeout=3s")
    witan.run("task submit", failing.script + "exit 1", "--attempts=1")
    eventually(lambda: not late.running() and not failing.running())
    assert neighbour.running() == Family.KINDS


def test_retry_starts_after_the_end_of_a_timed_out_command(witan):
    witan.run("task submit", "data", "--id=t", "--attempts=2", "--attempt-timeout=2s", "--backoff=1ms")
    # The first attempt holds the file's lock until SIGKILL.
    script = f"trap '' TERM; exec 9> {witan.directory}/lock; flock -n 9 && [ $WITAN_TASK_ATTEMPT = 2 ] || sleep 600"
    witan.start("task work", "--capacity=2", script=script)
    witan.run("task wait", "t")
    assert witan.tasks()["t"]["attempts"] == 2


def test_named_exit_code_and_oversized_output_fail_the_task_at_once(witan):
    scripts = {"a": "exit 64", "b": "exit 78", "c": "exit 1", "d": "yes", "e": "head -c 1048576 /dev/zero"}
    for name, script in scripts.items():
        witan.run("task submit", script, "--id", name, "--attempts=2", "--backoff=1ms")
    witan.start("task work", "--no-retry-on", "65,64", "--no-retry-on=78", script='eval "$(cat)"')
    witan.run("task wait", code=1)
    assert {name: (task["state"], task["attempts"]) for name, task in witan.tasks().items()} == {
        "a": ("failed", 1), "b": ("failed", 1), "c": ("failed", 2), "d": ("failed", 1), "e": ("done", 1)}
    assert "wrote more than 1048576 bytes" in witan.tasks()["d"]["error"]
    for wrong in ("0", "256", "64,", "data"):
        assert "from 1 to 255" in witan.run("task work", "--no-retry-on", wrong, "--", "true", code=2).stderr


@pytest.mark.parametrize(("order", "trap"), [
    ("worker command", ""),
    ("command worker", ""),
    ("worker command", "trap 'exit 1' TERM;"),
    ("watchdog command worker", "trap 'exit 1' TERM;"),
])
def test_sigterm_for_worker_and_command_spends_no_attempt(witan, order, trap):
    witan.run("task submit", "data", "--id=t", "--attempts=1")
    worker = witan.start("task work", "--grace=1h", script=trap + "sleep 600 & echo $$ $PPID >&2; wait")
    command, watchdog = map(int, worker.line(TIMEOUT_S).split())
    for receiver in order.split():
        os.kill({"worker": worker.process.pid, "command": command, "watchdog": watchdog}[receiver], signal.SIGTERM)
        if receiver == "worker":
            eventually(lambda: "finishing the running tasks" in worker.line(TIMEOUT_S))
        if receiver == "command":
            eventually(lambda: not runs(command))
    assert worker.wait(TIMEOUT_S) == 0
    task = witan.tasks()["t"]
    assert (task["state"], task["attempts"]) == ("waiting", 0)


def test_worker_without_a_reader_says_why_it_stops(witan):
    witan.run("task submit", "data")
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as output:
        done = subprocess.run(witan.argv("task work", "--", "true"), stdout=output, stderr=subprocess.PIPE, text=True,
                              timeout=TIMEOUT_S, check=False)
    assert done.returncode == 1 and "standard output has no reader" in done.stderr


def test_sigterm_for_the_command_alone_spends_an_attempt(witan):
    witan.run("task submit", "data", "--id=t", "--attempts=1")
    witan.start("task work", script="kill $$")
    assert "exit code 143" in witan.run("task wait", "t", code=1).stderr


def test_script_of_another_editor_names_its_first_line_and_spends_no_attempt(witan):
    script = witan.directory / "script"
    script.touch(0o700)
    script.write_bytes(b"#!/bin/sh\r\ntrue\r\n")
    assert "CR LF" in witan.run("lock", "--", script, code=127).stderr
    witan.run("task submit", "data", "--id=t", "--attempts=1")
    assert "CR LF" in witan.run("task work", "--", script, code=127).stderr
    script.write_bytes(b"\xef\xbb\xbf#!/bin/sh\ntrue\n")
    assert "byte order mark" in witan.run("task work", "--", script, code=126).stderr
    assert witan.tasks()["t"]["attempts"] == 0
