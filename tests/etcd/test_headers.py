"""The headers of HTTP/2 follow the rules of Go, and refusals below the APIs appear in the log."""

import socket

import pytest

import h2raw
import harness

CALL = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/etcdserverpb.KV/Range")]
GRPC = (b"content-type", b"application/grpc")
SERVED = [[*CALL, GRPC], [*CALL, GRPC, (b"te", b"gzip"), (b"keep-alive", b"1"), (b"host", b"a")],
          *([*CALL, (b":authority", text), GRPC] for text in (b"", b"#initially=[a:1;b:2]", b"http://a:1", b"/a b"))]
REFUSED = [[*CALL, GRPC, field] for field in ((b"Big", b"1"), (b"a b", b"1"), (b"a", b"1\n"), (b":authority", b"a"))]
REFUSED += [[*CALL, CALL[2], GRPC], [*CALL, (b":odd", b"1"), GRPC], [*CALL[:2], GRPC]]


def is_served(endpoint, fields):
    with h2raw.Connection(endpoint) as link:
        link.send(h2raw.frame(h2raw.HEADERS, h2raw.END_HEADERS, 1, h2raw.hpack(fields))
                  + h2raw.frame(h2raw.DATA, h2raw.END_STREAM, 1, h2raw.message(b"\x0a\x01k")))
        return any(frame[0] == h2raw.DATA for frame in link.until_end_of(1))


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_headers_are_judged_as_by_etcd(make_cluster, kind):
    (server,) = make_cluster(kind=kind)
    assert [fields for fields in SERVED + REFUSED if is_served(server.endpoint, fields)] == SERVED


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_etcdctl_takes_each_form_of_an_endpoint(make_cluster, kind):
    (server,) = make_cluster(kind=kind)
    address, named = server.endpoint, f"localhost:{server.client_port.number}"
    for endpoint in (address, named, f"http://{address}", f"http://{named},{address}"):
        for command in ("put a b", "endpoint status", "endpoint status --cluster", "endpoint hashkv", "defrag"):
            assert harness.etcdctl(endpoint, *command.split()).code == 0, (endpoint, command)


def test_each_port_logs_its_refusals_at_a_bounded_rate(make_consul):
    (server,) = make_consul()
    for _ in range(30):
        assert not is_served(server.endpoint, REFUSED[0])
        for port in (server.consul_port, server.zookeeper_port):
            with socket.create_connection(("127.0.0.1", port.number), 10) as link:
                link.sendall(b"\x7f\x7f\x7f\x7f\r\n\r\n")
                link.recv(1)
    server.stop()
    for words in ("etcd port: the name of a header", "HTTP port: ", "ZooKeeper port: a packet has an invalid length"):
        assert 1 <= server.log_tail(200).count(words) < 10, words
