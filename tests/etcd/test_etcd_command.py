"""The command `etcd`: flags, variables and the YAML file, on real processes."""

import contextlib
import json
import re
import socket
import ssl
import subprocess

import pytest

import client
import consul_server
import harness
from clients.certificates import Authority
from clients.commands import witan
from clients.etcd_command import WitanAsEtcd, witan_as_etcd
from scenes import access
from waiting import eventually


class Etcd(WitanAsEtcd):
    """Has only `flags`, and runs in its own directory."""

    flags = ()

    def argv(self):
        return ["env", f"--chdir={self.directory}", witan_as_etcd(), *self.flags]

    def use(self, *flags, clients="http", peers="http"):
        own, peer = f"{clients}://{self.endpoint}", f"{peers}://{self.peer_port.address}"
        self.flags = (f"--name={self.name}", f"--listen-client-urls={own}", f"--advertise-client-urls={own}",
                      f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", *flags)
        return self


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


@pytest.fixture
def new_etcd(stack, tmp_path):
    def make(name="n1"):
        server = Etcd(name, tmp_path / name)
        stack.callback(server.dispose)
        return server

    return make


@pytest.fixture
def new_port(stack):
    return lambda: stack.enter_context(contextlib.closing(ReservedPort()))


class ReservedPort(harness.Port):
    close = harness.Port.release


def open_ports(server):
    lines = subprocess.check_output(["ss", "-Hlntup"], text=True).splitlines()
    return {line.split()[4] for line in lines if f"pid={server.pid}," in line}


def test_only_the_named_ports_open_and_each_serves_its_part(new_etcd, new_port):
    server, second, metrics, peer = new_etcd(), new_port(), new_port(), new_port()
    server.use(
        f"--listen-client-urls=http://{server.endpoint},http://{second.address}",
        "--snapshot-count",
        "10000",
        f"--listen-metrics-urls=http://{metrics.address}",
        "-max-txn-ops=200",
        "--experimental-initial-corrupt-check",
        f"--listen-peer-urls=http://{peer.address},http://{server.peer_port.address}",
    ).start().wait_ready()
    assert open_ports(server) == {
        server.endpoint,
        second.address,
        metrics.address,
        peer.address,
        server.peer_port.address,
    }
    warnings = [line for line in server.output.text().splitlines() if "WARN" in line and "slow request" not in line]
    assert [line.rpartition(": ")[2] for line in warnings] == ["initial-corrupt-check, snapshot-count"]
    assert (server.directory / "n1.etcd" / "identity").exists()
    with client.Client(second.address) as etcd, client.Client(metrics.address) as prober:
        etcd.call("Txn", success=[{"request_put": {"key": b"%d" % number}} for number in range(200)])
        assert prober.refusal("Range", key=b"1")[0] == "UNIMPLEMENTED"
    statuses = [consul_server.call(metrics.address, "GET", path).status for path in ("/livez", "/readyz", "/health")]
    assert (
        statuses == [200] * 3
        and "etcd_server_has_leader 1" in consul_server.call(metrics.address, "GET", "/metrics").text
    )
    assert consul_server.call(metrics.address, "POST", "/v3/kv/range", {"key": "MQ=="}).status == 404


def test_wildcard_serves_both_protocols_and_a_misspelt_variable_is_named(tmp_path):
    script = f"""ip link set lo up
        ETCD_CLIENT_CERT_AUT=true ETCD_NAME=n {witan_as_etcd()} --listen-metrics-urls http://0.0.0.0:2381 &
        trap "kill $!; wait" EXIT
        for host in 127.0.0.1 [::1]; do
          curl -sf --retry 30 --retry-delay 1 --retry-all-errors http://$host:2381/livez
        done"""
    done = subprocess.run(["unshare", "--net", "bash", "-ec", script], cwd=tmp_path, capture_output=True, text=True,
                          timeout=90, check=False)
    if "unshare failed" in done.stderr:
        pytest.skip("needs root, with the permission to create namespaces")
    assert done.stdout.count("ok") == 2 and "does not have: ETCD_CLIENT_CERT_AUT\n" in done.stderr


def test_probes_are_answered_without_a_quorum(new_etcd, new_port):
    server, absent, metrics = new_etcd(), new_port(), new_port()
    server.use(f"--initial-cluster=n1=http://{server.peer_port.address},n2=http://{absent.address}",
               f"--listen-metrics-urls=http://{metrics.address}", "--election-timeout=50000").start()
    eventually(lambda: metrics.address in open_ports(server))
    assert consul_server.call(metrics.address, "GET", "/livez").status == 200
    assert consul_server.call(metrics.address, "GET", "/health").status == 503


def test_unix_sockets_survive_a_kill_and_are_not_taken_from_a_running_member(new_etcd, tmp_path_factory):
    path = tmp_path_factory.mktemp("unix") / "s"
    server = new_etcd().use(
        f"--listen-client-urls=unix://{path},unix://name:0", f"--advertise-client-urls=unix://{path}"
    )
    for value in (b"first", b"after the kill"):
        server.kill()
        server.start().wait_ready()
        with client.Client(f"unix:{path}") as etcd:
            etcd.put(b"k", value)
            assert list(etcd.call("MemberList").members[0].clientURLs) == [f"unix://{path}"]
    done = subprocess.run(
        ["etcdctl", "--endpoints=unix://name:0", "get", "k"],
        cwd=server.directory,
        capture_output=True,
        text=True,
        timeout=30,
        env={"ETCDCTL_API": "3"},
        check=False,
    )
    assert done.stdout == "k\nafter the kill\n"
    other = new_etcd("n2").use(f"--listen-client-urls=unix://{path}")
    assert other.start().wait_exit() == 1 and "another program listens there" in other.output.text()
    server.stop()
    assert not path.exists()
    path.write_text("data")
    assert server.start().wait_exit() == 1 and path.read_text() == "data"


def test_variables_and_a_file_of_windows_name_the_same_member(new_etcd):
    server = new_etcd()
    settings = dict(flag.removeprefix("--").split("=") for flag in server.use("--data-dir=dä ta").flags)
    server.flags = ()
    server.options = harness.Options(
        env={"ETCD_" + name.upper().replace("-", "_"): text for name, text in settings.items()}
    )
    witan("put", "k", "v", "--endpoints", server.start().wait_ready().endpoint)
    server.stop()
    lines = ["\ufeff# etcd", *(f"{name}: {text}" for name, text in settings.items()), "initial-cluster-token: other"]
    (server.directory / "etcd.yaml").write_text("\r\n".join(lines))
    server.options = harness.Options(env={"ETCD_CONFIG_FILE": "etcd.yaml"})
    assert witan("get", "k", "--endpoints", server.start().wait_ready().endpoint) == "v"


def test_member_joins_over_tls_as_kubeadm_adds_it(new_etcd, new_port, tmp_path):
    authority, plain = Authority(tmp_path / "certs"), new_port()
    first, second = new_etcd("n1"), new_etcd("n2")
    suite = "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
    for server in (first, second):
        server.use(*authority.server_flags(server.name), *authority.peer_flags(server.name), suite,
                   "--peer-client-cert-auth=true", clients="https", peers="https")
    first.flags += (f"--listen-client-urls=http://{plain.address},https://{first.endpoint}",)
    first.start().wait_ready()
    peer_url = f"https://{second.peer_port.address}"
    added = harness.etcdctl(plain.address, "member", "add", "n2", "--learner", f"--peer-urls={peer_url}")
    second.options = harness.Options(env=dict(re.findall(r'(ETCD_\w+)="(.*)"', added.out)))
    second.start().wait_ready()
    secure = ("--endpoints", f"https://{second.endpoint},https://{first.endpoint}", *authority.client_flags("root"))
    eventually(lambda: access.run(harness.require_witan(), "member", "promote", "n2", *secure).returncode == 0)
    members = {row["name"]: row for row in map(json.loads, witan("member", "list", "--json", *secure).splitlines())}
    assert (members["n2"]["peer_urls"], members["n2"]["client_urls"]) == ([peer_url], [f"https://{second.endpoint}"])

    def accepts(cipher):
        context = authority.context("root")
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(cipher)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", first.client_port.number), 20) as raw:
            context.wrap_socket(raw, server_hostname="127.0.0.1").close()
            return True
        return False

    assert accepts("ECDHE-ECDSA-AES256-GCM-SHA384") and not accepts("ECDHE-ECDSA-AES128-GCM-SHA256")


def test_every_flag_of_debians_etcd_is_known():
    text = access.run("/usr/bin/etcd", "--help")
    flags = re.findall(r"^  (--[\w-]+) '", text.stdout + text.stderr, re.MULTILINE)
    assert len(flags) > 60
    assert access.run(witan_as_etcd(), *(f"{flag}=1" for flag in flags), "--version").stdout.startswith(
        "etcd Version: 3."
    )


@pytest.mark.parametrize(
    "flag, code, text",
    [
        ("--nmae=a", 2, "not defined: -nmae"),
        ("--force-new-cluster", 1, "witan recover"),
        ("--config-file=none", 1, "none cannot be read"),
    ],
)
def test_bad_flags_stop_the_start_before_anything_is_written(new_etcd, flag, code, text):
    server = new_etcd().use(flag)
    assert server.start().wait_exit() == code and text in server.output.text()
    assert not (server.directory / "n1.etcd").exists()


def test_directory_of_etcd_is_refused(make_cluster, new_etcd):
    real = make_cluster(1, "etcd")[0]
    real.kill()
    server = new_etcd().use(f"--data-dir={real.data_dir}")
    assert server.start().wait_exit() == 1 and "witan import etcd" in server.output.text()
