"""The life of servers under `consul agent -server`: founding, joining, replacing, moving and leaving."""

import contextlib
import json
import os
import shutil
import socket
import subprocess

import pytest

import harness
from consul_server import call
from waiting import eventually


class Server:
    """One server, which keeps its directory and ports between its starts."""

    def __init__(self, name, directory, stack):
        self.name, self.data, self.stack, self.env = name, directory / name, stack, {}
        self.http, self.serf = self.port(), self.port()
        self.process = None

    def port(self):
        port = harness.Port()
        self.stack.callback(port.release)
        return port

    def start(self, *seeds, expect=3):
        argv = [harness.require_witan(), "consul", "agent", "-server", f"-node={self.name}", f"-data-dir={self.data}",
                "-bind=127.0.0.1", f"-http-port={self.http.number}", "-dns-port=-1", f"-bootstrap-expect={expect}",
                f"-serf-lan-port={self.serf.number}", *(f"-retry-join={seed.serf.address}" for seed in seeds)]
        self.process = self.stack.enter_context(harness.RunningProcess(argv, env={**os.environ, **self.env}))
        return self

    def logs(self, text):
        while (line := self.process.line(60)) is not None:
            if text in line:
                return self
        raise AssertionError(self.process.lines)

    def ready(self):
        return self.logs(harness.WitanServer.ready_line)

    def call(self, method, path, body=None):
        return call(self.http.address, method, f"/v1/{path}", body)

    def get(self, path):
        """Returns the JSON of the answer, or None."""
        with contextlib.suppress(OSError):
            if (answer := self.call("GET", path)).status == 200:
                return answer.json
        return None

    def peers(self):
        return {peer["Node"]: peer for peer in (self.get("operator/raft/configuration") or {}).get("Servers", [])}

    def sees_voters(self, *servers):
        wanted = {server.name: server.serf.address for server in servers}
        eventually(lambda: {name: one["Address"] for name, one in self.peers().items() if one["Voter"]} == wanted, 60)

    def passing(self):
        return [entry["Node"]["Node"] for entry in self.get("health/service/consul?passing") or []]

    def leader(self):
        return eventually(lambda: [name for name, peer in self.peers().items() if peer["Leader"]])[0]


@pytest.fixture
def servers(tmp_path):
    with contextlib.ExitStack() as stack:
        yield [Server(name, tmp_path, stack) for name in "abc"]


def found(servers):
    """Starts all servers with the first one as their only seed."""
    for server in [server.start(servers[0]) for server in servers]:
        server.ready()
    assert servers[0].call("PUT", "kv/kept", "1").status == 200


def test_waiting_server_answers_clients_and_its_supervisor_and_ends_at_a_signal(servers):
    a, b, _ = servers
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind(f"\0witan-{a.http.number}")
        supervisor.settimeout(30)
        a.env["NOTIFY_SOCKET"] = f"@witan-{a.http.number}"
        a.start(a)
        assert b"READY=1" in supervisor.recv(999)
    assert a.get("status/leader") == ""
    assert a.get("agent/self")["Config"]["NodeName"] == "a"
    assert [member["Name"] for member in a.get("agent/members")] == ["a"]
    assert a.get("catalog/datacenters") == ["dc1"]
    assert a.call("PUT", "kv/a", "1").status == 500
    with socket.create_connection(("127.0.0.1", a.serf.number), 30) as peer:
        peer.sendall(b"the greeting of a member")
        assert b"still founding or joining" in peer.makefile("rb").read()
    b.start(a, expect=2).logs("expects 3 servers")
    assert a.process.interrupt() == 0
    assert not (a.data / "witan" / "identity").exists()


def test_wiped_seed_is_replaced_under_a_new_id(servers, tmp_path):
    subprocess.run([harness.require_witan(), "key", tmp_path / "key"], check=True)
    for server in servers:
        server.env["WITAN_CLUSTER_KEY_FILE"] = str(tmp_path / "key")
    a, b, c = servers
    found(servers)
    old_id = b.peers()["a"]["ID"]
    for server in servers:
        assert eventually(lambda server=server: server.get("operator/autopilot/health"))["FailureTolerance"] == 1
    a.process.close()
    eventually(lambda: b.passing() == ["b", "c"], 60)
    for server in (b, c):
        health = server.call("GET", "operator/autopilot/health")
        assert health.status == 429
        assert [one["Name"] for one in json.loads(health.body)["Servers"] if not one["Healthy"]] == ["a"]
    shutil.rmtree(a.data)
    a.start(a).ready().sees_voters(a, b, c)
    assert a.peers()["a"]["ID"] != old_id
    assert a.get("kv/kept")
    eventually(lambda: b.passing() == ["a", "b", "c"])


def test_single_server_grows_and_then_starts_as_one_of_three(servers):
    a, b, c = servers
    a.start(expect=1).ready()
    assert eventually(lambda: a.get("status/leader")) == "127.0.0.1:8300"
    assert a.call("PUT", "kv/kept", "1").status == 200
    b.start(a, expect=0)
    c.start(a)
    c.sees_voters(a, b, c)
    for server in servers:
        assert server.process.interrupt() == 0
        assert server.start(*servers).ready().get("kv/kept")


def test_single_server_runs_if_its_peer_port_is_taken(servers):
    a, b, _ = servers
    a.start(expect=1).ready()
    b.serf = a.serf
    assert b.start(expect=1).logs("the peer port stays closed").ready().call("PUT", "kv/a", "1").status == 200


def test_servers_move_one_after_the_other(servers):
    found(servers)
    for server in servers:
        assert server.process.interrupt() == 0
        server.serf = server.port()
        server.start(servers[0]).ready()
        for other in servers:
            other.sees_voters(*servers)


def test_servers_leave_one_after_the_other_and_come_back(servers):
    a, b, c = servers
    found(servers)
    assert c.call("PUT", "agent/service/register", {"Name": "web"}).status == 200
    for server, rest in ((c, (a, b)), (a, (b,)), (b, ())):
        assert server.call("PUT", "agent/leave").status == 200
        assert server.process.wait() == 0
        for other in rest:
            other.sees_voters(*rest)
    a.start(a).logs("no member of a cluster answers")
    c.start(a)
    b.start(a)
    c.sees_voters(a, b, c)
    assert c.get("kv/kept")
    assert c.get("catalog/service/web") == []


def test_operator_moves_the_leader_and_removes_a_dead_server_through_a_follower(servers):
    found(servers)
    name = servers[0].leader()
    leader, first, second = sorted(servers, key=lambda server: server.name != name)
    moved = first.call("POST", f"operator/raft/transfer-leader?id={first.peers()[second.name]['ID']}")
    assert moved.json == {"Success": True}
    eventually(lambda: first.leader() == second.name)
    leader.process.close()
    assert first.call("PUT", f"agent/force-leave/{leader.name}").status == 200
    first.sees_voters(first, second)
    assert leader.start(first).logs("Start it again").process.wait() == 1
    leader.start(first).sees_voters(*servers)
