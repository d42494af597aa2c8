"""Upgrades and rollbacks of `consul agent -server` whose sessions depend on checks."""

import contextlib
import json
import socket

import pytest

import harness
from clients import consul_agents
from earlier import releases
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released, pytest.mark.timeout(600)]

TTL_CHECKS = ("service:db", "node", "added")
CHECKS = (*TTL_CHECKS, "port", "script")


class Server(consul_agents.Agent):
    """`program` is the path of `witan`."""

    host = "127.0.0.1"
    seeds = ()

    def argv(self):
        checks = [{"name": "node", "ttl": "1h"},
                  {"name": "port", "service_id": "db", "tcp": self.settings["target"], "interval": "1s"},
                  {"name": "script", "args": ["/bin/true"], "interval": "1s"}]
        file = self.directory / "db.json"
        file.write_text(json.dumps({"service": {"name": "db", "check": {"ttl": "1h"}}, "checks": checks}))
        return [self.program, "consul", "agent", "-server", "-bootstrap-expect=3", f"-node={self.name}",
                f"-data-dir={self.data_dir}", f"-bind={self.host}", f"-serf-lan-port={self.peer_port.number}",
                f"-http-port={self.consul_port.number}", "-dns-port=-1", "-enable-local-script-checks",
                f"-config-file={file}", *(f"-retry-join={seed}" for seed in self.seeds)]

    def accepts(self, path, body=None):
        assert self.running(), self.log_tail()
        try:
            return self.call("PUT", f"/v1/{path}", body).status == 200
        except OSError:
            return False

    def pass_checks(self, checks):
        eventually(lambda: all(self.accepts(f"agent/check/pass/{check}") for check in checks), 60)

    def take_locks(self):
        eventually(lambda: self.accepts("agent/check/register", {"Name": "added", "ServiceID": "db", "TTL": "1h"}), 60)
        self.pass_checks(TTL_CHECKS)
        eventually(lambda: all(one["Status"] == "passing" for one in self.get("/v1/agent/checks").json.values()))
        for check in CHECKS:
            session = self.put("/v1/session/create", {"Checks": [check]}).json["ID"]
            assert self.put(f"/v1/kv/lock/{self.name}/{check}?acquire={session}").json

    def restart(self, program):
        self.stop()
        self.program = program
        self.start()
        if program == harness.require_witan():
            eventually(lambda: self.accepts("agent/reload"), 60)  # answered when the files are registered
        self.pass_checks(("service:db", "node"))


def holders(server):
    return {entry["Key"]: entry.get("Session") for entry in server.get("/v1/kv/lock?recurse").json}


@pytest.fixture(params=["one address", "three addresses"])
def servers(request, tmp_path):
    hosts = ["127.0.0.1"] * 3 if request.param == "one address" else ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
    with contextlib.ExitStack() as stack:
        # A check with a new target starts as critical.
        services = {host: stack.enter_context(socket.create_server((host, 0), backlog=4096)) for host in set(hosts)}
        made = []
        for i, host in enumerate(hosts):
            server = Server(None, f"s{i}", tmp_path, target=f"{host}:{services[host].getsockname()[1]}")
            server.host = host
            stack.callback(server.dispose)
            made.append(server)
        for server in made:
            server.seeds = [f"{one.host}:{one.peer_port.number}" for one in made]
        yield made


@pytest.mark.parametrize("release", [releases.PREVIOUS])
def test_upgrade_and_rollback_keep_the_locks_of_consul_servers(servers, release):
    old, new = releases.program(release), harness.require_witan()
    for server in servers:
        server.program = old
        server.start()
    for server in servers:
        server.take_locks()
    before = holders(servers[0])

    # The last server holds the feature level, so that the others can go back.
    for program, some in ((new, servers[:2]), (old, servers[:2]), (new, servers)):
        for server in some:
            server.restart(program)
            assert holders(server) == before

    for session in before.values():
        servers[0].put(f"/v1/session/destroy/{session}")
    for server in servers:
        server.put("/v1/agent/reload")
        server.pass_checks(("service:db", "node"))

    def passing():
        return [entry["Node"]["Node"] for entry in servers[0].get("/v1/health/service/db?passing").json]

    eventually(lambda: passing() == [server.name for server in servers])
