"""Fills a server with every kind of data, and reads all of the data back through the three APIs.

Nothing depends on the date: history is not compacted by age, leases count from the start, TTL znodes have a child.
"""

import base64
import contextlib
import json
import re

import consul_server
import harness
import zk_client as zk
from clients.commands import run_witan
from waiting import eventually

DAY_MS = 86_400_000
FLAGS = ("--auto-compaction=0", f"--zookeeper-max-session-ms={DAY_MS}", "--zookeeper-container-check-ms=200")
USER = "bob:fixture"
LEVEL_OF_BINDING_ACLS = 14
CONSUL_READS = ("kv/?recurse", "session/list", "health/checks/web", "catalog/service/db", "agent/services")


def ctl(server, *words, stdin=""):
    done = harness.etcdctl(server.endpoint, "-w", "json", *map(str, words), stdin=stdin)
    assert done.code == 0, done.err
    return json.loads(done.out) if done.out.startswith("{") else None


def log_in(server):
    connection = zk.connect(server.zookeeper_listen, timeout_ms=DAY_MS)
    connection.value(zk.auth("digest", USER.encode()))
    return connection


def fill_keys(server, part):
    for i in range(12):
        ctl(server, "put", f"{part}/key{i % 4}", f"value {i}")
    ctl(server, "put", f"{part}/bytes", stdin="".join(map(chr, range(256))))
    ctl(server, "put", f"{part}/größe", "")
    ctl(server, "del", f"{part}/key1")
    ctl(server, "txn", stdin=f'version("{part}/key0") = "3"\n\nput {part}/t1 a\ndel {part}/key2\n\n\n')
    for name in ("kept", "revoked"):
        lease = f"{ctl(server, 'lease', 'grant', 9_000_000)['ID']:x}"
        ctl(server, "put", f"{part}/{name}", "x", "--lease", lease)
    ctl(server, "lease", "revoke", lease)


def fill_znodes(server, part):
    """Returns the id and the password of the session."""
    root, bob = f"/{part}", zk.Acl(31, "digest", zk.digest_id(USER))
    with log_in(server) as connection:
        for request in (
            zk.create(root),
            zk.create(f"{root}/null", None),
            zk.create(f"{root}/secret", acls=[bob]),
            zk.create(f"{root}/shared"),
            zk.set_acl(f"{root}/shared", [bob, zk.Acl(zk.READ, "ip", "127.0.0.0/8")]),
            zk.set_data(f"{root}/shared", b"second"),
            zk.create(f"{root}/queue"),
            *[zk.create(f"{root}/queue/n", flags=zk.SEQUENTIAL)] * 3,
            zk.delete(f"{root}/queue/n0000000002"),
            zk.create(f"{root}/ephemeral", flags=zk.EPHEMERAL),
            zk.create_container(f"{root}/container"),
            zk.create(f"{root}/container/child"),
            zk.create_ttl(f"{root}/ttl", 2000),
            zk.create(f"{root}/ttl/child"),
            zk.create(f"/zookeeper/quota{root}"),
            zk.create(f"/zookeeper/quota{root}/zookeeper_limits", b"count=100,bytes=-1"),
        ):
            connection.value(request)
        return [connection.session, connection.password.hex()]


def fill_registry(server, part):
    server.put(f"/v1/kv/{part}/flagged?flags=42", b"\0\xff")
    checks = [{"CheckID": f"{part}-{name}", "TTL": "24h"} for name in ("up", "warn")]
    server.put("/v1/agent/service/register", {"Name": "web", "ID": part, "Port": 80, "Tags": [part], "Checks": checks})
    server.put(f"/v1/agent/check/pass/{part}-up?note=fine")
    server.put(f"/v1/agent/check/warn/{part}-warn")
    server.put("/v1/catalog/register", {"Node": part, "Address": "127.0.0.8", "Service": {"Service": "db"}})
    for name, fields in (("timed", {"TTL": "24h", "Behavior": "delete"}), ("plain", {})):
        session = server.put("/v1/session/create", {"Name": name, **fields}).json["ID"]
        assert server.put(f"/v1/kv/{part}/{name}?acquire={session}", b"held").json


def history(server, first, last, *login):
    events = []
    words = ("-w", "json", "watch", "--prefix", "", "--prev-kv", f"--rev={first}", *login)
    with harness.RunningCtl(server.endpoint, *words) as run:
        while not events or events[-1]["kv"]["mod_revision"] < last:
            events += json.loads(run.line(30))["Events"] or []
    return [event for event in events if event["kv"]["mod_revision"] <= last]


def tree(connection, path):
    data, stat = connection.value(zk.get_data(path))
    acls, _ = connection.value(zk.get_acl(path))
    found = {path: {"data": zk.buffer(data).hex(), "stat": list(stat), "acl": zk.vector(acls, zk.acl).hex()}}
    for name in connection.value(zk.get_children(path)):
        found |= tree(connection, f"{path}/{name}")
    return found


def without_new_fields(got, expected):
    if isinstance(got, dict) and isinstance(expected, dict):
        if got.get("TaggedAddresses", {}) is None and expected.get("TaggedAddresses") == {}:
            got = got | {"TaggedAddresses": {}}  # null is a corrected result
        return {name: without_new_fields(got[name], expected[name]) for name in got.keys() & expected.keys()}
    if isinstance(got, list) and isinstance(expected, list) and len(got) == len(expected):
        return list(map(without_new_fields, got, expected, strict=True))
    return got


@contextlib.contextmanager
def as_root(server):
    """Yields the flags with which etcdctl may read protected znodes, although access control stays off."""
    def auth(*words, **options):
        eventually(lambda: run_witan("auth", *words, "--endpoints", server.endpoint, **options).returncode == 0)

    level = re.search(r"\nwitan_feature_level (\d+)", consul_server.call(server.endpoint, "GET", "/metrics").text)
    if level is None or int(level[1]) < LEVEL_OF_BINDING_ACLS:
        yield ()
        return
    auth("trial", "start")
    auth("user", "add", "reader", "--role", "root", "--password-file", "-", stdin="fixture")
    yield ("--user=reader:fixture",)
    auth("user", "delete", "reader")
    auth("trial", "stop")


def dump(server, facts):
    with as_root(server) as login:
        keys = ctl(server, "get", "", "--from-key", *login)["kvs"]
        oldest = ctl(server, "get", "", "--from-key", "--rev", facts["compacted"], *login)["kvs"]
        events = history(server, facts["compacted"] + 1, facts["revision"], *login)
    kept = sorted({key["lease"] for key in keys if b"/kept" in base64.b64decode(key["key"])})
    leases = [ctl(server, "lease", "timetolive", "--keys", f"{lease:x}") for lease in kept]
    with log_in(server) as connection:
        znodes = tree(connection, "/snap") | tree(connection, "/log") | tree(connection, "/zookeeper/quota")
    return {
        "history": events,
        "keys": keys,
        "oldest": oldest,
        "leases": [[lease["id"], lease["granted-ttl"], sorted(lease["keys"])] for lease in leases],
        "znodes": znodes,
    } | {path: server.get(f"/v1/{path}").json for path in CONSUL_READS if facts["consul"]}
