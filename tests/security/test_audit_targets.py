"""Each line of the audit log names what its request has changed, or was denied."""

import json

import pytest

import zk_client as zk
from scenes import access
from waiting import eventually

SECRET = "5ec2e700-0000-4000-8000-000000000000"


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("audit")
    with access.secured(directory, f"--audit-log={directory}/audit") as made:
        made.log = directory / "audit"
        yield made


def assert_logged(callers, operation, target, outcome="done"):
    def last_line():
        records = map(json.loads, callers.log.read_text().split("\n")[:-1])
        return [(one["target"], one["outcome"]) for one in records if one["operation"] == operation][-1:]

    assert eventually(last_line) == [(target, outcome)]


@pytest.mark.parametrize(("method", "path", "body", "target"), [
    ("PUT", "txn", [{"KV": {"Verb": "set", "Key": "a"}},
                    {"Node": {"Verb": "set", "Node": {"Node": "n", "Address": "10.0.0.1"}}}], "a n"),
    ("PUT", "agent/service/register", {"name": "web", "ID": "web-1"}, "web web-1"),
    ("PUT", "agent/check/register", {"Name": "disk", "TTL": "1h", "Notes": SECRET}, "disk"),
    ("PUT", "catalog/register", {"Node": "h", "Address": "10.0.0.2", "Service": {"Service": "db"}}, "h db"),
    ("PUT", "catalog/deregister", {"Node": "h", "ServiceID": "db"}, "h db"),
    ("PUT", "connect/intentions/exact?source=a&destination=b", {"Action": "allow"}, "a b"),
    ("POST", "connect/intentions", {"SourceName": "c", "DestinationName": "d", "Action": "deny"}, "c d"),
    ("PUT", "config", {"Kind": "service-defaults", "Name": "web"}, "service-defaults web"),
    ("POST", "query", {"Name": "near", "Service": {"Service": "db"}}, "db near"),
    ("PUT", "acl/role", {"Name": "ops"}, "ops"),
    ("GET", "snapshot", None, ""),
])
def test_consul(callers, method, path, body, target):
    assert callers.root.consul(method, path, body).status == 200
    assert_logged(callers, f"{method} /v1/{path.split('?')[0]}", target)


def test_consul_names_new_ids_and_no_values(callers):
    session = callers.root.consul("PUT", "session/create", {"Name": "job"}).json["ID"]
    assert_logged(callers, "PUT /v1/session/create", f"{session} job")
    accessor = callers.root.consul("PUT", "acl/token", {"SecretID": SECRET}).json["AccessorID"]
    assert_logged(callers, "PUT /v1/acl/token", accessor)
    callers.root.consul("PUT", "kv/a", {"Name": SECRET})
    assert_logged(callers, "PUT /v1/kv/", "a")


def test_etcd(callers):
    root, nobody = callers.root, callers.nobody
    assert_logged(callers, "LeaseGrant", f"{root.call('LeaseGrant', TTL=60).ID:x}")
    root.call("DeleteRange", key=b"/a/", range_end=b"/a0")
    assert_logged(callers, "DeleteRange", "/a/*")
    nobody.refusal("Compact", revision=100)
    assert_logged(callers, "Compact", "100", "denied")
    assert nobody.refusal("UserChangePassword", name="root", password=SECRET) == access.NO_USER
    assert_logged(callers, "UserChangePassword", "root", "denied")
    nobody.refusal("Txn", compare=[{"key": b"/compared"}], success=[{"request_range": {"key": b"/read"}}])
    assert_logged(callers, "Txn", "/compared /read", "denied")
    access.run("etcdctl", "watch", "/a/", "--prefix", "--endpoints", callers.server.endpoint)
    assert_logged(callers, "Watch", "/a/*", "denied")
    root.call("Alarm", action="DEACTIVATE", alarm="NOSPACE")
    assert_logged(callers, "Alarm", "DEACTIVATE NOSPACE 0")


def test_zookeeper(callers):
    with callers.nobody.zookeeper() as connection:
        connection.value(zk.multi_read([zk.get_data("/a"), zk.get_data("/b")]))
        assert_logged(callers, "read", "/a /b", "denied")
    with callers.root.zookeeper() as connection:
        connection.value(zk.create("/held", flags=zk.EPHEMERAL))
        session = callers.root.call("Range", key=b"/held").kvs[0].lease
        connection.value(zk.close_session())
        assert_logged(callers, "closeSession", hex(session))
