"""Kinds of secured set-ups of etcd, and requests with gzip."""

import contextlib
import gzip
import os
import ssl

import grpc
import pytest

import client
import h2raw
import harness
import protos
from clients.certificates import Authority, openssl
from clients.commands import witan
from clients.etcd_command import WitanAsEtcd, import_into
from consul_server import call


class SecurePeer(WitanAsEtcd):
    """The initial cluster has names, and the announced URL an address."""

    peer_scheme = "https://"

    def argv(self):
        url = f"https://{self.peer_port.address}"
        return [*super().argv(), f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}",
                f"--initial-cluster={self.initial_cluster.replace('127.0.0.1', 'localhost')}",
                f"--listen-client-urls=http://{self.endpoint},https://{self.endpoint}", "--auto-tls"]


def test_automatic_certificates_serve_one_port_with_both_schemes_and_outlast_a_restart(tmp_path):
    with harness.Cluster("etcd", 2, tmp_path, harness.Options(extra=("--peer-auto-tls",)), SecurePeer) as cluster:
        member = cluster[0]
        pinned = tmp_path / "pinned.pem"
        pinned.write_text(ssl.get_server_certificate(("127.0.0.1", member.client_port.number)))
        witan("put", "k", "v", endpoints=cluster[1].endpoint)
        member.stop()
        member.start().wait_ready()
        assert witan("get", "k", "--cacert", pinned, endpoints=f"https://{member.endpoint}") == "v"
        assert "witan_peer_port_unprotected" in call(member.endpoint, "GET", "/metrics").text
        assert (member.data_dir / "fixtures/client/key.pem").stat().st_mode & 0o777 == 0o600


def test_members_may_have_a_certificate_for_each_direction(tmp_path):
    files = Authority(tmp_path / "certs")
    for usage in ("server", "client"):
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-CA", files.ca, "-CAkey", files.key("ca"),
                "-subj", "/CN=peer", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-addext",
                f"extendedKeyUsage={usage}Auth", "-keyout", files.key(usage), "-out", files.cert(usage))
    flags = (*files.peer_flags("server"), "--peer-client-cert-file", files.cert("client"),
             "--peer-client-key-file", files.key("client"), "--peer-auto-tls")
    with harness.Cluster("etcd", 2, tmp_path, harness.Options(extra=flags), SecurePeer) as cluster:
        witan("put", "k", "v", endpoints=cluster.endpoints)
        assert not (cluster[0].data_dir / "fixtures/peer").exists()


def test_an_imported_user_logs_in_with_a_long_password(tmp_path):
    login = "root:" + "0123456789" * 9
    with harness.Cluster("etcd", 1, tmp_path / "old") as old:
        assert harness.etcdctl(old.endpoints, "user", "add", login[:77]).code == 0  # the bytes that bcrypt reads
        assert harness.etcdctl(old.endpoints, "auth", "enable").code == 0
        witan("backup", tmp_path / "s.db", "--user", login, endpoints=old.endpoints)
    with contextlib.ExitStack() as stack:
        new = WitanAsEtcd("n1", tmp_path / "new")
        stack.callback(new.dispose)
        import_into(new, tmp_path / "s.db")
        new.start().wait_ready()
        assert harness.etcdctl(new.endpoint, "--user", login, "get", "a").code == 0
        assert harness.etcdctl(new.endpoint, "--user", login[:76], "get", "a").code != 0


@pytest.fixture
def member(tmp_path):
    with harness.Cluster("witan", 1, tmp_path) as cluster:
        yield cluster[0]


def test_an_empty_store_has_a_size_and_a_hash(member):
    for method, field in (("status", "dbSize"), ("status", "dbSizeInUse"), ("hash", "hash"), ("hashkv", "hash")):
        assert field in call(member.endpoint, "POST", f"/v3/maintenance/{method}", "{}").json


def test_compressed_requests_of_all_sizes_are_served_up_to_the_limit(member):
    with grpc.insecure_channel(member.endpoint, compression=grpc.Compression.Gzip) as channel, \
            client.Client(member.endpoint) as plain:
        put = channel.unary_unary("/etcdserverpb.KV/Put", protos.rpc.PutRequest.SerializeToString)
        for value in (b"a" * 300, b"b" * 1_000_000, os.urandom(500_000).hex().encode()):
            for future in [put.future(protos.rpc.PutRequest(key=b"k", value=value), timeout=30) for _ in range(4)]:
                future.result()
            assert plain.call("Range", key=b"k").kvs[0].value == value
        with pytest.raises(grpc.RpcError, match="after decompression larger than max"):
            put(protos.rpc.PutRequest(key=b"k", value=bytes(50 << 20)), timeout=30)
        watch = channel.stream_stream("/etcdserverpb.Watch/Watch", protos.rpc.WatchRequest.SerializeToString,
                                      protos.rpc.WatchResponse.FromString)
        requests = [protos.rpc.WatchRequest(create_request={"key": b"w" * 200 * i}) for i in range(1, 50)]
        responses = watch(iter(requests), timeout=30)
        assert all(next(responses).created for _ in requests)


def test_damaged_gzip_fails_only_its_call(member):
    good = gzip.compress(protos.rpc.PutRequest(key=b"k", value=bytes(100_000)).SerializeToString())
    with h2raw.Connection(member.endpoint) as link, client.Client(member.endpoint) as plain:
        for number, body in enumerate((b"", good[:-9], good[:-4] + bytes(4), good + good, good)):
            stream = 2 * number + 1
            headers = h2raw.grpc_headers(b"/etcdserverpb.KV/Put", [(b"grpc-encoding", b"gzip")])
            link.send(h2raw.frame(h2raw.HEADERS, h2raw.END_HEADERS, stream, headers)
                      + h2raw.frame(h2raw.DATA, h2raw.END_STREAM, stream, h2raw.message(body, compressed=1)))
            link.until_end_of(stream)
            assert plain.call("Range", key=b"k").count == (body == good)
