"""Kinds of secured zoo.cfg: Java's stores, x509 names, required logins, and lists of servers."""

import os
import subprocess

import pytest
from kazoo.client import KazooClient

import harness
import zk_client as zk
from clients.certificates import Authority, openssl
from clients.commands import witan
from consul_server import call
from foreign import zoo_cfg
from waiting import eventually

PASSWORD = "example"
SUBJECTS = {
    "/O=Shop/CN=admin": "CN=admin,O=Shop",
    "/L=Köln/O=A, B=C#/CN= x ": r"CN=\ x\ ,O=A\, B\=C\#,L=Köln",
    "/CN=app/emailAddress=a@b": "1.2.840.113549.1.9.1=#1603614062,CN=app",
    "/DC=org/street=Main/serialNumber=7/CN=a+UID=b": "CN=a+UID=b,2.5.4.5=#130137,STREET=Main,DC=org",
}
each_program = pytest.mark.parametrize("is_witan", [True, *harness.in_variants_run(False)])


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("stores"))
    openssl("pkcs12", "-export", "-legacy", "-in", made.cert("n1"), "-inkey", made.key("n1"),
            "-passout", f"pass:{PASSWORD}", "-out", made.directory / "old.p12")
    for words in (f"-importcert -noprompt -file ca.pem -keystore both.jks -storetype JKS -storepass {PASSWORD}",
                  f"-importkeystore -srckeystore old.p12 -srcstorepass {PASSWORD} -destkeystore both.jks "
                  f"-deststoretype JKS -deststorepass {PASSWORD}"):
        subprocess.run(["keytool", *words.split()], cwd=made.directory, check=True, capture_output=True)
    return made


def new_port(stack):
    port = harness.Port()
    stack.callback(port.release)
    return port


def stores(files, keys="both.jks", password=PASSWORD):
    return [f"ssl.keyStore.location={files.directory}/{keys}", f"ssl.keyStore.password={password}",
            f"ssl.trustStore.location={files.directory}/both.jks", f"ssl.trustStore.password={password}"]


def secure(port):
    return [f"secureClientPort={port.number}", "secureClientPortAddress=127.0.0.1",
            "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory"]


def session_of(stack, files, name, port):
    session = stack.enter_context(zk.Connection(port.address))
    session.socket = files.context(name).wrap_socket(session.socket, server_hostname="127.0.0.1")
    session.connect()
    return session


def write_file(directory, *lines):
    directory.mkdir(exist_ok=True)
    (directory / "zoo.cfg").write_text("\n".join([f"dataDir={directory}", "initLimit=5", "syncLimit=5", *lines]))
    return directory / "zoo.cfg"


def run_file(stack, file):
    return stack.enter_context(harness.RunningProcess([harness.require_witan(), "zookeeper", file]))


@each_program
def test_x509_names_and_the_superuser_are_spelled_as_in_java(files, stack, tmp_path, is_witan):
    port = new_port(stack)
    settings = [*secure(port), *stores(files), "X509AuthenticationProvider.superUser=CN=admin,O=Shop"]
    stack.enter_context(zoo_cfg.started(tmp_path, *settings, is_witan=is_witan))
    sessions = []
    for number, (subject, name) in enumerate(SUBJECTS.items()):
        openssl("req", "-x509", "-utf8", "-key", files.key("root"), "-nodes", "-CA", files.ca,
                "-CAkey", files.key("ca"), "-subj", subject, "-keyout", files.key("named"), "-out", files.cert("named"))
        sessions.append(session_of(stack, files, "named", port))
        sessions[-1].value(zk.create(f"/{number}", acls=(zk.Acl(zk.ALL, "auth", ""),)))
        assert list(sessions[-1].value(zk.get_acl(f"/{number}"))[0]) == [zk.Acl(zk.ALL, "x509", name)]
    assert [session.error(zk.get_data("/2")) == 0 for session in sessions] == [True, False, True, False]
    if is_witan:  # the spelling that release d5b3b0e has stored
        sessions[2].value(zk.create("/old", acls=(zk.Acl(zk.ALL, "x509", "emailAddress=a@b,CN=app"),)))
        assert sessions[2].error(zk.get_data("/old")) == 0


def test_a_server_with_only_tls_and_an_old_store_can_be_monitored(files, stack, tmp_path):
    port, metrics = new_port(stack), new_port(stack)
    file = write_file(tmp_path, "clientPort=0", *secure(port), *stores(files, "old.p12"), "4lw.commands.whitelist=*",
                      "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
                      "metricsProvider.httpHost=127.0.0.1", f"metricsProvider.httpPort={metrics.number}")
    run_file(stack, file)
    eventually(lambda: call(metrics.address, "GET", "/readyz").status == 200, ignoring=OSError)
    assert "witan_zookeeper" in call(metrics.address, "GET", "/metrics").text
    assert all(call(metrics.address, "POST", path, "{}").status != 200 for path in ("/v3/kv/range", "/ui/api/visitor"))
    flags = [f"-Dzookeeper.{line}" for line in (*stores(files), "client.secure=true")]
    assert f"clientPort=-1\nsecureClientPort={port.number}" in witan("zookeeper-word", "conf", port.address, *flags)
    status = subprocess.check_output([harness.witan_binary().with_name("zkServer.sh"), "status", file], text=True,
                                     env=os.environ | {"CLIENT_JVMFLAGS": " ".join(flags)})
    assert "Client SSL: true.\nMode: standalone" in status


def test_a_wrong_password_and_a_short_store_are_named(files, stack, tmp_path):
    (files.directory / "short.jks").write_bytes((files.directory / "both.jks").read_bytes()[:600])
    file = write_file(tmp_path, *secure(new_port(stack)), *stores(files, "short.jks", "wrong"))
    report = witan("check", "zookeeper", file, code=1)
    assert "the password is wrong" in report and "cut off" in report


@each_program
def test_required_sasl_admits_only_its_users(tmp_path, is_witan):
    (tmp_path / "jaas").write_text(
        'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="b"; };')
    with zoo_cfg.started(tmp_path, "sessionRequireClientSASLAuth=true",
                         f"-Djava.security.auth.login.config={tmp_path}/jaas",
                         "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
                         is_witan=is_witan) as server:
        with zk.connect(server.endpoint) as session:
            assert session.error(zk.auth("digest", b"a:b")) == 0 and session.error(zk.create("/a")) == -124
        user = KazooClient(server.endpoint, sasl_options={"mechanism": "DIGEST-MD5", "username": "a", "password": "b"})
        user.start()
        assert user.create("/a") == "/a"
        user.stop()


def test_servers_may_count_from_zero_and_omit_their_own_host(stack, tmp_path):
    peers, clients = [new_port(stack) for _ in "01"], [new_port(stack) for _ in "01"]
    for own in (0, 1):
        servers = [f"server.{i}={'0.0.0.0' if i == own else '127.0.0.1'}:{peers[i].number}:{1 + i};{clients[i].address}"
                   for i in (0, 1)]
        file = write_file(tmp_path / str(own), *servers, "portUnification=true", "secureClientPort=")
        (file.parent / "myid").write_text(str(own))
        run_file(stack, file)
    eventually(lambda: "Mode" in zk.four_letter_word(clients[0].address, "srvr"), ignoring=OSError)
    with zk.connect(clients[0].address) as session:
        assert session.error(zk.create("/a")) == 0


@each_program
def test_pkcs12_without_a_mac_trusts_only_its_trusted_entries(files, stack, tmp_path, is_witan):
    store, port = tmp_path / "both.p12", new_port(stack)
    openssl("pkcs12", "-export", "-nomac", "-in", files.cert("n1"), "-inkey", files.key("n1"), "-certfile", files.ca,
            "-passout", f"pass:{PASSWORD}", "-out", store)
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", files.cert("alice"), "-keystore", store,
                    "-storepass", PASSWORD], check=True, capture_output=True)
    lines = [f"ssl.{kind}Store.{line}" for kind in ("key", "trust")
             for line in (f"location={store}", f"password={PASSWORD}")]
    stack.enter_context(zoo_cfg.started(tmp_path, *secure(port), *lines, is_witan=is_witan))
    assert session_of(stack, files, "alice", port).session
    with pytest.raises((OSError, zk.Closed)):
        session_of(stack, files, "root", port)


def test_check_names_a_trusted_certificate_that_has_expired(files, tmp_path):
    files.expired("past")
    trust = f"ssl.trustStore.location={files.cert('past')}"
    report = witan("check", "zookeeper", write_file(tmp_path, "secureClientPort=1", *stores(files)[:2], trust))
    assert "CN=past" in report and "has expired" in report


@pytest.mark.parametrize(("written", "corrected"), [
    ("-DDigestAuthenticationProvider.superDigest=super:x", "-Dzookeeper.DigestAuthenticationProvider.superDigest"),
    ("-Dzookeeper.kerberos.removeHostFromPrincipal=True", "kerberos.removeHostFromPrincipal=true"),
])
def test_spelling_that_zookeeper_ignores_stops_the_start_and_is_corrected(tmp_path, written, corrected):
    assert f"Write {corrected} " in witan("check", "zookeeper", written, write_file(tmp_path, "clientPort=1"), code=1)
