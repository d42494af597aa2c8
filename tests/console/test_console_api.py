"""The calls below /ui/api/ on both ports: rights, limits, and foreign pages. test_console.py has the browser."""

import concurrent.futures
import json
import re
import socket
import urllib.parse

import pytest

import client
import consul_server
import harness
import zk_client as zk
from clients.console_calls import ask, b64, decoded, put
from scenes import access
from waiting import eventually

SECRET = b"/secret/locks"


CALLS = [
    ("visitor", {}),
    ("login", {"user": "nobody", "password": ""}),
    ("cluster", {}),
    ("load", {}),
    ("folder", {"prefix": b64(b"/")}),
    ("folder", {"prefix": b64(SECRET + b"/")}),
    ("search", {"text": b64(b"e"), "values": True}),
    ("list", {}),
    ("records", {}),
    ("history", {"key": b64(SECRET)}),
    ("count", {"prefix": b64(SECRET)}),
    ("deleted", {"prefix": b64(b"/sec")}),
    ("restore", {"prefix": b64(b"/sec"), "deleted": 2}),
    ("write", put(SECRET, b"changed")),
    ("write", {"changes": [{"key": b64(SECRET), "delete": True}]}),
    ("write", {"changes": [{"prefix": b64(b"/sec"), "counted_at": 10**9}]}),
    ("write", put(b"/consul/own") | {"conditions": [{"key": b64(SECRET), "exists": True}]}),
    *(("recipes", {"kind": kind}) for kind in ("locks", "groups", "queues", "placements", "configurations")),
    ("services", {}),
    ("nodes", {}),
    ("instances", {"node": "secret"}),
    ("end_session", {"kind": "zookeeper", "id": "1"}),
    *(("access", {"kind": kind}) for kind in ("users", "roles", "tokens", "policies")),
    ("intentions", {}),
    ("datacenters", {}),
    ("instances", {"service": "web"}),
    *(("sessions", {"kind": kind}) for kind in ("etcd", "zookeeper", "consul")),
    ("logout", {}),  # last, because it ends a login to the console
]


def store_secrets(etcd):
    lease = etcd.call("LeaseGrant", TTL=600).ID
    etcd.put(b"/second", b"secret")
    etcd.delete(b"/second")
    etcd.put(SECRET, b"secret")
    etcd.put(b"%s/%x" % (SECRET, lease), lease=lease)
    etcd.put(b"/secret/group/%x" % lease, b"secret\n", lease=lease)
    for marker in (b"state/tasks/a", b"state/history", b"view/definition"):
        etcd.put(b"/secret/" + marker)


def check_that_secrets_are_kept(address, token, etcd):
    for name, body in CALLS:
        answer = ask(address, name, body, token)
        assert b"secret" not in decoded(answer), (name, body)
        assert answer.status == 403 or name not in ("load", "history", "count", "write", "end_session"), (name, body)
    assert etcd.value(SECRET) == b"secret"


def test_table_of_calls_has_every_endpoint():
    source = (harness.REPOSITORY / "src/api/console/console.cc").read_text()
    assert set(re.findall(r'\{"(\w+)", \w+\}', source)) == {name for name, _ in CALLS}


def test_no_call_shows_or_changes_a_key_without_the_right(tmp_path):
    with access.secured(tmp_path, f"--audit-log={tmp_path}/audit") as callers:
        server, root = callers.server, callers.root
        store_secrets(root)
        root.consul("PUT", "catalog/register", {"Node": "secret", "Address": "::1", "Service": {"Service": "web"}})
        root.consul("PUT", "session/create", {"Name": "secret", "Node": "secret", "Checks": []})
        root.consul("PUT", "connect/intentions/exact?source=secret&destination=web", {"Action": "deny"})
        root.add_user("secret", SECRET)
        alice = callers.new("alice", b"/consul/")
        for address in (server.endpoint, server.consul_listen):
            for token in (
                None,
                alice.token,
                callers.consul_token(f"t{address[-5:]}", 'key "a" { policy = "read" }').token,
            ):
                check_that_secrets_are_kept(address, token, root)
        shown = {
            name
            for name, body in CALLS
            if name != "write" and b"secret" in decoded(ask(server.consul_listen, name, body, root.token))
        }
        without_secrets = {"visitor", "login", "cluster", "count", "write", "services", "datacenters", "end_session"}
        assert shown == {name for name, _ in CALLS} - without_secrets - {"restore", "logout"}

        assert ask(server.endpoint, "cluster").status == 403
        assert ask(server.endpoint, "write", put(b"/consul/own"), alice.token).json["succeeded"]
        root.revoke("alice")
        assert ask(server.endpoint, "write", put(b"/consul/own"), alice.token).status == 403
        assert ask(server.endpoint, "visitor", token="forged").status == 401

        def outcomes():
            records = map(json.loads, (tmp_path / "audit").read_text().splitlines())
            return [one["outcome"] for one in records if one["api"] == "console" and one.get("target") == "/consul/own"]

        eventually(lambda: outcomes()[-2:] == ["done", "denied"])
        assert re.search(r'"operation":"history".*"target":"/secret/locks"', (tmp_path / "audit").read_text())


def test_acl_of_a_znode_hides_its_lock(tmp_path):
    def locks_for(caller):
        return decoded(ask(caller.server.endpoint, "recipes", {"kind": "locks"}, caller.token))

    with access.secured(tmp_path) as callers:
        alice, bob = callers.new("alice", b"/"), callers.new("bob", b"/")
        with alice.zookeeper() as owner:
            only_alice = [zk.Acl(31, "auth", "")]
            owner.value(zk.create("/zk"))
            owner.value(zk.create("/zk/lock-", b"secret", only_alice, flags=3))  # ephemeral and sequential
            assert b"secret" in locks_for(alice)
            for name, body in (call for call in CALLS if call[0] != "write"):
                assert b"secret" not in decoded(ask(callers.server.endpoint, name, body, bob.token)), name

            # A survey outlives the lock if the tree is large enough.
            for start in range(0, 20_000, 100):
                callers.root.call("Txn", success=[{"request_put": {"key": b"%d" % (start + n)}} for n in range(100)])
            owner.value(zk.create("/other"))
            owner.value(zk.create("/other/lock-0000000009", b"hidden", only_alice, flags=1))
            eventually(lambda: b"hidden" in locks_for(alice))
            owner.value(zk.delete("/other/lock-0000000009"))
            assert b"hidden" not in locks_for(bob)


def test_consul_port_without_access_control_has_only_consuls_keys(make_consul):
    server = make_consul()[0]
    with client.Client(server.endpoint) as etcd:
        store_secrets(etcd)
        check_that_secrets_are_kept(server.consul_listen, None, etcd)
    assert ask(server.consul_listen, "write", put(b"/consul/a", b"b")).json["succeeded"]
    assert server.get("/v1/kv/a?raw").text == "b"
    assert ask(server.endpoint, "history", {"key": b64(SECRET)}).json["versions"][0]["value"] == b64(b"secret")


def test_connections_of_agents_have_no_console(subject):
    for port in (subject[0].client_port, subject[0].peer_port):
        with socket.create_connection(("127.0.0.1", port.number), 20) as agent:
            agent.sendall(b"\xffwitan-registry/1\r\n\r\nPOST /ui/api/folder HTTP/1.1\r\nContent-Length: 0\r\n\r\n")
            assert agent.makefile("rb").readline().startswith(b"HTTP/1.1 404")


def test_state_of_consuls_locks_cannot_be_changed(make_consul):
    server = make_consul()[0]
    session = server.put("/v1/session/create").json["ID"]
    for body in (
        put(b"/witan/sessions/x"),
        {"changes": [{"key": b64(b"/witan/sessions/" + session.encode()), "delete": True}]},
        {"changes": [{"prefix": b64(b"/witan/sessions/"), "counted_at": 10**9}]},
    ):
        assert ask(server.endpoint, "write", body).status == 403
    everything = {"changes": [{"prefix": b64(b"/witan/"), "counted_at": 10**9}]}
    assert not ask(server.endpoint, "write", everything).json["succeeded"]
    assert len(server.get("/v1/session/list").json) == 1


def test_foreign_pages_are_refused_and_own_pages_have_a_policy(make_consul):
    server = make_consul(1, "--console-hosts=witan.example")[0]
    assert f"the console is at http://{server.endpoint}/ui/" in server.output.text()
    for address in (server.endpoint, server.consul_listen):
        assert ask(address, "visitor", Origin=f"http://{address}").status == 200
        assert ask(address, "visitor", Origin="https://witan.example", Host="witan.example").status == 200
        for headers in (
            {"Origin": "http://evil.example"},
            {"Origin": "null"},
            {"Origin": "http://evil.example:1", "Host": "evil.example:1"},
        ):
            assert ask(address, "write", put(b"/consul/a"), **headers).status == 403
        assert consul_server.call(address, "GET", "/ui/api/write").status == 405
        index = consul_server.call(address, "GET", "/ui/")
        assert "default-src 'none'" in index.headers["Content-Security-Policy"] and "main.js" in index.text
        for path in ("/ui", "/ui/dc1/services", "/ui/other"):
            target = consul_server.call(address, "GET", path).headers["Location"]
            assert urllib.parse.urljoin("/proxy" + path, target) == "/proxy/ui/"


@pytest.mark.parametrize(
    "body",
    [
        "{",
        "[]",
        '{"changes": 1}',
        '{"changes": [{"key": "!"}]}',
        '{"changes": [{"key": ""}]}',
        {"changes": put(b"k")["changes"] * 2},
        put(b"k", b"v" * 1_600_000),
    ],
    ids=lambda body: str(body)[:30],
)
def test_bad_write_gets_its_reason(subject, body):
    answer = ask(subject[0].endpoint, "write", body)
    assert answer.status == 400 and json.loads(answer.body)["error"]


def test_console_can_be_switched_off_and_its_member_still_reports(make_cluster):
    cluster = make_cluster(3, start=False)
    cluster[1].options = harness.Options(extra=("--console=false",))
    cluster.start()
    assert consul_server.call(cluster[1].endpoint, "GET", "/ui/").status == 404
    assert "the console is at" not in cluster[1].output.text()
    status = eventually(
        lambda: (seen := ask(cluster[0].endpoint, "cluster").json["status"])["verdict"] == "healthy" and seen
    )
    assert all(member["witan_version"] for member in status["members"])


@pytest.mark.threads
def test_members_stop_cleanly_while_pages_are_open(make_consul):
    cluster = make_consul(3, "--api-threads=2")

    def keep_asking(address):
        answers = 0
        while True:
            for name, body in CALLS:
                try:
                    answers += ask(address, name, body).status == 200
                except (OSError, consul_server.http.client.HTTPException):
                    return answers

    addresses = [address for server in cluster.servers for address in (server.endpoint, server.consul_listen)]
    with concurrent.futures.ThreadPoolExecutor(len(addresses)) as pool:
        askers = [pool.submit(keep_asking, address) for address in addresses]
        try:
            eventually(lambda: ask(addresses[0], "visitor").json["revision"] > 30, 60)
        finally:
            for server in cluster.servers:
                server.stop()
        assert all(asker.result() > 0 for asker in askers)
    assert [server.process.returncode for server in cluster.servers] == [0, 0, 0]
