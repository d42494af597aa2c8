"""Unmodified clients of Consul register, check, discover, lock, watch and transact while their member dies.

Each client takes a lock and both slots of a semaphore through the leader, and has a watch in progress. Then the leader
is killed. The client continues at once, during the election, and must find its state unchanged.
"""

import base64
import concurrent.futures
import contextlib
import json
import pathlib
import select
import shutil
import socket
import socketserver
import subprocess
import threading

import consul
import harness
import library_package
import pytest
import requests
from consul_server import blocked_queries, call, leader_of
from waiting import eventually


class Balancer(socketserver.ThreadingTCPServer):
    """Forwards each connection to the first member that accepts it, because Consul's clients know only one address."""

    daemon_threads = True

    def __init__(self, members):
        super().__init__(("127.0.0.1", 0), None)
        self.members = members
        self.leader = leader_of(members)
        self.address = "%s:%d" % self.server_address
        self.leader_connections = set()

    def finish_request(self, request, client_address):
        for server in sorted(self.members.servers, key=lambda server: server is not self.leader):
            with socket.socket() as upstream:
                if upstream.connect_ex(("127.0.0.1", server.consul_port.number)) == 0:
                    if server is self.leader:
                        self.leader_connections.add(request)
                    return relay(request, upstream)

    def kill_leader(self):
        eventually(lambda: blocked_queries(self.leader) > 0)
        assert leader_of(self.members) is self.leader
        self.leader.kill()
        eventually(lambda: all(connection.fileno() < 0 for connection in list(self.leader_connections)))

    def check_final_state(self):
        for server in self.members.servers:
            if server is not self.leader:
                assert [server.get(f"/v1/kv/{key}?raw").text for key in "ab"] == ["after", "after"]
                assert server.get("/v1/kv/lock").json[0]["LockIndex"] == 2
                assert ids(server.get("/v1/health/service/web?passing").json) == ["web-2"]


def relay(one, other):
    with contextlib.suppress(OSError):
        while True:
            source = select.select([one, other], [], [])[0][0]
            if not (data := source.recv(65536)):
                return
            (other if source is one else one).sendall(data)


def ids(instances):
    return [instance["Service"]["ID"] for instance in instances]


@pytest.fixture
def balancer(make_consul):
    with Balancer(make_consul(3)) as running:
        threading.Thread(target=running.serve_forever, args=(0.05,), daemon=True).start()
        yield running
        running.shutdown()


def register(client, instance):
    assert client.agent.service.register("web", service_id=instance, port=80, check=consul.Check.ttl("5m"))
    assert client.agent.check.ttl_pass(f"service:{instance}")


def watch_until(client, wanted):
    index = None
    for _ in range(10):
        with contextlib.suppress(requests.ConnectionError):
            before = index
            index, instances = client.health.service("web", passing=True, index=index, wait="30s")
            assert int(index) > int(before or 0)
            if ids(instances) == wanted:
                return
    pytest.fail(f"the watch did not report {wanted}")


def take_slot(client, session):
    """The package has no semaphore, so this is Consul's recipe with two slots."""
    assert client.kv.put(f"slots/{session}", "", acquire=session)
    entries = {entry["Key"]: entry for entry in client.kv.get("slots/", recurse=True)[1]}
    state = entries.get("slots/.lock", {"Value": "[]", "ModifyIndex": 0})
    holders = [holder for holder in json.loads(state["Value"]) if "Session" in entries[f"slots/{holder}"]]
    return len(holders) < 2 and client.kv.put("slots/.lock", json.dumps([*holders, session]), cas=state["ModifyIndex"])


def transact(client, index, text):
    value = base64.b64encode(text).decode()
    return client.txn.put([{"KV": {"Verb": "cas", "Key": "a", "Index": index, "Value": value}},
                           {"KV": {"Verb": "set", "Key": "b", "Value": value}}])


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_python_client_survives_the_death_of_its_leader(balancer):
    client, watcher = (consul.Consul(*balancer.server_address) for _ in range(2))
    register(client, "web-1")
    watch = concurrent.futures.ThreadPoolExecutor(1).submit(watch_until, watcher, ["web-1", "web-2"])
    first, second, third = (client.session.create(ttl=60) for _ in range(3))
    assert client.kv.put("lock", "", acquire=first)
    assert take_slot(client, first) and take_slot(client, second)
    index = transact(client, 0, b"before")["Results"][0]["KV"]["ModifyIndex"]

    balancer.kill_leader()

    assert ids(client.health.service("web", passing=True)[1]) == ["web-1"]
    register(client, "web-2")
    watch.result(20)
    assert client.agent.check.ttl_fail("service:web-1")
    assert client.session.renew(first)["ID"] == first
    assert not client.kv.put("lock", "", acquire=second)
    assert client.kv.put("lock", "", release=first) and client.kv.put("lock", "", acquire=second)
    assert not take_slot(client, third)
    assert client.session.destroy(first) and take_slot(client, third)
    transact(client, index, b"after")
    with pytest.raises(consul.ConsulException, match="409.*index is stale"):
        transact(client, index, b"stale")
    balancer.check_final_state()


def run_program(balancer, *argv):
    def wait_for(wanted):
        while (line := program.line(60)) != wanted:
            assert line is not None, "\n".join(program.lines)

    with harness.RunningProcess([*argv, balancer.address]) as program:
        wait_for("kill the leader")
        balancer.kill_leader()
        program.send("\n")
        wait_for("done")
    balancer.check_final_state()


@pytest.fixture
def go_program(tmp_path):
    return library_package.build_go("consul", tmp_path)


@pytest.fixture
def npm_program(tmp_path):
    if shutil.which("npm") is None or shutil.which("node") is None:
        pytest.skip("there is no Node.js with npm")
    package = shutil.copytree(pathlib.Path(__file__).parent / "npm", tmp_path / "npm")
    flags = ["--ignore-scripts", "--no-audit", "--prefer-offline", "--fetch-retries=0", "--fetch-timeout=60000"]
    fetched = subprocess.run(["npm", "install", *flags], cwd=package, capture_output=True, text=True)
    if fetched.returncode != 0:
        pytest.skip(f"the packages of tests/consul/npm cannot be downloaded: {fetched.stderr[-300:]}")
    return package / "everyday.js"


@pytest.mark.long
def test_go_client_survives_the_death_of_its_leader(go_program, balancer):
    run_program(balancer, go_program)


@pytest.mark.long
def test_npm_client_survives_the_death_of_its_leader(npm_program, balancer):
    run_program(balancer, "node", npm_program)


@pytest.mark.long
def test_prometheus_discovers_a_service(make_consul, tmp_path):
    server = make_consul()[0]
    server.put("/v1/agent/service/register", {"Name": "web", "Port": 1, "Tags": ["v1"], "Meta": {"k": "v"}})
    job = {"job_name": "consul", "consul_sd_configs": [{"server": server.consul_listen, "tags": ["v1"]}]}
    (tmp_path / "prometheus.yml").write_text(json.dumps({"scrape_configs": [job]}))
    port = harness.Port()

    def targets():
        with contextlib.suppress(OSError):
            response = call(port.address, "GET", "/api/v1/targets")
            return response.status == 200 and response.json["data"]["activeTargets"]

    argv = ["prometheus", f"--config.file={tmp_path}/prometheus.yml", f"--storage.tsdb.path={tmp_path}/series",
            f"--web.listen-address={port.address}"]
    with contextlib.ExitStack() as stack:
        stack.callback(port.release)
        prometheus = stack.enter_context(harness.RunningProcess(argv, interactive=False))
        if "field consul_sd_configs not found" in prometheus.line(60):
            pytest.skip("this Prometheus was built without Consul's discovery, as in Debian 12; put another in PATH")
        [target] = eventually(targets, 60)
    wanted = {"__address__": "127.0.0.1:1", "__meta_consul_service": "web", "__meta_consul_dc": "dc1",
              "__meta_consul_health": "passing", "__meta_consul_service_metadata_k": "v"}
    assert wanted.items() <= target["discoveredLabels"].items()
