"""`witan lock`, `witan elect` and `consul lock` leave no process after a loss, and end a script at Ctrl-C."""

import contextlib
import os
import pty
import signal
import subprocess

import pytest

import consul_server
import harness
from processes import runs
from waiting import eventually

COMMANDS = ["lock", "elect", "consul"]
# Prints the ids of two processes that ignore SIGTERM: one in the process group, and a daemon.
SPAWNER = """(trap '' TERM; exec sleep 600) & echo $!; setsid -f sh -c 'echo $$; exec sleep 600'; wait"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("server")
    with harness.Cluster("witan", 1, directory, harness.Options(), consul_server.ConsulServer) as cluster:
        yield cluster[0]


def holder(server, command, name):
    if command == "consul":
        return [harness.require_witan(), "consul", "lock", "-http-addr", server.consul_listen, "-shell=false", name]
    return [harness.require_witan(), command, name, "--ttl=3s", "--endpoints", server.endpoint, "--"]


@contextlib.contextmanager
def spawned(argv):
    with harness.RunningProcess([*argv, "sh", "-c", SPAWNER]) as process:
        pids = [int(process.line(30)) for _ in range(2)]
        try:
            yield process, pids
        finally:
            for pid in filter(runs, pids):
                os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize("command", COMMANDS)
def test_deleted_key_stops_all_processes_of_the_program(server, command):
    with spawned(holder(server, command, f"deleted-{command}")) as (process, pids):
        if command == "consul":
            server.call("DELETE", "/v1/kv/deleted-consul?recurse")
        else:
            assert harness.etcdctl(server.endpoint, "del", "--prefix", f"deleted-{command}/").out == "1\n"
        assert process.wait() == (0 if command == "consul" else 125)
        eventually(lambda: not any(map(runs, pids)))


def test_stopped_holder_leaves_no_process(server):
    with spawned(holder(server, "lock", "stopped")) as (process, pids):
        harness.pause(process.process)
        eventually(lambda: not any(map(runs, pids)))
        process.process.send_signal(signal.SIGCONT)
        assert process.wait() == 125


def test_loss_spares_the_earlier_children_of_the_process(server):
    script = 'sleep 600 > /dev/null 2>&1 & echo $!; exec "$@"'
    with spawned(["sh", "-c", script, "-", *holder(server, "lock", "spared")]) as (process, (earlier, later)):
        harness.etcdctl(server.endpoint, "del", "--prefix", "spared/")
        assert process.wait() == 125
        eventually(lambda: not runs(later))
        assert runs(earlier)


def status_after_ctrl_c(argv, program, redirection=""):
    """Runs a script on a terminal. The script exits with 42 if it continues after the command."""
    screen, terminal = pty.openpty()
    script = ["setsid", "--ctty", "env", "--default-signal=INT", "bash", "-c", f'"$@" {redirection}; exit 42', "-"]
    with subprocess.Popen([*script, *argv, "sh", "-c", program], stdin=terminal, stdout=terminal) as shell:
        try:
            assert b"started" in os.read(screen, 1000)
            os.write(screen, b"\x03")
            return shell.wait(30)
        finally:
            shell.kill()
            os.close(screen)
            os.close(terminal)


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("redirection", ["", "< /dev/null"])
@pytest.mark.parametrize("trap", ["", "trap 'exit 0' INT TERM;"])
def test_ctrl_c_ends_the_calling_script_and_releases(server, command, redirection, trap):
    argv = holder(server, command, "interrupted")
    program = f"{trap} echo started; while :; do sleep 0.1; done"
    assert status_after_ctrl_c(argv, program, redirection) == -signal.SIGINT
    assert harness.etcdctl(server.endpoint, "get", "--prefix", "interrupted/").out == ""
