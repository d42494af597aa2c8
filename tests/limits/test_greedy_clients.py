"""Greedy clients of all three APIs against a small member, and callers without rights."""

import collections
import contextlib
import http.client
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

import consul_server
import h2raw
import harness
import protos
import zk_client as zk
from client import Client
from clients.metrics_page import metrics
from scenes import access

LIMIT = 512 << 20
FOLDER = "/consul/many"
VALUE = bytes(500_000)
REFUSALS = (OSError, grpc.RpcError, zk.Closed, http.client.HTTPException)


class LimitedServer(consul_server.ConsulServer):
    """Sees a limit of its control group, and the kernel refuses it more private memory than that.

    The kernel counts mappings, so the allocator must not keep unused ones, and the stacks are small."""

    def argv(self):
        script = ("mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && "
                  f'echo {LIMIT} | tee memory.max > memory/memory.limit_in_bytes && exec "$@"')
        return ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "-", "env", "MALLOC_CONF=retain:false",
                "prlimit", f"--data={LIMIT}", f"--stack={1 << 20}", *super().argv(), "--zookeeper-max-connections", "0"]


def etcd_writes(server):
    with Client(server.endpoint) as etcd:
        for call in [etcd.begin("Put", key=b"/big", value=VALUE) for _ in range(40)]:
            call.result()


def etcd_lists_without_reading(server):
    request = protos.rpc.RangeRequest(key=b"/", range_end=b"0").SerializeToString()
    with h2raw.Connection(server.endpoint) as connection:
        connection.call(1, b"/etcdserverpb.KV/Range", h2raw.message(request))
        time.sleep(6)


def etcd_leaves_requests_incomplete(server):
    with h2raw.Connection(server.endpoint) as connection:
        for stream in range(1, 400, 2):
            connection.call(stream, b"/etcdserverpb.KV/Put", h2raw.message(bytes(16000), length=1 << 20), end=False)
        time.sleep(6)


def gateway_writes(server):
    with contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=60)) as connection:
        connection.request("POST", "/v3/kv/put", b'{"key":"AAAA","value":"%s"}' % (b"A" * 1_200_000))
        response = connection.getresponse()
        return response.status, response.read()


def zookeeper_writes(server):
    with zk.connect(server.zookeeper_listen) as session:
        session.send(*[zk.set_data("/big", VALUE)] * 10)
        for _ in range(10):
            session.reply()


def zookeeper_lists_without_reading(server):
    with zk.connect(server.zookeeper_listen) as session:
        session.send(*[zk.get_children(FOLDER)] * 5)
        time.sleep(6)


def zookeeper_watches(server):
    with zk.connect(server.zookeeper_listen) as session:
        for first in range(0, 100_000, 100):
            session.send(*(zk.exists(f"/{first + i:04000}", watch=True) for i in range(100)))
            for _ in range(100):
                session.reply()


def consul_writes(server):
    server.call("PUT", "/v1/kv/big", b"%d" % time.monotonic_ns() + VALUE)


def consul_lists(server):
    server.get(f"/v1/kv/many?recurse&unshared={time.monotonic_ns()}")


GREEDY = {etcd_writes: 4, etcd_lists_without_reading: 40, etcd_leaves_requests_incomplete: 10, zookeeper_writes: 10,
          zookeeper_lists_without_reading: 40, zookeeper_watches: 2, consul_writes: 10, consul_lists: 20,
          gateway_writes: 10}


@pytest.mark.long
@pytest.mark.parametrize("threads", [*harness.in_variants_run("1"), "7"])
def test_small_member_serves_a_bystander_beside_greedy_clients(tmp_path, threads):
    ended, attempts = threading.Event(), collections.Counter()

    def repeat(action):
        while not ended.wait(0.01):
            attempts[action] += 1
            with contextlib.suppress(*REFUSALS):
                action(server)

    options = harness.Options(extra=("--api-threads", threads))
    with harness.Cluster("witan", 1, tmp_path, options, LimitedServer) as cluster, Client(cluster[0].endpoint) as etcd:
        server = cluster[0]
        etcd.put(b"/big")
        for first in range(0, 50_000, 125):
            puts = ({"key": f"{FOLDER}/{first + i:0100}".encode(), "value": bytes(100)} for i in range(125))
            etcd.call("Txn", success=[{"request_put": put} for put in puts])
        lease, term = etcd.call("LeaseGrant", TTL=5).ID, etcd.call("Status").raftTerm
        with zk.connect(server.zookeeper_listen) as session, ThreadPoolExecutor(sum(GREEDY.values())) as pool:
            clients = [pool.submit(repeat, action) for action in collections.Counter(GREEDY).elements()]
            try:
                end = time.monotonic() + 20
                for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
                    etcd.keep_alive(lease)
                    etcd.put(b"/consul/own", b"%d" % number, lease=lease)
                    session.value(zk.get_data("/consul/own", watch=True))
                    assert server.get("/v1/kv/own?raw").body == b"%d" % number
                    time.sleep(0.05)
                assert etcd.call("Status").raftTerm == term
            finally:
                ended.set()
                server.kill()
        for client in clients:
            client.result()
        assert attempts[consul_writes] > GREEDY[consul_writes]


@pytest.mark.long
def test_large_json_requests_wait_for_their_memory(tmp_path):
    with harness.Cluster("witan", 1, tmp_path, harness.Options(), LimitedServer) as cluster:
        clients = 100  # their bodies are twice the budget; with more, a busy machine nears the longest wait
        with ThreadPoolExecutor(clients) as pool:
            assert {status for status, _ in pool.map(gateway_writes, [cluster[0]] * clients)} == {200}
        assert metrics(cluster[0].endpoint)["witan_client_evictions_total"] == 0


def test_transaction_with_too_large_an_answer_says_that_it_was_applied(make_cluster):
    with Client(make_cluster(1, kind="witan")[0].endpoint) as etcd:
        for number in range(40):
            etcd.put(b"/%d" % number, VALUE)
        ranges = [{"request_range": {"key": b"/", "range_end": b"0"}}] * 120
        assert "was applied" in etcd.refusal("Txn", success=[{"request_put": {"key": b"w"}}, *ranges])[1]


def test_writes_without_rights_are_not_logged(tmp_path):
    with access.secured(tmp_path) as callers, callers.nobody.zookeeper() as session:
        ann = callers.new("ann", b"/a/")
        before = callers.root.call("Status").raftIndex
        for _ in range(20):
            assert "permission denied" in ann.refusal("Put", key=b"/b")[1]
            assert session.error(zk.create("/b")) == -102
            session.call(zk.multi([zk.check("/b", 0), zk.delete("/b")]))
        assert callers.root.call("Status").raftIndex - before < 10


def test_caller_without_rights_keeps_few_watches(tmp_path):
    with access.secured(tmp_path) as callers, callers.nobody.zookeeper() as session, pytest.raises(zk.Closed):
        for number in range(100):
            session.call(zk.add_watch(f"/{number:04000}", 0))
