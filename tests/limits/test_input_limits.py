"""One request neither ends a member nor takes it above its memory limit."""

import contextlib
import email.utils
import pathlib
import socket

import grpc
import pytest

import consul_server
import h2raw
import harness
import zk_client as zk
from client import Client
from clients.metrics_page import metrics
from protos import rpc

pytestmark = pytest.mark.skipif(harness.subject_kind() != "witan", reason="checks limits of witan")

LIMIT_MIB = 256
CHUNKED = b"PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
MANY = {"key": b"/many/", "range_end": b"/many0"}


class SmallServer(consul_server.ConsulServer):
    """A member with an AdminServer that sees a memory limit. The kernel does not enforce the limit."""

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        self.admin_port = harness.Port()
        self._ports.append(self.admin_port)

    def argv(self):
        script = ("mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && "
                  f'echo {LIMIT_MIB << 20} | tee memory.max > memory/memory.limit_in_bytes && exec "$@"')
        return ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "-", *super().argv(), "--api-threads", "2",
                "--zookeeper-admin-listen", self.admin_port.address, "--zookeeper-max-packet", "2000000"]


def assert_peak_below(server, limit_mib):
    process = pathlib.Path(f"/proc/{server.pid}")
    if "jemalloc" in (process / "maps").read_text():  # the allocator of a sanitizer keeps freed memory
        assert int((process / "status").read_text().split("VmHWM:")[1].split()[0]) >> 10 < limit_mib


@pytest.fixture
def server(tmp_path):
    with harness.Cluster("witan", 1, tmp_path, harness.Options(), SmallServer) as cluster:
        yield cluster[0]
        cluster[0].put("/v1/kv/alive", "yes")
        assert_peak_below(cluster[0], LIMIT_MIB)


@pytest.fixture
def etcd(server):
    with Client(server.endpoint) as client:
        yield client


def status_of(port, request):
    with socket.create_connection(("127.0.0.1", port.number), timeout=20) as connection:
        connection.sendall(request)
        return int(connection.recv(12)[9:])


def fill(server, count, name_bytes):
    """Creates children of /many."""
    with zk.connect(server.zookeeper_listen) as session:
        session.value(zk.create("/many"))
        for first in range(0, count, 400):
            session.value(zk.multi([zk.create(f"/many/{i:0{name_bytes}}") for i in range(first, first + 400)]))


def ranges(count, **fields):
    return [rpc.RequestOp(request_range=rpc.RangeRequest(**MANY, **fields))] * count


def test_every_http_port_follows_the_framing_rules(server):
    server.put("/v1/kv/a", "kept")
    pages = {server.consul_port: "/v1/kv/a", server.client_port: "/health", server.admin_port: "/commands/ruok"}
    for port, path in pages.items():
        assert status_of(port, CHUNKED + b"1\r\nx\r\n0\r\nSum: " + b"b" * 70_000 + b"\r\n\r\n") == 431
        assert status_of(port, CHUNKED + b"1;x=" + b"a" * 70_000) == 431
        assert status_of(port, CHUNKED.replace(b"chunked", b"identity") + b"new") == 400
        answer = consul_server.call(port.address, "GET", f"http://{port.address}{path}")
        assert answer.status == 200
        assert email.utils.parsedate_to_datetime(answer.headers["Date"]).year > 2020
    assert server.get("/v1/kv/a?raw").body == b"kept"


@pytest.mark.parametrize(("many", "part"), [(zk.multi_read, zk.get_data("/")), (zk.multi, zk.check("/", -1))])
def test_multi_above_the_size_of_a_command_is_refused(server, many, part):
    with zk.connect(server.zookeeper_listen) as session:
        assert session.error(many([part] * 65_536)) == zk.BAD_ARGUMENTS
        assert len(session.value(many([part] * 65_535))) == 65_535


def test_identities_do_not_multiply_without_a_limit(server):
    with zk.connect(server.zookeeper_listen) as session:
        assert session.error(zk.auth("digest", b"u" * 1024 + b":secret")) == zk.OK
        acls = [zk.Acl(permissions, "auth", "") for permissions in range(5000)]
        assert session.error(zk.create("/a", acls=acls)) == zk.INVALID_ACL
        assert session.error(zk.create("/a", acls=acls[:32])) == zk.OK
        assert session.error(zk.auth("digest", b"u" * 1025 + b":secret")) == zk.AUTH_FAILED


def test_patterns_are_refused_before_they_expand(server):
    for part in ("a{0,1000}", r"\pL", r"\PL"):
        assert "too many repetitions" in server.get(f"/v1/catalog/nodes?filter=Node+matches+`{part * 800}`").text
    assert server.get(r"/v1/catalog/nodes?filter=Node+matches+`\pL{1,2}`").json


def test_consul_refuses_answers_above_the_memory_limit(server, etcd):
    for i in range(8):
        etcd.put(b"/consul/values/%d" % i, b"x" * 500_000)
        etcd.put(b"/consul/names/%d" % i + b"x" * 500_000)
    values, names = ([{"KV": {"Verb": "get-tree", "Key": key}}] * 127 for key in ("values", "names"))
    assert server.call("PUT", "/v1/txn", values).status == 429
    assert "names of the keys" in server.call("PUT", "/v1/txn", names).json["Errors"][0]["What"]
    written = server.call("PUT", "/v1/txn", [*values, {"KV": {"Verb": "set", "Key": "k"}}])
    assert (written.status, server.get("/v1/kv/k").status) == (500, 200)
    assert "was applied" in written.text
    assert len(server.put("/v1/txn", values[:2]).json["Results"]) == 16


def test_checks_do_not_repeat_tags_without_a_limit(server):
    server.put("/v1/agent/service/register", {"Name": "w", "Tags": ["t" * 60_000], "Checks": [{"TTL": "1h"}] * 256})
    for path in ("health/service/w", "agent/health/service/id/w", "agent/health/service/name/w"):
        answer = server.get(f"/v1/{path}")
        assert (answer.status, answer.text[:26]) == (429, "the checks of the instance")


def test_etcd_refuses_answers_above_the_memory_limit(server, etcd):
    fill(server, 1200, 4000)
    assert etcd.refusal("Txn", success=ranges(128))[0] == "RESOURCE_EXHAUSTED"
    code, text = etcd.refusal("Txn", success=[*ranges(127), rpc.RequestOp(request_put={"key": b"k", "value": b"v"})])
    assert (code, etcd.value(b"k")) == ("UNKNOWN", b"v")
    assert "was applied" in text
    for _ in range(10):  # more than the limit together, so a sent answer must return its memory
        assert [len(one.response_range.kvs) for one in etcd.call("Txn", success=ranges(2)).responses] == [1200] * 2


def test_ranges_of_a_transaction_are_limited_in_the_store(server, etcd):
    fill(server, 6000, 4)
    nested = [rpc.RequestOp(request_txn={"success": ranges(64)})] * 64
    assert "too much memory" in etcd.refusal("Txn", success=nested)[1]


def test_unread_answers_of_all_apis_share_the_limit(server, etcd):
    fill(server, 4000, 4000)

    def evictions():
        return metrics(server.endpoint)["witan_client_evictions_total"]

    def etcd_answers():
        with contextlib.suppress(grpc.RpcError):
            return len(etcd.get(**MANY).kvs) == 4000
        return False

    def zookeeper_answers():
        with zk.connect(server.zookeeper_listen) as session, contextlib.suppress(zk.Closed):
            return len(session.value(zk.get_children("/many"))) == 4000
        return False

    with contextlib.ExitStack() as stack:
        for _ in range(6):
            hog = stack.enter_context(h2raw.Connection(server.endpoint))
            hog.call(1, b"/etcdserverpb.KV/Range", h2raw.message(rpc.RangeRequest(**MANY).SerializeToString()))
            while hog.read_frame()[0] != h2raw.HEADERS:
                pass
        assert (etcd_answers(), zookeeper_answers()) == (True, True)
        assert evictions() > 0
        assert len(etcd.get(**MANY, limit=10).kvs) == 10
    before = evictions()
    with contextlib.ExitStack() as stack:
        for _ in range(6):
            session = stack.enter_context(zk.connect(server.zookeeper_listen))
            session.send(zk.get_children("/many"))
            session.socket.recv(1)
        assert zookeeper_answers() and evictions() > before
    assert_peak_below(server, LIMIT_MIB * 0.7)  # each thread reuses the memory that other threads have freed
