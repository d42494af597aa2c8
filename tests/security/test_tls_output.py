"""A large answer for many TLS clients stays one copy in the member, also while the clients do not read."""

import contextlib
import http.client
import pathlib
import random

import pytest

import h2raw
import zk_client as zk
from client import rpc
from clusters.recommended import CONSUL_PORT, ETCD_PORT

CLIENTS = 60
KEY = "/consul/large"
VALUE = random.Random(1).randbytes(500_000)


# Each client is a generator with four steps: connect, ask, read the start of the answer, and return the whole answer.

def etcd_client(app, token, path, request):
    window = zk.i32(16 << 20)
    with app.inside():
        link = h2raw.Connection(f"{app.cluster.seed}:{ETCD_PORT}", greet=False)
    with link:
        link.socket = app.tls().wrap_socket(link.socket, server_hostname=app.cluster.seed)
        link.send(h2raw.PREFACE + h2raw.frame(h2raw.SETTINGS, 0, 0, b"\0\4" + window) +
                  h2raw.frame(h2raw.WINDOW_UPDATE, 0, 0, window))
        body = bytearray()

        def read(size):
            while len(body) < size:
                kind, _, _, payload = link.read_frame()
                body.extend(payload if kind == h2raw.DATA else b"")
            return body

        yield
        link.send(h2raw.frame(h2raw.HEADERS, h2raw.END_HEADERS, 1, h2raw.grpc_headers(path, [(b"token", token)])) +
                  h2raw.frame(h2raw.DATA, h2raw.END_STREAM, 1, h2raw.message(request.SerializeToString())))
        yield read(1)  # a watch exists now
        yield read(1000)
        yield read(body.index(VALUE[:100]) + len(VALUE))


def etcd_range(app, token):
    return etcd_client(app, token, b"/etcdserverpb.KV/Range", rpc.RangeRequest(key=KEY.encode()))


def etcd_watch(app, token):
    return etcd_client(app, token, b"/etcdserverpb.Watch/Watch", rpc.WatchRequest(create_request={"key": KEY.encode()}))


def zookeeper(app, _):
    with app.zookeeper() as link:
        yield
        yield link.send(zk.get_data(KEY))
        with link.socket.makefile("rb") as answer:
            size = int.from_bytes(answer.read(4))
            yield
            yield answer.read(size)


def consul(app, _):
    link = http.client.HTTPSConnection(app.cluster.seed, CONSUL_PORT, timeout=30, context=app.tls())
    with contextlib.closing(link):
        with app.inside():
            link.connect()
        yield
        yield link.request("GET", "/v1/kv/large?raw", headers={"X-Consul-Token": app.field("token")})
        answer = link.getresponse()
        yield
        yield answer.read()


@pytest.fixture(scope="module")
def app(recommended):
    return recommended.grant("app", "--write", KEY)


@pytest.mark.long
@pytest.mark.parametrize("client", [etcd_range, etcd_watch, zookeeper, consul])
def test_clients_that_do_not_read_share_a_large_answer(recommended, app, client):
    def memory():
        status = pathlib.Path(f"/proc/{recommended.members[0].process.pid}/status").read_text()
        return int(status.split("RssAnon:")[1].split()[0]) << 10

    def step():
        return [next(one) for one in clients]

    writer = app.etcd()
    writer.put(KEY.encode(), VALUE)
    login = {"name": app.field("user"), "password": app.field("password")}
    token = app.https(ETCD_PORT, "POST", "/v3/auth/authenticate", login).json["token"].encode()
    clients = [client(app, token) for _ in range(CLIENTS)]
    step()
    before = memory()
    step()
    writer.put(KEY.encode(), VALUE)
    step()
    assert memory() - before < CLIENTS * len(VALUE) / 5
    assert all(VALUE in answer for answer in step())
