"""The secrets of checks reach their targets, and are in no key."""

import base64
import json

import pytest

import client
import consul_server
from clients.client_agents import Agent
from clients.commands import run_witan, witan
from consul_server import restart
from earlier import releases
from scenes.probed_servers import OK, Handler, checks, register, result, web_server
from waiting import eventually

BASIC = base64.b64encode(b"user:hidden-password").decode()
WHOLE_REQUEST = f"/?hidden=query Basic {BASIC} hidden-header hidden-body"


class Echo(Handler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        seen = f"{self.path} {self.headers['Authorization']} {self.headers['Key']} {body}"
        self.server.requests.append(seen)
        self.send(OK + b"\r\n" + seen.encode(), b"")


@pytest.fixture
def web():
    with web_server() as target:
        target.RequestHandlerClass = Echo
        url = f"http://user:hidden-password@{target.address}/?hidden=query"
        headers = {"Key": ["hidden-header"]}
        target.definition = {"HTTP": url, "Header": headers, "Body": "hidden-body", "Interval": "1s"}
        target.record = {"kind": "http", "target": url, "headers": headers, "body": "hidden-body", "interval": "1s"}
        yield target


def stored(server, **fields):
    with client.Client(server.endpoint) as etcd:
        return etcd.prefix(b"/witan/checks/", **fields)


def shows_secret(response):
    return any(b"hidden" in one.value or BASIC.encode() in one.value for one in response.kvs)


def assert_no_revision_has_a_secret(server):
    # A restore skips a billion revisions. No test writes 200 revisions before that gap, or after it.
    revisions = range(1, stored(server).header.revision + 1)
    for revision in {*revisions[:200], *revisions[-200:]}:
        assert not shows_secret(stored(server, revision=revision)), revision


def assert_probed(web):
    web.requests.clear()
    assert set(eventually(lambda: list(web.requests))) == {WHOLE_REQUEST}


def test_registration_stores_no_secret_and_is_not_rewritten(make_consul, web):
    members = make_consul(3)
    follower = next(server for server in members.servers if server is not consul_server.leader_of(members))
    in_catalog = {"Node": "host", "Address": "127.0.0.1", "Check": {"Name": "listed", "Definition": web.definition}}
    register(follower, "own", **web.definition)
    follower.put("/v1/catalog/register", in_catalog)
    output = f"HTTP GET http://{web.address}/: 200 OK Output: /?*** Basic *** *** ***"
    assert result(follower, "own") == result(follower, "listed") == ("passing", output)
    assert_probed(web)
    before = list(stored(follower).kvs)
    for server in members.servers:
        register(server, "own", **web.definition)
        assert web.definition.items() <= checks(server)["listed"]["Definition"].items()
    assert list(stored(follower).kvs) == before
    register(follower, "own", **web.definition | {"Header": {"Key": ["hidden-second"]}})
    eventually(lambda: "hidden-second" in str(web.requests))
    assert_no_revision_has_a_secret(follower)


@pytest.mark.accept
@pytest.mark.released
@pytest.mark.parametrize("at_quota", [False, True])
def test_upgrade_seals_the_stored_checks(make_consul, web, at_quota):
    with releases.previous_program():
        server = make_consul(1, "--max-feature-level=6")[0]
    register(server, "own", **web.definition)
    result(server, "own")
    session = server.put("/v1/session/create", {"Checks": ["own"]}).json["ID"]
    # Earlier releases have the whole URL in the output. The notes make the checks exceed one transaction.
    old = web.record | {"output": f"HTTP GET {web.record['target']}: 200 OK", "notes": "n" * 9000, "interval": "1h"}
    with client.Client(server.endpoint) as etcd:
        lease = etcd.call("LeaseGrant", TTL=600).ID
        for number in range(20):
            etcd.put(b"/witan/checks/old/%d" % number, json.dumps(old | {"status": "passing"}).encode(), lease=lease)
        if at_quota:
            etcd.call("Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=etcd.call("Status").header.member_id)
    assert all(b"hidden-header" in one.value for one in stored(server).kvs)
    restart(server)
    eventually(lambda: not shows_secret(stored(server)))
    assert [one.lease for one in stored(server).kvs] == [0] + [lease] * 20
    restart(server)
    assert_probed(web)
    assert server.get(f"/v1/session/info/{session}").json


def test_client_writes_headers_but_cannot_redirect_a_seal(make_consul, web):
    server = make_consul()[0]
    key = b"/witan/checks/host/raw"
    with client.Client(server.endpoint) as etcd, web_server() as other:
        etcd.put(key, json.dumps(web.record).encode())
        assert result(server, "raw")[0] == "passing"
        eventually(lambda: not shows_secret(stored(server)))
        assert_probed(web)
        moved = json.loads(etcd.value(key)) | {"target": f"http://{other.address}/"}
        etcd.put(key, json.dumps(moved).encode())
        eventually(lambda: "register the check again" in result(server, "raw")[1])
        assert other.requests == []
        etcd.put(key, json.dumps(moved | web.record).encode())
        assert_probed(web)


def test_key_of_a_node_does_not_redirect_a_seal(make_consul, web):
    server = make_consul()[0]
    server.put("/v1/catalog/register", {"Node": server.name, "Address": "127.0.0.2"})
    register(server, "own", **web.definition)
    assert_probed(web)


def test_copies_of_the_cluster_keep_the_secrets(make_consul, web, tmp_path):
    server, other = make_consul()[0], make_consul()[0]
    register(server, "own", **web.definition)
    snapshot, backup = server.get("/v1/snapshot").body, tmp_path / "backup"
    witan("backup", backup, "--endpoints", server.endpoint)
    exported = run_witan("export", "etcd", tmp_path / "export", code=0, endpoints=server.endpoint)
    assert "checks lose their secrets" in exported.stdout + exported.stderr
    server.stop()

    other.put("/v1/snapshot", snapshot)
    assert_probed(web)
    assert_no_revision_has_a_secret(other)
    other.stop()

    restored = consul_server.cluster(1, tmp_path / "restored")
    member = restored[0]
    witan("restore", backup, "--hold-writes=1ms", "--data-dir", member.data_dir, "--name", member.name,
          "--initial-cluster", member.initial_cluster, "--initial-cluster-token", member.options.token)
    with restored:
        assert_probed(web)


def test_agent_publishes_no_secret(make_consul, web, tmp_path):
    server = make_consul()[0]
    agent = Agent("a1", tmp_path / "a1", server.endpoint)
    try:
        register(agent.start().wait_ready(), "own", **web.definition)
        assert result(server, "own")[0] == "passing"
        assert_probed(web)
        assert_no_revision_has_a_secret(server)
    finally:
        agent.dispose()
