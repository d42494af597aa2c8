"""TLS on the ports for clients of one member, with the clients of other projects; and `witan cert`."""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import time

import grpc
import kazoo.client
import pytest

import client
import harness
from clients import consul_agents
from clients.certificates import Authority
from clients.commands import witan
from consul_server import ConsulServer
from waiting import eventually

WAIT_S = 30


def run(*argv, code=0, env=None):
    done = subprocess.run([*map(str, argv)], capture_output=True, text=True, timeout=60, env=env)
    assert done.returncode == code, done
    return done.stdout + done.stderr


@contextlib.contextmanager
def serving(directory, *flags):
    server = ConsulServer("n1", directory, harness.Options(extra=flags))
    try:
        yield server.start().wait_ready()
    finally:
        server.dispose()


def connect(port):
    return socket.create_connection(("127.0.0.1", port.number), WAIT_S)


def read_all(connection):
    out = b""
    with contextlib.suppress(ConnectionResetError, ssl.SSLError):
        while part := connection.recv(1 << 16):
            out += part
    return out


def fetch(port, path, context):
    """Returns the body, or None if the server refuses the connection."""
    connection = http.client.HTTPSConnection("127.0.0.1", port.number, context=context, timeout=WAIT_S)
    with contextlib.closing(connection), contextlib.suppress(ssl.SSLError, ConnectionError):
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    return None


def name_of_server(port, context):
    with context.wrap_socket(connect(port), server_hostname="127.0.0.1") as connection:
        return connection.getpeercert()["subject"][0][0][1]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("certs"))


@pytest.fixture(scope="module")
def server(authority, tmp_path_factory):
    admin = harness.Port()
    flags = (*authority.server_flags(), "--api-threads", "2", "--zookeeper-admin-listen", admin.address)
    with serving(tmp_path_factory.mktemp("tls"), *flags) as running:
        running.admin_port = admin
        yield running
    admin.release()


def test_cert_protects_keys_and_never_overwrites(authority):
    [made] = authority.run("member", "m=10.0.0.1,m.example.net", "--days", "2")
    assert made["hosts"] == ["10.0.0.1", "m.example.net", "localhost", "127.0.0.1", "::1"]
    assert os.stat(made["key"]).st_mode & 0o777 == os.stat(authority.key("ca")).st_mode & 0o777 == 0o600
    run("openssl", "verify", "-x509_strict", "-CAfile", authority.ca, "-CRLfile", authority.crl, "-crl_check",
        "-verify_hostname", "m.example.net", made["certificate"])
    before = {path: path.read_bytes() for path in authority.directory.iterdir()}
    for words, expected in ((["authority"], "exists"), (["client", "new", "root"], "exists"),
                            (["client", "../x"], "name of a file"), (["client", "x" * 65], "64"),
                            (["member", "x=h:1"], "without a port"), (["revoke", "nobody"], "cannot be read")):
        assert expected in witan("cert", *words, "--dir", authority.directory, code=1)
    assert {path: path.read_bytes() for path in authority.directory.iterdir()} == before


def test_etcdctl_and_the_commands(server, authority):
    url, flags = f"https://{server.endpoint}", authority.client_flags("root")
    assert harness.etcdctl(url, *flags, "put", "a", "1").out == "OK\n"
    assert url in harness.etcdctl(url, *flags, "member", "list").out
    assert witan("get", "a", "--endpoints", url, *flags) == "1"
    status = json.loads(witan("status", "--json", "--endpoints", url, *flags))
    assert status["verdict"] == "healthy" and "warnings" not in status and len(status["members"]) == 1
    assert 364 < status["members"][0]["certificate_expires_in_s"] / 86400 <= 365
    assert "needs TLS" in witan("status", "--endpoints", server.endpoint, code=1)


def test_grpcio_sends_and_receives_large_values(server, authority):
    with client.Client(server.endpoint) as etcd:
        etcd.channel.close()
        etcd.channel = grpc.secure_channel(server.endpoint, authority.grpc_credentials("alice"))
        value = os.urandom(1 << 20)
        for pending in [etcd.begin("Put", key=b"big%d" % i, value=value) for i in range(3)]:
            pending.result()
        assert [kv.value == value for kv in etcd.call("Range", key=b"big", range_end=b"bih").kvs] == [True] * 3


def test_kazoo(server, authority):
    zookeeper = kazoo.client.KazooClient(server.zookeeper_listen, **authority.kazoo_options("alice"))
    zookeeper.start(WAIT_S)
    try:
        zookeeper.create("/tls", b"x" * 100_000)
        assert zookeeper.get("/tls")[0] == b"x" * 100_000
    finally:
        zookeeper.stop()
        zookeeper.close()


@pytest.mark.parametrize("version", [("--tlsv1.2", "--tls-max", "1.2"), ("--tlsv1.3",), ("--http1.1",)])
def test_curl(server, authority, version):
    curl = ("curl", "-qsS", "--fail", "--noproxy", "*", *version, *authority.client_flags("root"))
    assert '"health":"true"' in run(*curl, f"https://{server.endpoint}/health")
    assert "127.0.0.1" in run(*curl, f"https://{server.consul_listen}/v1/status/leader")
    assert "ruok" in run(*curl, f"https://{server.admin_port.address}/commands/ruok")


def test_consul_commands(server, authority):
    address = f"-http-addr=https://{server.consul_listen}"
    assert "Success" in witan("consul", "kv", "put", address, *authority.consul_flags("root"), "k", "v")
    env = {**os.environ, "CONSUL_HTTP_ADDR": server.consul_listen, "CONSUL_HTTP_SSL": "true",
           "CONSUL_CACERT": authority.ca, "CONSUL_CLIENT_CERT": authority.cert("root"),
           "CONSUL_CLIENT_KEY": authority.key("root"), "CONSUL_TLS_SERVER_NAME": "n1"}
    assert witan("consul", "kv", "get", "k", env=env) == "v\n"
    assert "not valid for n2" in witan("consul", "kv", "get", "-tls-server-name=n2", "k", env=env, code=1)
    assert "certificate required" in witan("consul", "kv", "get", address, f"-ca-file={authority.ca}", "k", code=1)


def test_every_port_refuses_missing_foreign_and_expired_certificates(server, authority, tmp_path):
    authority.expired("old")
    other = Authority(tmp_path)
    foreign = authority.context()
    foreign.load_cert_chain(other.cert("root"), other.key("root"))
    for port, request in ((server.client_port, b"GET /health HTTP/1.0\r\n\r\n"), (server.zookeeper_port, b"srvr"),
                          (server.consul_port, b"GET /v1/status/leader HTTP/1.0\r\n\r\n"),
                          (server.admin_port, b"GET /commands/ruok HTTP/1.0\r\n\r\n")):
        def answer(context, port=port, request=request):
            with context.wrap_socket(connect(port), server_hostname="127.0.0.1") as connection:
                with contextlib.suppress(ssl.SSLError, ConnectionError):
                    connection.sendall(request)
                return read_all(connection)

        assert answer(authority.context("root"))
        assert [answer(context) for context in (authority.context(), foreign, authority.context("old"))] == [b""] * 3
        with connect(port) as plain:
            plain.sendall(request)
            assert (b"needs TLS" in read_all(plain)) == (port is not server.zookeeper_port)
    assert server.output.wait_for("refused a connection of 127.0.0.1 to the zookeeper port", WAIT_S)
    assert server.output.wait_for("gives access to all data without any", WAIT_S)


def test_half_closed_client_gets_its_answer(server, authority):
    with authority.context("root").wrap_socket(connect(server.zookeeper_port), server_hostname="127.0.0.1") as secure:
        secure.sendall(b"srvr")
        socket.socket.shutdown(secure, socket.SHUT_WR)
        assert b"Mode: " in read_all(secure)


def test_clients_are_served_beside_unfinished_handshakes(server, authority):
    with contextlib.ExitStack() as stack:
        for number in range(400):
            stack.enter_context(connect(server.client_port)).sendall(b"\x16\x03\x01\x20\x00\x01"[:number % 7])
        assert "true" in fetch(server.client_port, "/health", authority.context("root"))


def test_tls_on_a_plain_port_is_explained(authority, tmp_path):
    with serving(tmp_path, *authority.server_flags(), "--plain-ports", "consul") as server:
        assert server.call("GET", "/v1/status/leader").status == 200
        assert "use http://" in witan("consul", "members", f"-http-addr=https://{server.consul_listen}",
                                      *authority.consul_flags("root"), code=1)
        assert server.output.wait_for("it speaks TLS, but this port has no certificate", WAIT_S)


def test_reload_revocation_and_expiry(tmp_path):
    authority = Authority(tmp_path / "certs")
    authority.run("member", "soon", "--days", "10")
    both = tmp_path / "both.pem"

    def install(name):
        parts = [pathlib.Path(path).read_text() for path in (authority.cert(name), authority.key(name))]
        (tmp_path / "new").write_text("".join(parts))
        (tmp_path / "new").replace(both)

    install("n1")
    flags = ("--cert-file", str(both), "--key-file", str(both), *authority.server_flags()[4:])
    root, alice = authority.context("root"), authority.context("alice")
    with serving(tmp_path, *flags) as server:
        url = f"https://{server.endpoint}"
        install("soon")
        eventually(lambda: name_of_server(server.client_port, root) == "soon")
        status = ("status", "--endpoints", url, *authority.client_flags("root"))
        assert "warning: a certificate of n1 expires in 9 days" in eventually(
            lambda: "10 days" not in (text := witan(*status)) and text)
        assert len(json.loads(witan(*status, "--json"))["warnings"]) == 1
        [line] = [line for line in fetch(server.client_port, "/metrics", root).splitlines()
                  if line.startswith('witan_certificate_expiry_seconds{kind="own",use="clients"}')]
        assert float(line.split()[1]) - time.time() == pytest.approx(10 * 86400, abs=3600)

        with alice.wrap_socket(connect(server.consul_port), server_hostname="127.0.0.1") as earlier:
            earlier.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            answer = http.client.HTTPResponse(earlier)
            answer.begin()
            assert answer.read()
            authority.run("revoke", "alice")
            server.process.send_signal(signal.SIGHUP)
            eventually(lambda: fetch(server.consul_port, "/v1/status/leader", alice) is None)
            earlier.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            assert read_all(earlier) == b""

        both.write_text("damaged")
        assert server.output.wait_for("the old certificates for clients stay in use", WAIT_S)
        assert name_of_server(server.client_port, root) == "soon"
        with connect(server.client_port):  # an unfinished handshake
            server.stop()
        assert server.process.returncode == 0
        assert server.start().wait_exit() == 1 and "both.pem" in server.log_tail()
        install("n2")
        assert name_of_server(server.start().wait_ready().client_port, root) == "n2"


def test_zoo_cfg_with_pkcs12_serves_the_java_client(authority, tmp_path):
    plain, secure = harness.Port(), harness.Port()
    shutil.copy(authority.ca, tmp_path / "trust.pem")
    lines = [f"dataDir={tmp_path}", "clientPortAddress=127.0.0.1", f"clientPort={plain.number}",
             "secureClientPortAddress=127.0.0.1", f"secureClientPort={secure.number}",
             f"ssl.keyStore.location={authority.pkcs12('n1', 'first-secret')}",
             f"ssl.trustStore.location={authority.ca}"]
    (tmp_path / "zoo.cfg").write_text("\n".join(lines))
    command = [harness.require_witan(), "zookeeper", tmp_path / "zoo.cfg"]
    assert "password is wrong" in run(*command, code=1)
    with harness.RunningProcess([*command, "-Dzookeeper.ssl.keyStore.password=first-secret"]) as server:
        while harness.WitanServer.ready_line not in server.line(WAIT_S):
            pass
        jars = [f"/usr/share/java/{name}.jar" for name in (
            "zookeeper", "slf4j-nop", "commons-cli", "netty-handler", "netty-transport", "netty-buffer", "netty-codec",
            "netty-common", "netty-resolver", "netty-transport-native-epoll", "netty-transport-native-unix-common")]
        properties = ["client.secure=true", "clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
                      f"ssl.keyStore.location={authority.pkcs12('alice', 'second-secret')}",
                      "ssl.keyStore.password=second-secret", f"ssl.trustStore.location={tmp_path}/trust.pem"]
        assert "Created /java" in run(
            "/usr/bin/java", "-XX:TieredStopAtLevel=1", "-cp", ":".join(jars),
            *(f"-Dzookeeper.{text}" for text in properties), "org.apache.zookeeper.ZooKeeperMain",
            "-server", secure.address, "create", "/java", "value")
        with connect(plain) as connection:
            connection.sendall(b"srvr")
            assert b"Mode: " in read_all(connection)
    plain.release()
    secure.release()


def test_zoo_cfg_forces_https_on_the_admin_server(authority, tmp_path):
    plain, admin = harness.Port(), harness.Port()
    lines = [f"dataDir={tmp_path}", "clientPortAddress=127.0.0.1", f"clientPort={plain.number}",
             "admin.enableServer=true", "admin.serverAddress=127.0.0.1", f"admin.serverPort={admin.number}",
             "admin.forceHttps=true", "admin.needClientAuth=true", "ssl.quorum.keyStore.password=secret",
             f"ssl.quorum.keyStore.location={authority.pkcs12('n1', 'secret')}",
             f"ssl.quorum.trustStore.location={authority.ca}"]
    (tmp_path / "zoo.cfg").write_text("\n".join(lines))
    with harness.RunningProcess([harness.require_witan(), "zookeeper", tmp_path / "zoo.cfg"]) as server:
        while harness.WitanServer.ready_line not in server.line(WAIT_S):
            pass
        assert "ruok" in fetch(admin, "/commands/ruok", authority.context("root"))
        assert fetch(admin, "/commands/ruok", authority.context()) is None
        with connect(admin) as connection:
            connection.sendall(b"GET /commands/ruok HTTP/1.0\r\n\r\n")
            assert b"needs TLS" in read_all(connection)
    plain.release()
    admin.release()


def test_consul_trusts_a_folder_of_authorities_and_can_demand_tls_1_3(authority, tmp_path):
    second, foreign = Authority(tmp_path / "second"), Authority(tmp_path / "foreign")
    (tmp_path / "trusted").mkdir()
    for name, issuer in (("first.pem", authority), ("second.pem", second)):
        shutil.copy(issuer.ca, tmp_path / "trusted" / name)

    def context(issuer, newest=ssl.TLSVersion.TLSv1_3):
        made = authority.context()
        made.load_cert_chain(issuer.cert("root"), issuer.key("root"))
        made.maximum_version = newest
        return made

    https = {"cert_file": authority.cert("n1"), "key_file": authority.key("n1"), "ca_path": str(tmp_path / "trusted"),
             "verify_incoming": True, "tls_min_version": "TLSv1_3"}
    agent = consul_agents.Agent(consul_agents.witan_as_consul(), "s1", tmp_path, server=True, bootstrap_expect=1,
                                tls={"https": https})
    agent.settings["ports"] = {"https": agent.consul_port.number, "serf_lan": agent.peer_port.number}
    try:
        assert agent.start().output.wait_for(harness.WitanServer.ready_line, WAIT_S)
        contexts = (context(authority), context(second), context(foreign), context(authority, ssl.TLSVersion.TLSv1_2))
        served = [fetch(agent.consul_port, "/v1/status/leader", each) is not None for each in contexts]
        assert served == [True, True, False, False]
    finally:
        agent.dispose()


def test_calls_in_a_group_need_certificates(server, authority, tmp_path):
    cluster = ("--endpoints", f"https://{server.endpoint}", *authority.client_flags("root"))

    def own(issuer, name):
        return ("--call-cacert", authority.ca, "--call-cert", issuer.cert(name), "--call-key", issuer.key(name))

    join = [harness.require_witan(), "group", "join", "/g", "--id", "s1", *cluster, *own(authority, "alice")]
    with harness.RunningProcess([*join, "--", "tr", "a-z", "A-Z"]) as member:
        while "is a member of" not in member.line(WAIT_S):
            pass
        call = ("group", "call", "/g", "shout", "cats", *cluster)
        assert witan(*call, *own(authority, "root")) == "CATS"
        for flags in ((), own(Authority(tmp_path), "root")):
            assert "CATS" not in witan(*call, "--timeout", "1s", *flags, code=1)
        assert "cacert, cert and key" in witan(*call, "--call-cacert", authority.ca, code=1)
        assert member.interrupt() == 0
