"""One client must not block others: idle connections, and clients that request much data and do not read it."""

import contextlib
import re
import socket
import time

import grpc
import pytest

import client
import h2raw
import harness
import protos
import zk_client as zk
import zookeeper_server

rpc = protos.rpc

pytestmark = pytest.mark.skipif(
    harness.subject_kind() != "witan", reason="checks limits of witan")

FILES = 256
CHILDREN = 50_000
MANY = b"/many/"
LEASED = 200_000


class _FewFiles(zookeeper_server.WitanZooKeeper):
    """A server that can open at most FILES files and connections."""

    def argv(self):
        return ["/usr/bin/prlimit", f"--nofile={FILES}:{FILES}", *super().argv()]


def _silent(endpoint, count):
    host, port = endpoint.rsplit(":", 1)
    return [socket.create_connection((host, int(port)), timeout=10) for _ in range(count)]


def _closed(connection, deadline):
    connection.settimeout(max(0.01, deadline - time.monotonic()))
    try:
        return connection.recv(1) == b""
    except ConnectionResetError:
        return True
    except TimeoutError:
        return False


def _value(server, key):
    with client.Client(server.endpoint) as c:
        return c.value(key)


def _in_time(ask, timeout_s=10):
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            return ask()
        except (grpc.RpcError, zk.Closed, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def test_idle_connections_do_not_exhaust_file_descriptors(tmp_path):
    """More connections than file descriptors on every port: the member can still write logs and snapshots, and closes
    idle connections."""
    options = zookeeper_server.Options(snapshot_entries=20)
    with harness.Cluster("witan", 1, tmp_path, options, _FewFiles) as cluster, contextlib.ExitStack() as stack:
        server = cluster[0]
        c = stack.enter_context(client.Client(server.endpoint))
        c.put(b"a", b"0")
        silent = []
        for endpoint in (server.endpoint, server.zookeeper_endpoint, server.peer_port.address):
            silent += [stack.enter_context(s) for s in _silent(endpoint, FILES)]
        opened = time.monotonic()
        for i in range(200):  # writes ten snapshots, each to a new file
            c.put(b"a", b"%d" % i)
        assert server.running()
        assert server.output.wait_for("raise the limit of open files", 5)
        deadline = opened + 25
        left = sum(not _closed(s, deadline) for s in silent)
        assert left == 0, f"{left} idle connections are still open"
        # The server closes a connection completely two seconds after it has closed its own side.
        assert _in_time(lambda: _value(server, b"a")) == b"199"
        with _in_time(lambda: zk.connect(server.zookeeper_endpoint)) as session:
            assert session.error(zk.exists("/a")) == zk.NO_NODE


def _memory_mib(server):
    with open(f"/proc/{server.pid}/status", encoding="ascii") as status:
        return int(re.search(r"VmRSS:\s+(\d+) kB", status.read()).group(1)) // 1024


@pytest.fixture
def crowded(tmp_path):
    """A server with a node that has many children."""
    with harness.Cluster("witan", 1, tmp_path, zookeeper_server.Options(), zookeeper_server.WitanZooKeeper) as cluster:
        with zk.connect(cluster[0].zookeeper_endpoint) as c:
            assert c.error(zk.create("/many")) == zk.OK
            for first in range(0, CHILDREN, 1000):
                names = (f"/many/child-of-many-{i:010d}" for i in range(first, first + 1000))
                assert c.error(zk.multi([zk.create(name) for name in names])) == zk.OK
        yield cluster[0]


def _live_beside(server, hog_socket):
    """While one client requests much data and reads nothing, others are served quickly, and the member stops in
    time."""
    before = _memory_mib(server)
    slowest = 0
    with client.Client(server.endpoint) as etcd, zk.connect(server.zookeeper_endpoint) as session:
        for i in range(100):
            began = time.monotonic()
            etcd.put(b"a", b"%d" % i)
            assert session.error(zk.exists("/many")) == zk.OK
            slowest = max(slowest, time.monotonic() - began)
            time.sleep(0.02)
    grown = _memory_mib(server) - before
    assert slowest < 1, f"a write and a read took {slowest:.1f} s"
    assert grown < 150, f"the memory grew by {grown} MiB"
    assert hog_socket.fileno() >= 0
    began = time.monotonic()
    server.stop()
    assert time.monotonic() - began < 8
    assert server.process.returncode == 0


def test_session_that_does_not_read(crowded):
    with zk.connect(crowded.zookeeper_endpoint) as hog:
        packets = b"".join(hog.pack(zk.get_children("/many")) for _ in range(250))
        hog.send_bytes(packets)
        _live_beside(crowded, hog.socket)


def test_unread_large_ranges(crowded):
    everything = rpc.RangeRequest(key=MANY, range_end=client.prefix_end(MANY)).SerializeToString()
        # Use large flow control windows, so that they do not hold the responses back.
    settings = b"\0\4\x7f\xff\xff\xff"
    with h2raw.Connection(crowded.endpoint, settings) as hog:
        for stream in range(1, 4000, 2):
            hog.call(stream, b"/etcdserverpb.KV/Range", h2raw.message(everything))
        _live_beside(crowded, hog.socket)


def test_clients_can_delete_above_the_memory_quota(tmp_path):
    """Above --memory-quota, writes that need memory are refused in both APIs. New sessions and deletes still work, and
    after the deletes all writes work again."""
    options = zookeeper_server.Options(quota_bytes=8 << 20)
    with harness.Cluster("witan", 1, tmp_path, options, zookeeper_server.WitanZooKeeper) as cluster:
        server = cluster[0]
        with client.Client(server.endpoint) as c:
            with pytest.raises(grpc.RpcError) as refused:
                for i in range(1000):
                    c.put(b"/full/%d" % i, bytes(100_000))
            assert client.code_and_text(refused.value)[0] == "RESOURCE_EXHAUSTED"
        server.kill()
        server.start().wait_ready()
        with zk.connect(server.zookeeper_endpoint) as session, client.Client(server.endpoint) as c:
            assert session.error(zk.create("/more", bytes(1000))) != zk.OK
            for name in session.value(zk.get_children("/full")):
                assert session.error(zk.delete(f"/full/{name}")) == zk.OK
            assert _in_time(lambda: c.put(b"/again", b"1"))
            assert session.error(zk.create("/more", bytes(1000))) == zk.OK


def _leased(c, lease, keys):
    for first in range(0, keys, 100):
        puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"/leased/%07d" % i, lease=lease))
                for i in range(first, first + 100)]
        yield c.begin("Txn", success=puts)


def test_the_end_of_a_lease_with_many_keys(tmp_path):
    """It goes in slices: no write waits for all of it, and whoever asked for it hears when all keys are gone."""
    with harness.Cluster("witan", 1, tmp_path) as cluster, client.Client(cluster[0].endpoint, 60) as c:
        c.call("LeaseGrant", ID=7, TTL=3600)
        for put in list(_leased(c, 7, LEASED)):
            assert put.result().succeeded
        began = time.monotonic()
        revoked = c.begin("LeaseRevoke", ID=7)
        waits = []
        while not revoked.done():
            put = time.monotonic()
            c.put(b"/mine", b"%d" % len(waits))
            waits.append(time.monotonic() - put)
        took = time.monotonic() - began
        assert revoked.result().header.revision >= 1
        assert c.prefix(b"/leased/", count_only=True).count == 0
        print(f"the end took {took:.3f} s, the longest of {len(waits)} puts {max(waits):.3f} s")
        assert max(waits) < took / 2, f"a put took {max(waits):.3f} of the {took:.3f} s that the end took"
