"""A cluster for trials of access control, with the commands and clients that run on it."""

import contextlib
import json
import os
import subprocess

import kazoo.client

import consul_server
import harness
from clients import consul_agents
from scenes import access

TOKEN = "5e1f0000-0000-4000-8000-00000000a991"
SHORTEST_OBSERVATION_S = 10
# The commands of the manual reach the first member in the place of the default address.
WITAN = """#!/bin/sh
case "$*" in consul* | *--endpoints*) exec "$PROGRAM" "$@";; esac
exec "$PROGRAM" "$@" --endpoints "$ENDPOINT"
"""


class Site(contextlib.ExitStack):
    def __init__(self, directory, size=1, *flags):
        super().__init__()
        self.directory = directory
        self.cluster = self.enter_context(consul_server.cluster(size, directory, "--bcrypt-cost=4", *flags))
        self.server = self.cluster[0]
        self.environment = access.clean_environment(
            PATH=f"{directory}:{os.defpath}", PROGRAM=harness.require_witan(), ENDPOINT=self.server.endpoint,
            CONSUL_HTTP_ADDR=self.server.consul_listen, APP_TOKEN=TOKEN)
        (directory / "witan").write_text(WITAN)
        (directory / "witan").chmod(0o755)
        for user in ("root", "app"):
            (directory / f"{user}.txt").write_text(access.password_of(user))

    def run(self, script, code=0):
        done = subprocess.run(["bash", "-ec", script], cwd=self.directory, env=self.environment, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
        assert code in (None, done.returncode), done
        return done.stdout + done.stderr

    def start(self, name, command):
        """Starts a command whose output goes to the file `name`."""
        with open(self.directory / name, "w") as log:
            process = subprocess.Popen(["bash", "-c", f"exec {command}"], cwd=self.directory, env=self.environment,
                                       stdin=subprocess.PIPE, stdout=log, stderr=log)
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def report(self, flags=""):
        return json.loads(self.run(f"witan auth trial report --json {flags}", code=None))

    def findings(self, flags=""):
        return {(row["caller"], row["api"], row["lacks"], row["target"]) for row in self.report(flags)["findings"]}

    def caller(self, name=None, token=None, server=None):
        return self.enter_context(access.Caller(server or self.server, name, token))

    def kazoo(self, server, login):
        client = kazoo.client.KazooClient(server.zookeeper_listen, timeout=6, auth_data=[("digest", login)])
        self.callback(client.close)
        self.callback(client.stop)
        client.start()
        return client

    def agent(self):
        agent = consul_agents.WitanAgent("a1", self.directory, self.server.endpoint)
        self.callback(agent.dispose)
        return agent.start().wait_ready()
