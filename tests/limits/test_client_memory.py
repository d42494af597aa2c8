"""The budget for clients: what fits into a small member, and how users share it across the APIs."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

import consul_server
import harness
import zk_client as zk
from client import Client
from clients.metrics_page import metrics
from scenes import access
from waiting import eventually

WATCH_MEMORY = 'witan_client_memory_bytes{use="watches"}'
WAITING = 'witan_waiting_requests{cause="memory"}'


class HalfGibibyteServer(consul_server.ConsulServer):
    """Sees a limit of 512 MiB in a mount namespace of its own. The kernel does not enforce the limit."""

    def argv(self):
        script = ("mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && "
                  f'echo {512 << 20} | tee memory.max > memory/memory.limit_in_bytes && exec "$@"')
        return ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "-", *super().argv()]


def watch(session, name, count):
    """Sets watches of 4 KiB each."""
    for first in range(0, count, 100):
        session.value(zk.set_watches2(0, persistent=[f"/{name}/{first + i:03950}" for i in range(100)]))


def test_small_member_lends_its_free_memory_to_watches_and_listings(tmp_path):
    with harness.Cluster("witan", 1, tmp_path, harness.Options(), HalfGibibyteServer) as cluster:
        server = cluster[0]
        with Client(server.endpoint) as etcd, zk.connect(server.zookeeper_listen, timeout_ms=40_000) as session:
            for number in range(100):
                etcd.put(b"/consul/many/%d" % number, bytes(512 << 10))
            watch(session, "cache", 10_000)
            assert len(server.get("/v1/kv/many?recurse").json) == 100


def test_streamed_lists_wait_for_memory(tmp_path):
    with consul_server.cluster(1, tmp_path, "--client-memory", "16MiB") as cluster, Client(cluster[0].endpoint) as etcd:
        for first in range(0, 10_000, 100):
            puts = [{"request_put": {"key": b"/p/%05d" % n, "value": bytes(400)}} for n in range(first, first + 100)]
            etcd.call("Txn", success=puts)
        stream = etcd.channel.unary_stream("/etcdserverpb.KV/RangeStream")
        calls = [stream(b"\x0a\x03/p/\x12\x03/p0", timeout=120) for _ in range(40)]
        with ThreadPoolExecutor(len(calls)) as pool:
            assert min(pool.map(lambda call: sum(map(len, call)), calls)) > 10_000 * 400


def test_path_that_many_clients_watch_counts_once(tmp_path):
    flags = ("--client-memory", "16MiB", "--api-threads", "1")
    with consul_server.cluster(1, tmp_path, *flags) as cluster, contextlib.ExitStack() as stack:
        for _ in range(10):
            watch(stack.enter_context(zk.connect(cluster[0].zookeeper_listen)), "shared", 500)
        assert 2_000_000 < metrics(cluster[0].endpoint)[WATCH_MEMORY] < 2_200_000
        stack.close()
        eventually(lambda: metrics(cluster[0].endpoint)[WATCH_MEMORY] == 0)


def test_client_with_the_most_watches_is_closed_for_another_user(tmp_path):
    with access.secured(tmp_path, "--client-memory", "16MiB") as callers:
        ann, bob = callers.new("ann", b"/a/"), callers.new("bob", b"/b/")
        with ann.zookeeper() as leaky, bob.zookeeper() as modest:
            watch(leaky, "a", 2000)
            watch(modest, "b", 400)
            eventually(lambda: metrics(callers.server.endpoint)["witan_client_evictions_total"] == 1)
            leaky.wait_closed()
            watch(modest, "b", 1000)


def stall_zookeeper(caller):
    session = caller.zookeeper()
    session.send_bytes(zk.i32(500_000) + bytes(1000))
    return session


def stall_http(address, head, length):
    connection = socket.create_connection(tuple(address.split(":")))
    connection.sendall(f"{head}\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n".encode() + b" " * 20_000)
    return connection


def stall_consul(caller):
    head = f"PUT /v1/kv/a HTTP/1.1\r\nX-Consul-Token: {caller.token}"
    return stall_http(caller.server.consul_listen, head, 250_000)


def stall_gateway(caller):
    return stall_http(caller.server.endpoint, f"POST /v3/kv/put HTTP/1.1\r\nAuthorization: {caller.token}", 500_000)


@pytest.mark.parametrize("stall", [stall_zookeeper, stall_consul, stall_gateway])
def test_large_write_passes_the_many_connections_of_another_user(tmp_path, stall):
    with access.secured(tmp_path, "--client-memory", "16MiB") as callers, contextlib.ExitStack() as stack:
        ann, bob = callers.new("ann", b"/consul/a"), callers.new("bob", b"/b")

        def waiting():
            return metrics(callers.server.endpoint)[WAITING]

        holders = [stack.enter_context(stall(ann)) for _ in range(16)]  # these fill the memory for requests
        for _ in range(40):
            stack.enter_context(stall(ann))
        eventually(lambda: waiting() >= 20)
        # This write is larger than each of Ann's, so it would be the last one if turns went by connection.
        write = bob.begin("Put", key=b"/b", value=bytes(900_000))
        bob.get(b"/b")
        for holder in holders[:8]:
            holder.close()
        write.result()
        assert waiting() > 0


@pytest.mark.long
def test_unread_backup_is_cancelled_when_writes_need_its_memory(tmp_path):
    with consul_server.cluster(1, tmp_path, "--memory-quota", "32MiB") as cluster, access.Caller(cluster[0]) as etcd:
        value = bytes(256 << 10)
        for number in range(80):
            etcd.put(b"/%d" % number, value)
        options = [("grpc.http2.bdp_probe", 0)]  # so that the library reads little ahead
        with grpc.insecure_channel(cluster[0].endpoint, options) as channel:
            backup = channel.unary_stream(access.METHODS["Snapshot"].path)(b"")
            next(backup)
            for _ in range(80):
                etcd.put(b"/0", value)
            with pytest.raises(grpc.RpcError, match="writes needed its memory"):
                list(backup)
