"""Runs the commands of `consul` against an agent."""

import contextlib
import os
import subprocess

import harness
from consul_server import call
from waiting import eventually

# Reports its start, and runs until it receives a line or SIGTERM.
HOLDER = "trap 'echo stopped; exit' TERM; echo held $CONSUL_LOCK_HELD; read line"


def binary():
    return harness.witan_binary().with_name("consul")


class Agent(contextlib.ExitStack):
    """`consul agent`, and the commands that use the agent."""

    def __init__(self, directory):
        super().__init__()
        self.http, self.serf = harness.Port(), harness.Port()
        self.callback(self.http.release)
        self.callback(self.serf.release)
        self.env = {**os.environ, "TMPDIR": str(directory), "CONSUL_HTTP_ADDR": self.http.address, "SHELL": "/bin/sh"}

    def spawn(self, *words):
        return self.enter_context(harness.RunningProcess([binary(), *words], env=self.env))

    def start(self, *flags):
        self.server = self.spawn("agent", f"-http-port={self.http.number}", "-dns-port=-1", *flags)
        return self

    def wait(self):
        while (line := self.server.line(30)) is not None:
            if harness.WitanServer.ready_line in line:
                return eventually(lambda: self.get("status/leader").json)
        raise AssertionError(self.server.lines)

    def get(self, path):
        return call(self.http.address, "GET", f"/v1/{path}")

    def run(self, *words, code=0, stdin=""):
        """Returns standard output, or standard error if `code` is not 0."""
        done = subprocess.run([binary(), *words], env=self.env, input=stdin, capture_output=True, text=True, timeout=60)
        assert done.returncode == code, done
        return done.stderr if code else done.stdout

    def hold(self, *words):
        holder = self.spawn("lock", "-pass-stdin", *words, HOLDER)
        assert holder.line(30) == "held true"
        return holder


class Granted:
    """The same commands on a machine of the recommended cluster."""

    def __init__(self, machine):
        self.machine = machine

    def spawn(self, *words):
        return self.machine.running("witan", "consul", *words)

    def get(self, path):
        return self.machine.consul("GET", f"/v1/{path}")

    def run(self, *words, code=0, stdin=""):
        done = self.machine.execute("witan", "consul", *words, code=code, stdin=stdin)
        return done.stderr if code else done.stdout

    hold = Agent.hold
