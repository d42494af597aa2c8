"""The load from which the compiler learns the hot paths of the release archive (tools/portable_build.py).

It imitates applications on all three APIs, with many keys, values of mixed sizes, watches and sessions. Only the
counts of branches matter, so slow clients will do. The loads of builds.py must stay out, because they judge the result.
"""

import contextlib
import http.client
import json
import random
import socket
import tempfile
from typing import Any

import _servers  # noqa: F401 (sets the path of the modules below)

import client
import consul_server
import harness
import zk_client as zk

ROUNDS = 240
BATCHES = (1, 1, 1, 1, 8, 60)  # requests at a time, because a server takes other paths for a lone request
KEYS = 3000
chance = random.Random(1)


def value() -> bytes:
    return chance.randbytes(chance.choice((10, 60, 60, 400, 400, 3000)))


def etcd_requests(lease: int) -> list[tuple[str, dict[str, Any]]]:
    key, other = (f"/registry/{number % 30}/{number}".encode() for number in chance.sample(range(KEYS), 2))
    creation = {"compare": [{"key": other, "target": "MOD", "mod_revision": 0}],
                "success": [{"request_put": {"key": other, "value": value(), "lease": lease}}],
                "failure": [{"request_range": {"key": other}}]}
    rarer: list[tuple[str, dict[str, Any]]] = [
        ("Txn", creation), ("DeleteRange", {"key": other}), ("Range", {"key": other}),
        ("Range", {"key": other, "range_end": b"/registry0", "limit": 10})]
    return [("Put", {"key": key, "value": value()}), ("Range", {"key": key, "serializable": chance.random() < 0.3}),
            chance.choice(rarer)]


def use_etcd(server: consul_server.ConsulServer) -> None:
    with client.Client(server.endpoint, 60) as etcd, etcd.watch() as watches:
        watches.create(b"/registry/1", range_end=b"/registry/2", prev_kv=True)
        lease = etcd.call("LeaseGrant", TTL=600).ID
        for _ in range(ROUNDS):
            for batch in zip(*(etcd_requests(lease) for _ in range(chance.choice(BATCHES))), strict=True):
                for call in [etcd.begin(method, **fields) for method, fields in batch]:
                    call.result()
            etcd.keep_alive(lease)
        etcd.call("Compact", revision=etcd.call("LeaseRevoke", ID=lease).header.revision)


def zookeeper_requests(root: str) -> list[zk.Request]:
    path = f"{root}/{chance.getrandbits(64)}"
    return [zk.create(path, value(), flags=chance.choice((zk.PERSISTENT, zk.EPHEMERAL))), zk.get_data(path, watch=True),
            zk.set_data(path, value(), 0), zk.exists(path), zk.set_data(path, value()), zk.get_data(path),
            zk.multi([zk.check(path, 2), zk.set_data(path, value())]), zk.get_children(path), zk.delete(path)]


def use_zookeeper(server: consul_server.ConsulServer) -> None:
    with zk.connect(server.zookeeper_listen, 60) as session:
        root = session.value(zk.create(f"/{server.name}"))
        for _ in range(ROUNDS):
            for batch in zip(*(zookeeper_requests(root) for _ in range(chance.choice(BATCHES))), strict=True):
                session.send(*batch)
                if failed := [reply for reply in (session.reply() for _ in batch) if reply.err]:
                    raise RuntimeError(f"ZooKeeper's API answers {failed[0]}")


def use_consul(server: consul_server.ConsulServer) -> None:
    link, dns = http.client.HTTPConnection(server.consul_listen, timeout=60), socket.socket(type=socket.SOCK_DGRAM)

    def call(path: str, body: bytes | None = None) -> None:
        link.request("GET" if body is None else "PUT", f"/v1/{path}", body)
        answer = link.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise RuntimeError(f"Consul's API answers {text!r} for {path}")

    with contextlib.closing(link), dns:
        dns.settimeout(60)
        for number in range(3 * ROUNDS):
            folder, service, node = f"kv/config/{number % 100}/", f"web{number % 10}", number % 50
            instance = {"Node": f"a{node}", "Address": f"127.0.1.{node}", "Service": {"Service": service, "Port": 80}}
            call("catalog/register", json.dumps(instance).encode())
            call(f"{folder}{number}", value())
            for path in (f"{folder}{number}", f"{folder}{number}?stale", f"{folder}{number % 100}", f"{folder}?recurse",
                         f"health/service/{service}?passing"):
                call(path)
            name = b"".join(bytes([len(label)]) + label.encode() for label in (service, "service", "consul", ""))
            query = bytes.fromhex("0001 0100 0001 0000 0000 0000") + name + bytes.fromhex("0001 0001")  # one of type A
            dns.sendto(query, ("127.0.0.1", server.dns_port.number))
            dns.recv(4096)


def train(members: int, *flags: str) -> None:
    # The long timeout keeps a busy build machine from causing an election, which would fail requests.
    settings = harness.Options(election_ms=5000, snapshot_entries=10_000, extra=flags)
    with (
        tempfile.TemporaryDirectory() as folder,
        harness.Cluster("witan", members, folder, settings, consul_server.ConsulServer) as cluster,
    ):
        for server in cluster.servers:
            for use in (use_etcd, use_zookeeper, use_consul):
                use(server)
        cluster[0].stop()
        cluster[0].start().wait_ready()  # reads its snapshot and its log
        for server in cluster.servers:
            server.stop()  # only an orderly end writes the counts


if __name__ == "__main__":
    train(1)
    train(1, "--api-threads", "3")
    train(3)
