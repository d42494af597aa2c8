"""`witan check` lists all problems of another server's settings, beside that server."""

import json
import subprocess

import pytest

import harness
from clients.certificates import Authority


def check(directory, *words, code=1):
    before = sorted(directory.rglob("*"))
    done = subprocess.run([harness.require_witan(), "check", "--json", *words], cwd=directory, capture_output=True,
                          text=True, timeout=60, check=False)
    assert done.returncode == code, done
    assert sorted(directory.rglob("*")) == before
    return json.loads(done.stdout)


def assert_lists(lines, *texts):
    assert [text for text in texts if not any(text in line for line in lines)] == [], lines


def test_etcd(tmp_path):
    files = Authority(tmp_path)
    report = check(tmp_path, "etcd", "--nam", "a", "--discovery-srv=x", "--heartbeat-interval=soon", "--max-wals=1",
                   "--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1",
                   "--cert-file=n1.pem", "--key-file=n2.key", "--trusted-ca-file=gone.pem", "--cipher-suites=FAST",
                   "--listen-peer-urls=https://127.0.0.1:2", *files.peer_flags("root"))
    assert_lists(report["refusals"], "-nam", "discovery-srv", "soon", "n2.key", "gone.pem", "FAST")
    assert_lists(report["warnings"], "max-wals", "root.pem' would be refused by the other members")
    others = "--initial-cluster=b=http://localhost:2380"
    assert_lists(check(tmp_path, "etcd", others, code=0)["warnings"], "does not name this member")
    assert not check(tmp_path, "etcd", "--peer-auto-tls", "--listen-peer-urls=https://127.0.0.1:2", code=0)["refusals"]


def test_etcd_with_a_way_around_its_certificates_and_with_the_old_api(tmp_path):
    Authority(tmp_path)
    flags = ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1",
             "--cert-file=n1.pem", "--key-file=n1.key", "--trusted-ca-file=ca.pem", "--client-cert-auth"]
    warnings = check(tmp_path, "etcd", *flags, "--enable-v2", code=0)["warnings"]
    assert_lists(warnings, "localhost:2380 gives access to all data", "/v2/keys get 404")
    assert "/v2/keys" not in str(check(tmp_path, "etcd", "--enable-v2=false", code=0))


def test_a_running_etcd_only_needs_its_import(tmp_path):
    (tmp_path / "empty").mkdir()
    with harness.Cluster("etcd", 1, tmp_path) as cluster:
        assert_lists(check(tmp_path / "empty", *cluster[0].argv(), code=0)["steps"], "witan import etcd")


def test_zookeeper(tmp_path, monkeypatch):
    monkeypatch.setenv("SERVER_JVMFLAGS", "-server -Dzookeeper.ssl.crl=true")
    Authority(tmp_path).expired("old")
    (tmp_path / "keys.pem").write_text((tmp_path / "old.pem").read_text() + (tmp_path / "old.key").read_text())
    (tmp_path / "jaas").write_text(
        'Server { a.Krb5LoginModule required useKeyTab=true keyTab="gone" principal="z@R"; };')
    (tmp_path / "zoo.cfg").write_text(
        "dataDir=d\ntickTime=x\nserver.1=a:1:2\nserver.2=b:1:2\nquorum.auth.enableSasl=true\nskipACL=yes\n"
        "secureClientPort=3\nssl.keyStore.location=keys.pem\nssl.authProvider=own\nautopurge.a=1\n"
        "ssl.quorum.clientAuth=none\n")
    report = check(tmp_path, "zookeeper", "-Xmx1g", "-Djava.security.auth.login.config=jaas", "zoo.cfg")
    assert_lists(report["refusals"], "tickTime", "initLimit", "myid", "enableSasl", "authProvider", "ssl.crl", "keytab")
    assert_lists(report["warnings"], "skipACL", "autopurge", "has expired", "every authority", "always need")


@pytest.mark.parametrize("name", ["java.env", "zookeeper-env.sh"])
def test_properties_in_the_files_of_the_start_script_are_named_until_they_are_passed(tmp_path, name):
    (tmp_path / "zoo.cfg").write_text("dataDir=d\nclientPort=3\n")
    (tmp_path / "jaas").write_text('Server { a.DigestLoginModule required user_a="b"; };')
    flags = [f"-Djava.security.auth.login.config=file://{tmp_path}/jaas", "-Dzookeeper.ssl.keyStore.password=hidden"]
    (tmp_path / name).write_bytes(b"\xef\xbb\xbf\r\n # -Dzookeeper.skipACL=yes\r\n\xff\r\n"
                                  b'JVMFLAGS="-Dzookeeper.log.dir=l %s"\r\n' % " ".join(flags).encode())
    [warning] = check(tmp_path, "zookeeper", "zoo.cfg", code=0)["warnings"]
    assert warning.startswith(f"{name} has properties")
    assert ": java.security.auth.login.config, zookeeper.ssl.keyStore.password;" in warning
    assert name not in str(check(tmp_path, "zookeeper", "zoo.cfg", *flags, code=0))


@pytest.mark.parametrize("place", ["file:{}/a%20b", "file://{}/a b", "={}/a b"])
def test_a_jaas_file_may_be_named_by_a_url(tmp_path, place):
    (tmp_path / "zoo.cfg").write_text("dataDir=d\nclientPort=3\n")
    (tmp_path / "a b").write_text('Server { a.DigestLoginModule required user_a="b"; };')
    flag = "-Djava.security.auth.login.config=" + place.format(tmp_path)
    assert check(tmp_path, "zookeeper", "zoo.cfg", flag, code=0)["refusals"] == []


def test_the_assumed_host_of_the_own_server_is_not_that_of_another(tmp_path):
    (tmp_path / "myid").write_text("2")
    (tmp_path / "zoo.cfg").write_text("dataDir=.\ninitLimit=5\nsyncLimit=5\nclientPort=3\n"
                                      "server.1=127.0.0.1:1:2\nserver.2=0.0.0.0:1:2\nserver.3=127.0.0.3:1:2\n")
    assert_lists(check(tmp_path, "zookeeper", "zoo.cfg", code=0)["warnings"], "127.0.0.2:1 is assumed")


def test_consul(tmp_path):
    (tmp_path / "a.hcl").write_text(
        'server = true\nretry_join = ["provider=x"]\nacl {\n one = 1\n two = 2\n}\naudit { enabled = true }\n'
        'telemetry { a = 1 }\nverify_incoming = true\nca_file = "ca"\ncert_file = "cert"\nkey_file = "key"\n')
    (tmp_path / "b.json").write_text("{")
    report = check(tmp_path, "consul", "agent", "-config-dir=.", "-bind=127.0.0.1", "-fast")
    assert_lists(report["refusals"], "-fast", "provider=x", "line 4", "line 5", "audit", "b.json", "data_dir", "'ca'",
                 "'cert'")
    assert_lists(report["warnings"], "telemetry")


def test_a_server_of_consul_needs_the_name_of_its_datacenter(tmp_path):
    Authority(tmp_path)
    settings = '-hcl=verify_server_hostname=true ca_file="ca.pem" cert_file="n1.pem" key_file="n1.key"'
    report = check(tmp_path, "consul", "-server", "-bootstrap", "-bind=127.0.0.1", "-data-dir=d", settings, code=0)
    assert_lists(report["warnings"], "it needs the name server.dc1.consul")
